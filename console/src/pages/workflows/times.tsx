/** The picture of a workflow, with the time that its runs spend at each step. */

import { useMemo } from "preact/hooks";
import { call } from "../../api/calls";
import { useRequested } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Fact, Facts, Panel, Trouble } from "../../components/layout";
import { usePeriod } from "../../components/period";
import { RunLinkById, runsText } from "../../components/run_link";
import { StepName } from "../../components/step";
import { duration } from "../../components/time";
import type { StepTime, StepTime_Percentile, StepTimes, WfSpec } from "../../contract";
import { flowOf } from "../../graph/flows";
import { vertexOfNode } from "../../graph/model";
import { type Mark, Picture } from "../../graph/picture";
import { Source } from "../../graph/source";
import { useQuery } from "../../routes";
import { versionOf } from "./versions";

const keyOf = (step: StepTime) => `${step.threadSpecName}/${step.nodeName}`;
const totalOf = (step: StepTime) => Number(step.totalMs ?? 0);

function lasted({ ms, isLowerBound }: StepTime_Percentile = {}): string {
  return `${isLowerBound ? "≥ " : ""}${duration(Number(ms ?? 0))}`;
}

function sampleText({ wfRuns = "0", isEstimate, sampled = 0, truncated }: StepTimes, version: string): string {
  if (!sampled) return `No stored run of version ${version} started in this period.`;
  const all = `${isEstimate ? "about " : ""}${runsText(wfRuns)} of version ${version}`;
  const isWhole = !isEstimate && sampled === Number(wfRuns);
  const basis = isWhole ? `the ${all}` : `a random sample of ${sampled} among ${all}`;
  return `Counts and times are of ${basis}.${truncated ? ` Some steps of ${runsText(truncated)} are left out, because their histories are long.` : ""}`;
}

function markOf({ passed = 0, waiting = 0, visits = 0, median, p95, isSlowest }: StepTime): Mark {
  const repeats = visits > passed + waiting ? `, ${visits.toLocaleString()} visits` : "";
  const counts = `${passed} passed${waiting ? `, ${waiting} waiting` : ""}${repeats}`;
  const times = `median: ${lasted(median)} · p95: ${lasted(p95)}`;
  return {
    mood: isSlowest ? "still slowest" : undefined,
    status: [isSlowest && "slowest", counts, times].filter(Boolean).join(", "),
    note: isSlowest && "slowest",
    caption: times,
    badges: <span>{counts}</span>,
  };
}

export function Times({ spec }: { spec: WfSpec }) {
  const flow = useMemo(() => flowOf(spec, new Source(spec)), [spec]);
  const period = usePeriod("Runs started", "last 30 days");
  const request = {
    wfSpecName: spec.id?.name,
    wfSpecMajorVersion: spec.id?.majorVersion ?? 0,
    wfSpecRevision: spec.id?.revision ?? 0,
    earliestStart: period.since,
    latestStart: period.until && new Date(Date.parse(period.until) - 1).toJSON(),
  };
  const { answer, trouble } = useRequested(request, () => call("konik.v1.Overview/GetStepTimes", request));
  const [{ step: key }, change] = useQuery({ step: "" });
  const steps = answer?.steps?.toSorted((one, other) => totalOf(other) - totalOf(one)) ?? [];
  const selected = steps.find((step) => keyOf(step) === key);
  const idOf = (step?: StepTime) => step && vertexOfNode(flow, spec, step, step.step?.place)?.id;
  // Percentiles do not add up, so a vertex with several steps shows the slowest one. The ranking has them all.
  const drawn = new Map(steps.toReversed().map((step) => [idOf(step) ?? "", step]));
  const choose = (step?: StepTime) => change({ step: step && step !== selected ? keyOf(step) : undefined });
  return (
    <>
      <div class="filters">
        {period.fields}
        <span class="check" role="status">
          {answer && sampleText(answer, versionOf(spec.id))}
        </span>
      </div>
      <Trouble of={period.trouble ?? trouble} />
      {answer?.stages && <Stages of={answer.stages} />}
      <div class="workbench times">
        <section aria-label="Graph">
          <Picture
            flow={flow}
            marks={new Map([...drawn].map(([id, step]) => [id, markOf(step)]))}
            current={idOf(selected ?? steps.find((step) => step.isSlowest))}
            selected={idOf(selected)}
            select={({ id }) => choose(drawn.get(id))}
          />
        </section>
        {selected ? <SlowestRuns of={selected} close={() => choose()} /> : <Ranking of={steps} choose={choose} />}
      </div>
    </>
  );
}

function Stages({ of: stages }: { of: StepTime[] }) {
  return (
    <Panel title="Time by stage">
      <table>
        <thead>
          <tr>
            <th>Stage</th>
            {["Passed", "Still there", "Median", "p95"].map((title) => (
              <th class="number">{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {stages.map(({ stage, passed = 0, waiting = 0, median, p95, isSlowest }) => (
            <tr key={stage}>
              <td>
                {stage} {isSlowest && <span class="status still">slowest</span>}
              </td>
              {[passed, waiting, lasted(median), lasted(p95)].map((figure) => (
                <td class="number">{figure}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function Ranking({ of: steps, choose }: { of: StepTime[]; choose: (step: StepTime) => void }) {
  return (
    <section class="inspector" aria-label="Time by step" tabIndex={0}>
      <h2>
        Time by step <span class="faint">Bars compare the total times.</span>
      </h2>
      <ul class="occupied">
        {steps.map((step) => (
          <li key={keyOf(step)} class={step.isSlowest ? "still" : "neutral"}>
            <button onClick={() => choose(step)}>
              <span>
                <StepName of={step.step} /> <span class="faint">{step.step?.place}</span>
              </span>
              {step.isSlowest && <span class="status">slowest</span>}
              <span class="share" style={{ "--share": `${(100 * totalOf(step)) / (totalOf(steps[0]!) || 1)}%` }} />
              <span class="faint">
                {duration(totalOf(step))} in total · {markOf(step).caption} · {markOf(step).badges}
              </span>
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}

function SlowestRuns({ of: step, close }: { of: StepTime; close: () => void }) {
  const { passed = 0, waiting = 0, visits = 0, median, p95 } = step;
  return (
    <section class="inspector" aria-label="Step" tabIndex={0}>
      <h2>
        <StepName of={step.step} /> <span class="faint">{step.step?.place}</span>
        <button class="small" onClick={close}>
          All steps
        </button>
      </h2>
      <Facts>
        <Fact name="Total">{duration(totalOf(step))}</Fact>
        <Fact name="Median">{lasted(median)}</Fact>
        <Fact name="p95">{lasted(p95)}</Fact>
        <Fact name="Passed">{passed}</Fact>
        <Fact name="Waiting">{waiting}</Fact>
      </Facts>
      {visits > passed + waiting && (
        <p class="faint">Median and p95 are of {visits.toLocaleString()} rounds or branches.</p>
      )}
      {p95?.isLowerBound && <p class="faint">Too many runs still wait here, so a time with ≥ will grow.</p>}
      <h3>The slowest runs of the sample, by total time here</h3>
      <ul class="entries slow-runs">
        {step.slowestRuns?.map(({ wfRunId, ms, isWaiting }) => (
          <li key={idText(wfRunId)}>
            <RunLinkById id={wfRunId} workflow={step.wfSpecId?.name} />
            <span class="number">
              {lasted({ ms })} {isWaiting && <span class="detail">still waiting</span>}
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}
