/** The part of a run's page that needs its history: its picture, the selected step, and the panels below them. */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { failedThread } from "../../api/control";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Trouble } from "../../components/layout";
import { hasFailed } from "../../components/status";
import type { NodeRun, WfRun, WfSpec } from "../../contract";
import { flowOf } from "../../graph/flows";
import { Inspector } from "../../graph/inspector";
import { flowsIn, type Vertex } from "../../graph/model";
import { Picture } from "../../graph/picture";
import { Source } from "../../graph/source";
import { Compensations, failurePath, Why } from "./failure";
import { Held } from "./held";
import {
  hasDropped,
  type History,
  historyOf,
  isHeld,
  isSame,
  stepAt,
  type StepId,
  stepIdOf,
  STEPS_MAX,
  threadNumberOf,
} from "./history";
import { Items } from "./items";
import { Log } from "./log";
import { marksOf, shownStep } from "./marks";
import { People } from "./people";
import { type Progress, progressOf } from "./progress";
import { Children } from "./related";
import { nounOf, Rounds, TimeByStep } from "./rounds";
import { useSelection } from "./selection";
import { Executions } from "./step";
import { Streams } from "./streams";
import { PendingSwitch, Switches } from "./switches";
import { Timeline } from "./timeline";
import { Variables } from "./variables";
import { indexOf, useVisits, type Visits } from "./visits";
import { openSteps, Waits } from "./waits";

/** A retry or a step in a branch does not always change the WfRun, so an open run is also read regularly. */
const REFRESH_MS = 2000;
const ABANDONMENTS_MAX = 100;

