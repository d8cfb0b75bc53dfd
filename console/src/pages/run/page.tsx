/** The page of one run: why it has failed or what it waits for, its picture, and its data. */

import { useContext, useEffect, useMemo, useRef, useState } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import { failedThread } from "../../api/control";
import { useCalled, useFollowed, useLoaded } from "../../api/hooks";
import { idOf, idText } from "../../api/ids";
import { IsReadOnly } from "../../api/permissions";
import { isTask } from "../../api/specs";
import { Empty, Fact, Facts, Header, Trouble } from "../../components/layout";
import { hasFailed, runStatus, Status } from "../../components/status";
import { Elapsed, Time } from "../../components/time";
import { Value } from "../../components/values";
import type { NodeRun, WfRun, WfSpec } from "../../contract";
import { flowOf } from "../../graph/flows";
import { Inspector } from "../../graph/inspector";
import { flowsIn, type Vertex } from "../../graph/model";
import { Picture } from "../../graph/picture";
import { Source } from "../../graph/source";
import { link } from "../../routes";
import { Actions } from "./actions";
import { Case } from "./case";
import { Compensations, failurePath, Why } from "./failure";
import { type History, historyOf, isHeld, isSame, THREADS_AT_ONCE, threadNumberOf, type Wanted } from "./history";
import { Held } from "./held";
import { Items } from "./items";
import { Log } from "./log";
import { marksOf } from "./marks";
import { People } from "./people";
import { type Progress, progressOf } from "./progress";
import { AuditTrail, Children } from "./related";
import { Executions } from "./step";
import { Streams } from "./streams";
import { PendingSwitch, Switches } from "./switches";
import { Timeline } from "./timeline";
import { Variables } from "./variables";
import { openSteps, Waits } from "./waits";

/** A retry or a step in a branch does not always change the WfRun, so an open run is also read regularly. */
const REFRESH_MS = 2000;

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
        <Actions run={run} spec={spec.answer} />
      </Header>
      <Summary run={run} />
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

function Details({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const source = useMemo(() => new Source(spec), [spec]);
  const flow = useMemo(() => flowOf(spec, source), [spec]);
  const [wanted, want] = useState<Wanted>({ threads: [], threadsMax: THREADS_AT_ONCE });
  const [selected, select] = useState<string | NodeRun>();
  const workbench = useRef<HTMLDivElement>(null);
  const { answer, trouble, again } = useLoaded(async () => {
    const path = await failurePath(run);
    const origin = path.findLast((step) => idText(step.id?.wfRunId) === idText(run.id));
    const threads = [...wanted.threads, ...(origin ? [threadNumberOf(origin)] : [])];
    const history = await historyOf(run, spec, flow, { ...wanted, threads, failurePath: path });
    const progress = progressOf(flow, spec, history);
    const own = origin ?? history.steps.findLast((step) => step.failures && threadNumberOf(step) === failedThread(run));
    return { history, progress, failed: path.at(-1) ?? own, own, marks: marksOf(flow, spec, history, progress) };
  }, [run, flow, wanted]);
  useEffect(() => {
    if (run.endTime) return;
    const timer = setInterval(() => document.hidden || again(), REFRESH_MS);
    return () => clearInterval(timer);
  }, [run.endTime]);
  if (!answer) return <Trouble of={trouble} />;

  const { history, progress, failed, own, marks } = answer;
  const vertices = flowsIn(flow).flatMap((each) => each.vertices.filter(({ shape }) => shape !== "hidden"));
  const vertexAt = (step?: NodeRun) =>
    step && vertices.find(({ id }) => progress.steps.get(id)?.some((each) => isSame(each, step)));
  const latest = history.steps.filter((step) => threadNumberOf(step) === 0 && !step.exit && !step.entrypoint).at(-1);
  const current =
    vertexAt(own ?? history.steps.find(isHeld)) ??
    vertexAt(run.endTime ? undefined : openSteps(history)[0]) ??
    vertexAt(latest);
  const chosen = typeof selected === "string" ? vertices.find(({ id }) => id === selected) : vertexAt(selected);
  const vertex = chosen ?? current ?? vertices[0]!;
  const show = (thread: number) =>
    want({ ...wanted, threads: [thread, ...wanted.threads.filter((each) => each !== thread)] });
  const reveal = (step: NodeRun) => {
    show(threadNumberOf(step));
    select(step);
    workbench.current?.scrollIntoView({ block: "nearest" });
  };
  const steps = executionsOf(vertex, progress);
  return (
    <>
      <Trouble of={trouble} />
      {hasFailed(run.status) && <Why run={run} spec={spec} history={history} failed={failed} />}
      {!!run.threadsHeld && <Held run={run} spec={spec} history={history} />}
      <Waits run={run} spec={spec} history={history} />
      {run.pendingSwitch && <PendingSwitch run={run} />}
      <Streams run={run} />
      <Compensations run={run} />
      <Dropped spec={spec} history={history} />
      <div class="workbench" ref={workbench}>
        <section aria-label="Graph">
          <Picture
            flow={flow}
            marks={marks}
            taken={progress.taken}
            current={(typeof selected === "object" ? vertex : current)?.id}
            selected={vertex.id}
            select={({ id }) => select(id)}
          />
        </section>
        <Inspector key={vertex.id} vertex={vertex} source={source}>
          {steps.length === 0 && <p class="faint">{absence(vertex, progress, history)}</p>}
          <Executions
            run={run}
            spec={spec}
            steps={steps}
            history={history}
            chosen={typeof selected === "object" ? selected : selected ? steps.at(-1) : undefined}
          />
          <Items
            frame={vertex}
            group={steps.at(-1)?.startMultipleThreads?.group}
            history={history}
            show={show}
            loadMore={() => want({ ...wanted, threadsMax: wanted.threadsMax * 2 })}
          />
        </Inspector>
      </div>
      <People run={run} />
      <div class="split">
        <div>
          <Timeline run={run} spec={spec} history={history} select={reveal} />
          <Switches history={history} />
          <Log of={history.steps} threads={[...history.threads.values()]} />
        </div>
        <Variables run={run} spec={spec} history={history} />
      </div>
      <Children of={run.id!} version={history} />
    </>
  );
}

/** The start of a child workflow is left out if the wait for it follows. */
function executionsOf(vertex: Vertex, progress: Progress): NodeRun[] {
  const steps = progress.steps.get(vertex.id) ?? [];
  return steps.filter((step, index) => !(step.runChildWf && steps[index + 1]?.waitForChildWf));
}

/** Why a vertex has no executions. */
function absence(vertex: Vertex, progress: Progress, history: History): string {
  if (vertex.kind === "undo" && progress.passed.has(vertex.id)) return "It runs if the workflow fails or is aborted.";
  if (vertex.kind === "code") return "The cluster computes this between two steps.";
  if (history.shown.has(vertex.flows[0]?.thread ?? "")) return "";
  const isWhole = history.hasAllSteps && !history.threads.get(0)?.droppedSteps;
  return isWhole ? "The run has not reached this step." : "This step is not among the latest ones.";
}

function Dropped({ spec, history }: { spec: WfSpec; history: History }) {
  const dropped = [...history.threads.values()].reduce((sum, thread) => sum + (thread.droppedSteps ?? 0), 0);
  if (dropped === 0) return null;
  const kept = spec.retentionPolicy?.stepsKept;
  return (
    <p class="notice neutral">
      {dropped.toLocaleString()} earlier {dropped === 1 ? "step was" : "steps were"} dropped.{" "}
      {kept ? `This workflow keeps its latest ${kept.toLocaleString()}.` : "A restart keeps only the latest ones."}
    </p>
  );
}
