/** The page of one run: why it has failed or what it waits for, its picture, and its data. */

import { useContext } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import { useCalled, useFollowed, useLoaded } from "../../api/hooks";
import { idOf, idText } from "../../api/ids";
import { IsReadOnly } from "../../api/permissions";
import { isTask } from "../../api/specs";
import { Empty, Fact, Facts, Header, Trouble } from "../../components/layout";
import { runStatus, Status } from "../../components/status";
import { Elapsed, Time } from "../../components/time";
import { Value } from "../../components/values";
import type { WfRun } from "../../contract";
import { link } from "../../routes";
import { Actions } from "./actions";
import { Case } from "./case";
import { Details } from "./details";
import { Erased } from "./erasure";
import { AuditTrail } from "./related";

/** `view` is "case" or "steps". A caller who can only read gets the first by default. */
export function Run({ id, view }: { id: string; view?: string }) {
  const isReadOnly = useContext(IsReadOnly);
  const { answer: run, trouble } = useFollowed("littlehorse.LittleHorse/GetWfRun", idOf(id));
  const spec = useLoaded(
    async () => (run?.wfSpecId ? call("littlehorse.LittleHorse/GetWfSpec", run.wfSpecId) : undefined),
    [JSON.stringify(run?.wfSpecId)],
  );
  if (trouble instanceof Refusal && trouble.code === "not_found")
    return (
      <main>
        <Empty icon="search" title={`There is no run ${id}.`}>
          It may have been deleted, or belong to another tenant.
        </Empty>
      </main>
    );
  if (!run) return <main>{trouble ? <Trouble of={trouble} /> : <p class="faint">Loading…</p>}</main>;
  const name = run.wfSpecId?.name ?? "";
  if (!isTask(name) && (view ? view === "case" : isReadOnly)) return <Case run={run} />;
  const path = (
    <>
      <a href={link("runs")}>Runs</a> / <a href={link("workflows", name)}>{name}</a>
    </>
  );
  return (
    <main class={isTask(name) ? "run of-task" : "run"}>
      <Header
        title={id}
        badge={
          isTask(name) && runStatus(run) === "RUNNING" ? (
            <JobState id={id} name={name} />
          ) : (
            <Status of={runStatus(run)} />
          )
        }
        path={path}
      >
        {!isTask(name) && <a href={link("runs", id, "case")}>Case</a>}
        {(spec.answer || spec.trouble) && <Actions run={run} spec={spec.answer} />}
      </Header>
      <Summary run={run} />
      <Erased run={run} />
      <Trouble of={trouble ?? spec.trouble} />
      {spec.answer && <Details run={run} spec={spec.answer} />}
      <AuditTrail of={id} />
    </main>
  );
}

/** An unfinished job has the state of its call, which only its summary has. */
function JobState({ id, name }: { id: string; name: string }) {
  const { answer, trouble } = useCalled("konik.v1.Overview/ListRuns", { wfSpecName: name, idPrefix: id, limit: 1 });
  return answer || trouble ? <Status of={answer?.results?.[0]?.callState ?? "RUNNING"} /> : null;
}

function Summary({ run }: { run: WfRun }) {
  const { majorVersion = 0, revision = 0, name } = run.wfSpecId ?? {};
  const [parent, root] = [run.id?.parentWfRunId, run.threadRuns?.[0]];
  return (
    <Facts>
      <Fact name={isTask(name) ? "Task" : "Workflow"}>
        {name} <span class="tag">{`${majorVersion}.${revision}`}</span>
      </Fact>
      <Fact name="Started">
        <Time of={run.startTime} />
        {!parent && run.startedBy && run.startedBy !== "anonymous" && `, by ${run.startedBy}`}
      </Fact>
      {run.delayedUntil && (
        <Fact name="Delayed until">
          <Time of={run.delayedUntil} />
        </Fact>
      )}
      <Fact name="Duration">
        <Elapsed from={run.startTime} to={run.endTime} />
      </Fact>
      {!!run.restarts && <Fact name="Restarts">{run.restarts.toLocaleString()}</Fact>}
      {parent && (
        <Fact name="Started by">
          <a href={link("runs", idText(parent))}>{idText(parent)}</a>
        </Fact>
      )}
      {run.scheduledBy && (
        <Fact name="Schedule">
          <a href={link("schedules", run.scheduledBy.scheduleId?.id ?? "")}>{run.scheduledBy.scheduleId?.id}</a>, for{" "}
          <Time of={run.scheduledBy.time} />
        </Fact>
      )}
      {root?.output && (
        <Fact name="Result">
          <Value of={root.output} masked={root.outputMasked} />
        </Fact>
      )}
    </Facts>
  );
}
