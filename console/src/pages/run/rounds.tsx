/** The ways to one execution of a step that has run many times: by its number, its duration or its failure. */

import { useLayoutEffect, useRef } from "preact/hooks";
import { duration } from "../../components/time";
import type { Vertex } from "../../graph/model";
import { nameOf } from "../../graph/picture";
import type { StepId } from "./history";
import { msOf, slowestOf, totalMsOf, type Visit, type Visits } from "./visits";

/** Code leaves a record only if it logs or fails. */
export const nounOf = (vertex: Vertex) => (vertex.kind === "code" ? "Record" : "Execution");

interface Opening {
  /** The end of the visits that are open. */
  nowMs: number;
  open: (step: StepId) => void;
}

/** `index` is that of the visit that is shown, or -1. */
export function Rounds(props: Opening & { vertex: Vertex; visits: Visit[]; index: number }) {
  const { vertex, visits, index, nowMs, open } = props;
  // A controlled input would lose what is being typed whenever a live run is drawn again.
  const number = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (number.current) number.current.value = index < 0 ? "" : String(index + 1);
  }, [index, visits.length > 1]);
  if (visits.length === 0 || (visits.length === 1 && index === 0)) return null;
  const failed = visits.filter(({ hasFailed }) => hasFailed);
  const nextFailed = visits.find(({ hasFailed }, at) => hasFailed && at > index) ?? failed[0];
  const button = (text: string, visit?: Visit) => (
    <button class="small" disabled={!visit} onClick={() => open(visit!)}>
      {text}
    </button>
  );
  const onChange = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    if (input.reportValidity()) open(visits[input.valueAsNumber - 1]!);
  };
  return (
    <div class="executions" role="group" aria-label="Executions">
      {button("Earlier", visits[index - 1])}
      <input
        ref={number}
        type="number"
        aria-label={`${nounOf(vertex)} number`}
        required
        min={1}
        max={visits.length}
        onChange={onChange}
      />
      {button("Later", visits[index + 1])}
      {vertex.kind !== "code" && button("Slowest", slowestOf(visits, nowMs))}
      {nextFailed && button(`Next of ${failed.length.toLocaleString()} failed`, nextFailed)}
    </div>
  );
}

/** A frame is left out, because it only waits for the steps inside it. Without a repeated step, the timeline says all. */
export function TimeByStep(props: Opening & { vertices: Vertex[]; visits: Visits; isPartial: boolean }) {
  const { vertices, visits, isPartial, nowMs, open } = props;
  const rows = vertices
    .filter(({ id, shape }) => shape === "step" && visits.byVertex.has(id))
    .map((vertex) => ({ vertex, own: visits.byVertex.get(vertex.id)! }))
    .map((row) => ({ ...row, totalMs: totalMsOf(row.own, nowMs), slowest: slowestOf(row.own, nowMs) }))
    .sort((one, other) => other.totalMs - one.totalMs);
  if (!rows.some(({ own }) => own.length > 1)) return null;
  const notes = [isPartial && "Only a part of the history counts.", "Concurrent executions count once in a total."];
  return (
    <div class="panel">
      <header>
        <h2>
          Time by step <span class="faint">{notes.filter(Boolean).join(" ")}</span>
        </h2>
      </header>
      <table aria-label="Time by step">
        <thead>
          <tr>
            <th>Step</th>
            {["Executions", "Total", "Slowest"].map((title) => (
              <th class="number">{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ vertex, own, totalMs, slowest }) => (
            <tr key={vertex.id}>
              <td>
                {nameOf(vertex)} <span class="faint">{vertex.lines[0]?.place}</span>
              </td>
              <td class="number">{own.length.toLocaleString()}</td>
              <td class="number">{duration(totalMs)}</td>
              <td class="number">
                <button class="small" onClick={() => open(slowest)}>
                  {duration(msOf(slowest, nowMs))}
                  {!slowest.endMs && " so far"}, execution {(own.indexOf(slowest) + 1).toLocaleString()}
                </button>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
