/** The picture of a workflow, with the number of runs at each step. */

import { useMemo, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { Fact, Facts, Trouble } from "../../components/layout";
import { runsText } from "../../components/run_link";
import { words } from "../../components/time";
import type { StepCount, TaskNode, WfSpec, WfSpecId } from "../../contract";
import { flowOf } from "../../graph/flows";
import { Inspector, Listing } from "../../graph/inspector";
import { type Flow, type Vertex, vertexOfNode } from "../../graph/model";
import { type Mark, nameOf, Picture } from "../../graph/picture";
import { Source } from "../../graph/source";
import { link, useQuery } from "../../routes";
import { changesBetween } from "./changes";
import { CHANGE_MOODS } from "./differences";

const PAGES_MAX = 20;

interface Counts {
  steps: StepCount[];
  runs: number;
  /** Whether there are more runs than were counted. */
  isPartial: boolean;
}

interface Tally {
  /** Without those that are retrying or held. */
  waiting: number;
  retrying: number;
  held: number;
  failed: number;
}

const MOODS: Record<keyof Tally, string> = { waiting: "busy", retrying: "still", held: "bad", failed: "bad" };

async function countsOf(wfSpecId?: WfSpecId): Promise<Counts> {
  const counts: Counts = { steps: [], runs: 0, isPartial: true };
  let bookmark: string | undefined;
  for (let page = 0; page < PAGES_MAX && counts.isPartial; page++) {
    const found = await call("konik.v1.Overview/CountSteps", { wfSpecId, bookmark });
    counts.steps.push(...(found.results ?? []));
    counts.runs += found.wfRuns ?? 0;
    bookmark = found.bookmark;
    counts.isPartial = !!bookmark;
  }
  return counts;
}

/** The counts by the id of their vertex. */
function talliesOf(flow: Flow, spec: WfSpec, counts?: Counts): Map<string, Tally> {
  const tallies = new Map<string, Tally>();
  for (const count of counts?.steps ?? []) {
    const { waiting = 0, retrying = 0, held = 0, failed = 0 } = count;
    const vertex = vertexOfNode(flow, spec, count, count.step?.place);
    if (!vertex) continue;
    const sum = tallies.get(vertex.id) ?? { waiting: 0, retrying: 0, held: 0, failed: 0 };
    tallies.set(vertex.id, {
      waiting: sum.waiting + Math.max(0, waiting - retrying - held),
      retrying: sum.retrying + retrying,
      held: sum.held + held,
      failed: sum.failed + failed,
    });
  }
  return tallies;
}

/** Each frame is followed by its content. */
function inOrder(flow: Flow): Vertex[] {
  return flow.vertices.flatMap((vertex) => [vertex, ...vertex.flows.flatMap(inOrder)]);
}

/** Steps that differ from `before` are highlighted. */
export function Diagram({ spec, before }: { spec: WfSpec; before?: WfSpec }) {
  const source = useMemo(() => new Source(spec), [spec]);
  const flow = useMemo(() => flowOf(spec, source), [spec]);
  const changes = useMemo(() => (before ? changesBetween(before, spec) : []), [before, spec]);
  const { answer: counts, trouble } = useCurrent(() => countsOf(spec.id), []);
  const [{ step }, change] = useQuery({ step: "" });
  const [focused, focus] = useState(step);
  const vertices = inOrder(flow);
  const selected = vertices.find(({ id }) => id === step);
  const select = (vertex?: Vertex) => change({ step: vertex?.id });
  const tallies = talliesOf(flow, spec, counts);
  const figure = (count: number) => `${count.toLocaleString()}${counts?.isPartial ? "+" : ""}`;
  const incidents = link("incidents", spec.id?.name ?? "");

  const countedAt = (vertex: Vertex) =>
    Object.entries(tallies.get(vertex.id) ?? {})
      .filter(([, count]) => count > 0)
      .map(([state, count]) => ({ mood: MOODS[state as keyof Tally], text: `${figure(count)} ${state}` }));
  const markOf = (vertex: Vertex): Mark => {
    const { change } =
      changes.find(
        ({ change, part }) => change !== "gone" && part.thread === vertex.thread && part.node === vertex.nodes[0],
      ) ?? {};
    const counted = countedAt(vertex);
    const badges = counted.map(({ mood, text }) =>
      mood === MOODS.waiting ? (
        <span class={mood}>{text}</span>
      ) : (
        <a class={mood} href={incidents}>
          {text}
        </a>
      ),
    );
    const status = [change, ...counted.map(({ text }) => text)].filter(Boolean).join(", ");
    return { mood: change && CHANGE_MOODS[change], note: change, status, badges: badges.length > 0 && badges };
  };
  const task = selected && spec.threadSpecs?.[selected.thread]?.nodes?.[selected.nodes[0] ?? ""]?.task;
  const occupied = vertices.filter(({ id }) => tallies.has(id));
  return (
    <>
      <Trouble of={trouble} />
      <div class="workbench">
        <section aria-label="Graph">
          <Picture
            flow={flow}
            marks={new Map(vertices.map((vertex) => [vertex.id, markOf(vertex)]))}
            current={focused}
            selected={selected?.id}
            select={(vertex) => select(vertex === selected ? undefined : vertex)}
          />
        </section>
        {selected ? (
          <Inspector vertex={selected} source={source}>
            <Facts>
              {Object.keys(MOODS).map((state) => (
                <Fact name={`Runs ${state}`}>{figure(tallies.get(selected.id)?.[state as keyof Tally] ?? 0)}</Fact>
              ))}
            </Facts>
            {task && <Policy of={task} />}
            <button class="small" onClick={() => select(undefined)}>
              All steps
            </button>
          </Inspector>
        ) : (
          <section class="inspector" aria-label="Runs by step" tabIndex={0}>
            <h2>Runs by step</h2>
            {counts?.isPartial && <p class="faint">Only {runsText(counts.runs)} are counted, so + means at least.</p>}
            {counts && occupied.length === 0 && <p class="faint">No run of this version is open or has an error.</p>}
            <ul class="occupied">
              {occupied.map((vertex) => (
                <li>
                  <button onClick={() => (select(vertex), focus(vertex.id))}>
                    <span>
                      {vertex.kind === "task" ? vertex.title : nameOf(vertex)}{" "}
                      <span class="faint">{vertex.lines[0]?.place}</span>
                    </span>
                    {countedAt(vertex).map(({ mood, text }) => (
                      <span class={`status ${mood}`}>{text}</span>
                    ))}
                  </button>
                </li>
              ))}
            </ul>
            {source.workflow && (
              <>
                <h2>
                  Source <span class="faint">{spec.sources?.[0]?.file}</span>
                </h2>
                <Listing lines={source.workflow} />
              </>
            )}
          </section>
        )}
      </div>
    </>
  );
}

function Policy({ of }: { of: TaskNode }) {
  const computed = "computed in each run";
  return (
    <Facts>
      <Fact name="Retries">{of.retriesFrom ? computed : of.unlimitedRetries ? "unlimited" : (of.retries ?? 0)}</Fact>
      {(of.timeoutFrom ?? of.timeoutSeconds) && (
        <Fact name="Timeout of an attempt">{of.timeoutFrom ? computed : words(of.timeoutSeconds! * 1000)}</Fact>
      )}
      {of.nonRetryable && <Fact name="Not retried">{of.nonRetryable.join(", ")}</Fact>}
    </Facts>
  );
}
