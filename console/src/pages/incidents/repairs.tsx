/** Repairs all runs of an incident, as a bulk job. */

import { useContext } from "preact/hooks";
import { call } from "../../api/calls";
import { useEveryPage, useLoaded } from "../../api/hooks";
import { IsReadOnly, useRepairDenial } from "../../api/permissions";
import { isTask } from "../../api/specs";
import { Panel } from "../../components/layout";
import { runsText } from "../../components/run_link";
import type { BulkJob, Incident, RepairAction } from "../../contract";
import { SetVariable } from "../repairs/assignment";
import { Migrate } from "../repairs/migration";
import { RewindByName } from "../repairs/rewind";
import { NOT_PYTHON, type Target } from "../repairs/target";
import { newestFirst, versionOf } from "../workflows/versions";
import { confirmedRuns } from "./counts";

/** The dry run of a migration judges this many of the runs. */
const SAMPLE_RUNS = 100;

interface Props {
  workflow: string;
  of: Incident;
  started: (job: BulkJob) => void;
}

/** Variables and steps are those of the current version. */
export function Repairs({ workflow, of: incident, started }: Props) {
  if (useContext(IsReadOnly) || incident.step?.isFailedCompensation || isTask(workflow)) return null;
  const request = { ...confirmedRuns(incident), action: "REPAIR" } as const;
  const apply = async (repair: RepairAction, reason: string) =>
    started(await call("konik.v1.Runs/ResolveIncident", { ...request, repair, reason }));
  return (
    <Panel title="Repairs" note="Each acts on all runs of the incident.">
      <Choices workflow={workflow} of={incident} apply={apply} />
    </Panel>
  );
}

function Choices({ workflow, of: incident, apply }: { workflow: string; of: Incident; apply: Target["apply"] }) {
  const denial = useRepairDenial(workflow);
  const versions = useEveryPage("littlehorse.LittleHorse/SearchWfSpec", { name: workflow });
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
