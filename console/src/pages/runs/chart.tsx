/** The runs that started and finished in the last hour, with a bar for each minute. */

import { useCalled } from "../../api/hooks";
import { timeText } from "../../components/time";
import { link } from "../../routes";
import { runsIn, useIncidents } from "../incidents/counts";

const MINUTES = 60;
const MINUTE_MS = 60_000;
const HEIGHT = 40;
const EXPECTED = "with a business error or an abort";

/** Without `workflow`, it counts the runs of all workflows, child runs included. */
export function LastHour({ workflow }: { workflow: string }) {
  const { answer } = useCalled("konik.v1.Overview/CountRecentRuns", { wfSpecName: workflow });
  const held = runsIn(useIncidents(workflow).answer, "HELD");
  const now = Math.floor(Date.now() / MINUTE_MS);
  // An idle cluster's clock stands still, so its last hour can be longer ago.
  const minutes = (answer?.minutes ?? [])
    .map(({ start, started = 0, completed = 0, failed = 0, exceptions = 0 }) => {
      const age = Math.max(0, now - Date.parse(start!) / MINUTE_MS);
      return { start: start!, age, started, completed, exceptions, failed: failed - exceptions };
    })
    .filter((each) => each.age < MINUTES);
  const most = Math.max(...minutes.map((each) => each.completed + each.exceptions + each.failed), 1);
  const [started, completed, exceptions, failed] = (["started", "completed", "exceptions", "failed"] as const).map(
    (count) => (answer ? minutes.reduce((total, each) => total + each[count], 0).toLocaleString() : "–"),
  );
  const said = `In the last hour ${started} started, ${completed} completed, ${failed} failed, ${exceptions} ${EXPECTED}`;
  return (
    <figure class="hour">
      <figcaption>
        <Total name="Started in the last hour" count={started!} />
        <Total name="Completed" count={completed!} mood="good" />
        <Total name="Business errors, aborts" count={exceptions!} mood="expected" />
        <Total name="Failed" count={failed!} mood="bad" />
        {held > 0 && (
          <a href={workflow ? link("incidents", workflow) : link("incidents")}>
            <Total name="Held now" count={held.toLocaleString()} mood="bad" />
          </a>
        )}
      </figcaption>
      <svg viewBox={`0 0 ${MINUTES} ${HEIGHT}`} preserveAspectRatio="none" role="img" aria-label={said}>
        {Array.from({ length: MINUTES }, (_, x) => (
          <rect class="slot" x={x} y="0" width="0.75" height={HEIGHT} />
        ))}
        {minutes.map((each) => {
          const scale = HEIGHT / most;
          const [good, expected, bad] = [each.completed * scale, each.exceptions * scale, each.failed * scale];
          const x = MINUTES - 1 - each.age;
          return (
            <g key={each.start}>
              <title>{`${timeText(each.start)}: ${each.completed} completed, ${each.failed} failed, ${each.exceptions} ${EXPECTED}`}</title>
              <rect class="good" x={x} y={HEIGHT - good} width="0.75" height={good} />
              <rect class="expected" x={x} y={HEIGHT - good - expected} width="0.75" height={expected} />
              <rect class="bad" x={x} y={HEIGHT - good - expected - bad} width="0.75" height={bad} />
            </g>
          );
        })}
      </svg>
    </figure>
  );
}

function Total({ name, count, mood }: { name: string; count: string; mood?: string }) {
  return (
    <span>
      <span>
        {mood && <span class={`dot ${mood}`} />}
        {name}
      </span>
      <b>{count}</b>
    </span>
  );
}
