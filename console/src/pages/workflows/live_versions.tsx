/** The versions of a workflow that have unfinished runs, and their migration or switch to the current one. */

import { useRef } from "preact/hooks";
import { call } from "../../api/calls";
import { useCurrent, useLoaded } from "../../api/hooks";
import { useRepairDenial } from "../../api/permissions";
import { Panel, Trouble } from "../../components/layout";
import type { WfSpecId } from "../../contract";
import { Jobs, useJobs, workflowOf } from "../jobs";
import { Migrate } from "../repairs/migration";
import { NOT_PYTHON, type Target } from "../repairs/target";
import { FromNowOn, outlookOf, withoutSwitch } from "./from_now_on";
import { newestFirst, versionOf } from "./versions";

const COUNTED_MAX = 1000;
const SWITCHES_VERSION = 4;
const TOO_OLD = "A change from now on needs Konik 0.4.0 or later on every node. Finish the upgrade first.";

/** A version without runs seldom gets one, and a workflow can have many versions. */
const EMPTY_FOR_MS = 60_000;

interface Live {
  id: WfSpecId;
  count: number;
  hasMore: boolean;
}

async function liveRuns(id: WfSpecId): Promise<Live> {
  const { results = [], bookmark } = await call("littlehorse.LittleHorse/SearchWfRun", {
    wfSpecName: id.name,
    wfSpecMajorVersion: id.majorVersion ?? 0,
    wfSpecRevision: id.revision ?? 0,
    statuses: ["RUNNING", "HALTING", "HALTED"],
    limit: COUNTED_MAX,
  });
  return { id, count: results.length, hasMore: !!bookmark };
}

/** `ids` has the current version first. */
export function LiveVersions(props: { ids: WfSpecId[]; choose: (id: WfSpecId) => void; hasModule: boolean }) {
  const { ids, choose } = props;
  const name = ids[0]!.name;
  const jobs = useJobs((job) => workflowOf(job) === name && !job.bulkControl);
  const denial = useRepairDenial(name);
  const target: Target = {
    name: "Each run of an earlier version",
    obstacle: props.hasModule ? denial : NOT_PYTHON,
    apply: async ({ migrate }, reason) => jobs.started(await call("konik.v1.Runs/MigrateWfRuns", { migrate, reason })),
  };
  const emptyUntil = useRef(new Map<string, number>()).current;
  const { answer, trouble } = useCurrent(async () => {
    const found: Live[] = [];
    for (const id of ids) {
      if ((emptyUntil.get(versionOf(id)) ?? 0) > Date.now()) continue;
      const live = await liveRuns(id);
      if (live.count > 0 || live.hasMore || id === ids[0]) found.push(live);
      else emptyUntil.set(versionOf(id), Date.now() + EMPTY_FOR_MS);
    }
    return found;
  }, [ids.length, jobs.answer]);
  const machine = useLoaded(() => call("konik.v1.Overview/GetMachineVersion", {}), []).answer;
  const hasSwitches = (machine?.active ?? 0) >= SWITCHES_VERSION;
  const { rule, switches = [] } =
    useLoaded(
      async () => (hasSwitches && props.hasModule ? outlookOf(ids[0]!) : undefined),
      [hasSwitches, props.hasModule, ids.length, answer, jobs.answer?.length],
    ).answer ?? {};
  const prospect = (id: WfSpecId) => {
    const found = switches.find((each) => versionOf(each.wfSpecId) === versionOf(id));
    // A rule covers only the versions before its own.
    if (!rule || !found || newestFirst(id, rule.wfSpecId!) <= 0) return "";
    const text = withoutSwitch(found) ?? (found.verdict?.moves ? "yet to switch" : "cannot switch");
    return ` ${text} to ${versionOf(rule.wfSpecId)}`;
  };
  const actions = (
    <>
      <FromNowOn
        to={ids[0]!}
        rule={rule}
        obstacle={machine && !hasSwitches ? TOO_OLD : target.obstacle}
        started={jobs.started}
      />
      <Migrate target={target} to={ids[0]!} />
    </>
  );
  return (
    <>
      <Panel title="Live runs" note="by version" actions={actions}>
        <Trouble of={trouble} />
        <ul class="versions">
          {(answer ?? []).map(({ id, count, hasMore }, index) => (
            <li key={versionOf(id)}>
              <button onClick={() => choose(id)}>
                <span class="tag">{versionOf(id)}</span>{" "}
                <b>
                  {count.toLocaleString()}
                  {hasMore && "+"} {count === 1 && !hasMore ? "run" : "runs"}
                </b>
                <span class="faint">{index === 0 ? " current" : prospect(id)}</span>
              </button>
            </li>
          ))}
        </ul>
        {rule && versionOf(rule.wfSpecId) === versionOf(ids[0]) && (
          <p class="faint">
            Runs of earlier versions switch to {versionOf(rule.wfSpecId)} at the next round of their loop.{" "}
            <code>konik rollback {name}</code> stops that, and with <code>--from-now-on</code> brings the switched runs
            back.
          </p>
        )}
      </Panel>
      <Jobs {...jobs} />
    </>
  );
}
