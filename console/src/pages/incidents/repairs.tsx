/** Repairs all runs of an incident. The browser repairs one run after another, so the page has to stay open. */

import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useCalled, useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { useRepairDenial } from "../../api/permissions";
import { Panel } from "../../components/layout";
import { runsText } from "../../components/run_link";
import type { Incident, RepairAction, WfRunId } from "../../contract";
import { link } from "../../routes";
import { SetVariable } from "../repairs/assignment";
import { Migrate } from "../repairs/migration";
import { RewindByName } from "../repairs/rewind";
import { NOT_PYTHON, repairOrThrow, type Target } from "../repairs/target";
import { newestFirst, versionOf, VERSIONS_MAX } from "../workflows/versions";

/** The dry run of a migration judges this many of the runs. */
const SAMPLE_RUNS = 100;
const REFUSALS_SHOWN = 10;

interface Tally {
  state: "Repairing" | "Stopped" | "Finished";
  verb: string;
  total: number;
  succeeded: number;
  refusals: { id: WfRunId; reason: string }[];
}

/** They are read in advance, because a repaired run can join the incident again. */
async function runsOf({ wfSpecName, id }: Incident): Promise<WfRunId[]> {
  const ids: WfRunId[] = [];
  let bookmark: string | undefined;
  do {
    const page = await call("konik.v1.Overview/ListIncidentRuns", { wfSpecName, id, bookmark, limit: 1000 });
    ids.push(...(page.results ?? []).map((run) => run.wfRunId!));
    bookmark = page.bookmark;
  } while (bookmark);
  return ids;
}

/** `of` is undefined once the incident has no runs left. Variables and steps are those of the current version. */
export function Repairs({ workflow, of: incident }: { workflow: string; of?: Incident }) {
  const [tally, tell] = useState<Tally>();
  const isStopped = useRef(false);
  const stop = () => void (isStopped.current = true);
  useEffect(() => stop, []);
  const repairAll = async (ids: WfRunId[], action: RepairAction) => {
    const verb = action.assign ? "changed" : action.rewind ? "rewound" : "moved";
    const done: Tally = { state: "Repairing", verb, total: ids.length, succeeded: 0, refusals: [] };
    isStopped.current = false;
    for (const id of ids) {
      if (isStopped.current) return tell({ ...done, state: "Stopped" });
      tell({ ...done });
      await repairOrThrow(id, action).then(
        () => done.succeeded++,
        (error: Error) => done.refusals.push({ id, reason: error.message }),
      );
    }
    tell({ ...done, state: "Finished" });
  };
  const isBusy = tally?.state === "Repairing";
  if (!tally && (!incident || incident.step?.isFailedCompensation)) return null;
  return (
    <Panel title="Repairs" note="Each acts on all runs of the incident, while this page is open.">
      {tally && <Progress of={tally} stop={stop} />}
      {incident && !isBusy && (
        <Choices
          workflow={workflow}
          of={incident}
          apply={async (action) => void repairAll(await runsOf(incident), action)}
        />
      )}
    </Panel>
  );
}

function Progress({ of: { state, verb, total, succeeded, refusals }, stop }: { of: Tally; stop: () => void }) {
  return (
    <>
      <p class="working">
        <span role="status">
          {state}: {succeeded.toLocaleString()} of {runsText(total)} {verb}
          {refusals.length > 0 && <span class="trouble">, {refusals.length.toLocaleString()} refused</span>}
        </span>
        <progress aria-label="Repairs" max={total} value={succeeded + refusals.length} />
        {state === "Repairing" && (
          <button class="small" onClick={stop}>
            Stop
          </button>
        )}
      </p>
      {refusals.slice(0, REFUSALS_SHOWN).map(({ id, reason }) => (
        <p class="detail">
          <a class="id" href={link("runs", idText(id))}>
            {idText(id)}
          </a>{" "}
          {reason}
        </p>
      ))}
    </>
  );
}

function Choices({ workflow, of: incident, apply }: { workflow: string; of: Incident; apply: Target["apply"] }) {
  const denial = useRepairDenial(workflow);
  const versions = useCalled("littlehorse.LittleHorse/SearchWfSpec", { name: workflow, limit: VERSIONS_MAX });
  const current = versions.answer?.results?.toSorted(newestFirst)[0];
  const { answer } = useLoaded(
    async () =>
      current &&
      Promise.all([
        call("littlehorse.LittleHorse/GetWfSpec", current),
        call("konik.v1.Overview/ListIncidentRuns", { wfSpecName: workflow, id: incident.id, limit: SAMPLE_RUNS }),
      ]),
    [current && versionOf(current), incident.wfRuns],
  );
  if (!answer) return null;
  const [spec, { results = [], bookmark }] = answer;
  const name = `${runsText(incident.wfRuns)} of ${workflow}`;
  const target: Target = { name, obstacle: spec.module ? denial : NOT_PYTHON, apply };
  return (
    <div class="actions">
      <Migrate
        target={target}
        to={spec.id!}
        runs={results.map((run) => run.wfRunId!)}
        isSample={!!bookmark}
        failed={(incident.state ?? "FAILED") === "FAILED"}
      />
      <SetVariable target={target} spec={spec} />
      <RewindByName target={target} spec={spec} />
    </div>
  );
}