export function Details({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const source = useMemo(() => new Source(spec), [spec]);
  const flow = useMemo(() => flowOf(spec, source), [spec]);
  const selection = useSelection();
  const workbench = useRef<HTMLDivElement>(null);
  const [tick, setTick] = useState(0);
  useEffect(() => {
    if (run.endTime) return;
    const timer = setInterval(() => document.hidden || setTick((before) => before + 1), REFRESH_MS);
    return () => clearInterval(timer);
  }, [run.endTime]);
  const { answer: visits, trouble: uncounted } = useVisits(run, spec, flow, tick);
  const { execution, items, threadsMax } = selection;
  const wanted = { threads: execution ? [...items, execution.thread] : items, threadsMax };
  // A long history is loaded again when the visits tell which earlier steps it needs. A live run's is at each tick.
  const isLong = !!run.greatestThreadrunNumber || (run.threadRuns?.[0]?.currentNodePosition ?? 0) >= STEPS_MAX;
  const { answer, trouble } = useLoaded(async () => {
    const path = await failurePath(run);
    const origin = path.findLast((step) => idText(step.id?.wfRunId) === idText(run.id));
    const threads = [...wanted.threads, ...(origin ? [threadNumberOf(origin)] : [])];
    const steps = [...neededSteps(run, visits, execution), ...(origin ? [stepIdOf(origin)] : [])];
    const history = await historyOf(run, spec, flow, { threads, threadsMax, steps, failurePath: path });
    const own = origin ?? history.steps.findLast((step) => step.failures && threadNumberOf(step) === failedThread(run));
    return { history, progress: progressOf(flow, spec, history), failed: path.at(-1) ?? own, own, execution };
  }, [run, flow, tick, JSON.stringify([wanted, execution]), isLong && (run.endTime ? visits : !!visits)]);
  const marks = useMemo(() => answer && marksOf(flow, spec, answer.history, answer.progress, visits), [answer, visits]);
  if (!answer || !marks) return <Trouble of={trouble} />;

  const { history, progress, failed, own } = answer;
  const vertices = flowsIn(flow).flatMap((inner) => inner.vertices.filter(({ shape }) => shape !== "hidden"));
  const vertexAt = (step?: NodeRun) =>
    step && vertices.find(({ id }) => progress.steps.get(id)?.some((other) => isSame(other, step)));
  const latest = history.steps.filter((step) => threadNumberOf(step) === 0 && !step.exit && !step.entrypoint).at(-1);
  const current =
    vertexAt(own ?? history.steps.find(isHeld)) ??
    vertexAt(run.endTime ? undefined : openSteps(history)[0]) ??
    vertexAt(latest);
  // While the selected execution is being loaded, the previous one stays.
  const opened = execution && (stepAt(history, execution) ?? stepAt(history, answer.execution));
  const selected = vertexAt(opened) ?? vertices.find(({ id }) => id === selection.vertex);
  const undrawn = own?.entrypoint && !vertexAt(own) ? undrawnLine(own, source) : undefined;
  const vertex = selected ?? undrawn ?? current ?? vertices[0]!;
  const steps = executionsOf(vertex, progress);
  const first = shownStep(vertex, steps, history);
  const rounds = visits?.byVertex.get(vertex.id) ?? [];
  const indexAt = (step?: NodeRun) => (step ? indexOf(rounds, stepIdOf(step)) : -1);
  const chosen = vertexAt(opened) && (stepAt(history, rounds[indexAt(opened)]) ?? opened);
  const isPartial = hasDropped(history) || !!visits?.isCapped;
  const titleOf = (step: NodeRun) =>
    rounds.length > 1 && indexAt(step) >= 0
      ? `${nounOf(vertex)} ${(indexAt(step) + 1).toLocaleString()} of ${rounds.length.toLocaleString()}${isPartial ? " counted" : ""}`
      : undefined;
  const nowMs = run.endTime ? Date.parse(run.endTime) : Date.now();
  const reveal = (step: StepId) => {
    selection.open(step);
    workbench.current?.scrollIntoView({ block: "nearest" });
  };
  const isGone = !!execution && !opened && JSON.stringify(execution) === JSON.stringify(answer.execution);
  return (
    <>
      <Trouble of={trouble ?? uncounted} />
      {hasFailed(run.status) && <Why run={run} spec={spec} history={history} failed={failed} />}
      {!!run.threadsHeld && <Held run={run} spec={spec} history={history} />}
      <Waits run={run} spec={spec} history={history} />
      {run.pendingSwitch && <PendingSwitch run={run} />}
      {!run.erasure && <Streams run={run} />}
      <Compensations run={run} />
      <Dropped run={run} spec={spec} history={history} />
      {visits?.isCapped && <p class="notice neutral">The history is so long that only its beginning is counted.</p>}
      {isGone && <p class="notice neutral">The run does not have the execution in this address, or no longer.</p>}
      <div class="workbench" ref={workbench}>
        <section aria-label="Graph">
          <Picture
            flow={flow}
            marks={marks}
            taken={progress.taken}
            current={(opened ? vertex : current)?.id}
            selected={vertex.id}
            select={({ id }) => selection.select(id)}
          />
        </section>
        <Inspector
          key={vertex.id}
          vertex={vertex}
          source={source}
          mark={
            vertex === undrawn
              ? { mood: "bad", failedAt: vertex.id }
              : !chosen || chosen === first
                ? marks.get(vertex.id)
                : undefined
          }
        >
          <Rounds
            vertex={vertex}
            visits={rounds}
            index={indexAt(chosen ?? first)}
            nowMs={nowMs}
            open={selection.open}
          />
          {steps.length === 0 && <p class="faint">{absence(vertex, progress, history, visits)}</p>}
          <Executions
            run={run}
            spec={spec}
            history={history}
            steps={steps}
            first={first}
            chosen={chosen}
            isOpened={!!selected}
            titleOf={titleOf}
          />
          <Items
            frame={vertex}
            history={history}
            show={(item) => selection.show(vertex.id, item)}
            loadMore={selection.loadMore}
          />
        </Inspector>
      </div>
      <People run={run} />
      <div class="split">
        <div>
          {visits && (
            <TimeByStep vertices={vertices} visits={visits} isPartial={isPartial} nowMs={nowMs} open={reveal} />
          )}
          <Timeline run={run} spec={spec} history={history} select={(step) => reveal(stepIdOf(step))} />
          <Switches history={history} />
          <Log history={history} total={visits?.logLines} />
        </div>
        <Variables run={run} spec={spec} history={history} />
      </div>
      <Children of={run.id!} version={history} />
    </>
  );
}

/** The steps that the picture and the selected execution depend on, wherever they are in a long history. */
function neededSteps(run: WfRun, visits?: Visits, execution?: StepId): StepId[] {
  const latest = [...(visits?.byVertex.values() ?? [])].flatMap((own) => own.findLast(({ thread }) => !thread) ?? []);
  const failedCompensations = (run.compensations ?? [])
    .filter(({ succeeded }) => !succeeded)
    .map(({ threadRunNumber = 0, nodeRunPosition = 0 }) => ({ thread: threadRunNumber, position: nodeRunPosition }));
  // Its neighbours show which way the run has taken, and the step before the wait for a child has the arguments.
  const withNeighbours = [...latest, ...(execution ? [execution] : [])].flatMap(({ thread, position }) =>
    [position - 1, position, position + 1].map((position) => ({ thread, position })),
  );
  return [...withNeighbours, ...failedCompensations, ...(visits?.abandonments.slice(-ABANDONMENTS_MAX) ?? [])];
}

/** Stands for a failed line that the picture leaves out, such as the heading of a `with` block. */
function undrawnLine({ failures }: NodeRun, source: Source): Vertex | undefined {
  const id = failures?.at(-1)?.place;
  if (!id) return undefined;
  return {
    id,
    shape: "code",
    kind: "code",
    title: "",
    lines: [source.statement(id)],
    thread: "",
    nodes: [],
    flows: [],
  };
}

/** The start of a child workflow is left out if the wait for it follows. */
function executionsOf(vertex: Vertex, progress: Progress): NodeRun[] {
  const steps = progress.steps.get(vertex.id) ?? [];
  return steps.filter((step, index) => !(step.runChildWf && steps[index + 1]?.waitForChildWf));
}

/** Why the picture has no executions of a vertex. */
function absence(vertex: Vertex, progress: Progress, history: History, visits?: Visits): string {
  if (visits?.byVertex.has(vertex.id)) return "It has run in another branch or round. Choose one above.";
  if (vertex.kind === "undo" && progress.passed.has(vertex.id)) return "It runs if the workflow fails or is aborted.";
  if (vertex.kind === "code") return "The cluster computes this between two steps.";
  if (history.shown.has(vertex.flows[0]?.thread ?? "")) return "";
  const isWhole = (history.hasAllSteps || (visits && !visits.isCapped)) && !hasDropped(history);
  return isWhole ? "The run has not reached this step." : "This step is not among the latest ones.";
}

function Dropped({ run, spec, history }: { run: WfRun; spec: WfSpec; history: History }) {
  if (!hasDropped(history)) return null;
  // A dropped step takes its branches with it, whose steps nothing counts. A handler had at least one step.
  const dropped = [...history.threads.values()].reduce(
    (sum, { droppedSteps = 0 }) => sum + droppedSteps,
    history.droppedHandlers,
  );
  const kept = spec.retentionPolicy?.stepsKept;
  return (
    <p class="notice neutral">
      {!!run.greatestThreadrunNumber && "At least "}
      {dropped.toLocaleString()} earlier {dropped === 1 ? "step was" : "steps were"} dropped.{" "}
      {kept ? `This workflow keeps its latest ${kept.toLocaleString()}.` : "A restart keeps only the latest ones."}{" "}
      Counts, numbers and times are of the kept steps.
    </p>
  );
}
