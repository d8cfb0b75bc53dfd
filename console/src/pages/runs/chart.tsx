/** The runs that started and finished in the last hour, with a bar for each minute. */

import { useCalled } from "../../api/hooks";
import { timeText } from "../../components/time";
import { link } from "../../routes";
import { runsIn, useIncidents } from "../incidents/counts";

const MINUTES = 60;
const MINUTE_MS = 60_000;
const HEIGHT = 40;
/** A run that was rescued, dismissed or deleted no longer counts, and one that has failed twice counts once. */
const FAILED = "failed and unresolved";
const EXPECTED = "with a business error or an abort";

/** Without `workflow`, it counts the runs of all workflows, child runs included. */
export function LastHour({ workflow }: { workflow: string }) {
  const { answer } = useCalled("konik.v1.Overview/CountRecentRuns", { wfSpecName: workflow });
  const held = runsIn(useIncidents(workflow).answer, "HELD");
  const now = Math.floor(Date.now() / MINUTE_MS);
  // An idle cluster's clock stands still, so its last hour can be longer ago.
  const minutes = (answer?.minutes ?? [])
    .map(({ start, started = 0, completed = 0, unresolved = 0, exceptions = 0 }) => {
      const age = Math.max(0, now - Date.parse(start!) / MINUTE_MS);
      return { start: start!, age, started, completed, exceptions, unresolved };
    })
    .filter((minute) => minute.age < MINUTES);
  const most = Math.max(...minutes.map((minute) => minute.completed + minute.exceptions + minute.unresolved), 1);
  const total = (count: "started" | "completed" | "exceptions" | "unresolved") =>
    answer ? minutes.reduce((sum, minute) => sum + minute[count], 0).toLocaleString() : "–";
  const failed = `${answer?.isCapped ? "over " : ""}${total("unresolved")}`;
  const said = `In the last hour ${total("started")} started, ${total("completed")} completed, ${failed} ${FAILED}, ${total("exceptions")} ${EXPECTED}`;
  return (
    <figure class="hour">
      <figcaption>
        <Total name={`Started in the last hour${workflow ? "" : ", with child runs"}`} count={total("started")} />
        <Total name="Completed" count={total("completed")} mood="good" />
        <Total name="Business errors, aborts" count={total("exceptions")} mood="expected" />
        <Total name="Failed, unresolved" count={failed} mood="bad" />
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
        {minutes.map((minute) => {
          const scale = HEIGHT / most;
          const good = minute.completed * scale;
          const expected = minute.exceptions * scale;
          const bad = minute.unresolved * scale;
          const x = MINUTES - 1 - minute.age;
          return (
            <g key={minute.start}>
              <title>{`${timeText(minute.start)}: ${minute.completed} completed, ${minute.unresolved} ${FAILED}, ${minute.exceptions} ${EXPECTED}`}</title>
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
