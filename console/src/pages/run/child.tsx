/** What a step has passed to a child workflow, and what the child has returned. */

import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Fact } from "../../components/layout";
import { Value } from "../../components/values";
import type { NodeRun, WfSpec } from "../../contract";
import { MASK } from "../../fields/documents";
import { variableName } from "../../graph/labels";
import { link } from "../../routes";
import { type History, isSame, nodeOf, positionOf, threadNumberOf } from "./history";

/** `step` starts the child, or waits for it. */
export function ChildFacts({ step, spec, history }: { step: NodeRun; spec: WfSpec; history: History }) {
  const id = (step.runChildWf ?? step.waitForChildWf)!.childWfRunId;
  const isStart = (other: NodeRun) =>
    !!other.runChildWf &&
    idText(other.runChildWf.childWfRunId) === idText(id) &&
    (threadNumberOf(other) !== threadNumberOf(step) || positionOf(other) < positionOf(step));
  const start = step.runChildWf ? step : history.steps.findLast(isStart);
  const inputs = Object.entries(start?.runChildWf?.inputs ?? {}).sort(([one], [other]) => one.localeCompare(other));
  const hasArguments = Object.keys(nodeOf(spec, step)?.runChildWf?.inputs ?? {}).length > 0;
  return (
    <>
      {id && (
        <Fact name="Child run">
          <a href={link("runs", idText(id))}>{id.id}</a>
        </Fact>
      )}
      {inputs.map(([name, value]) => (
        <Fact name={variableName(name, spec)}>
          <Value of={value} masked={value.str === MASK} />
        </Fact>
      ))}
      {id && hasArguments && inputs.length === 0 && <Fact name="Arguments">See the child run's variables.</Fact>}
      {step.waitForChildWf && step.status === "COMPLETED" && <Result of={step} start={start} />}
    </>
  );
}

function Result({ of: step, start }: { of: NodeRun; start?: NodeRun }) {
  const id = step.waitForChildWf!.childWfRunId!;
  const { answer: child, trouble } = useLoaded(() => call("littlehorse.LittleHorse/GetWfRun", id), []);
  if (!child) return trouble ? <Fact name="Result">It cannot be shown: {trouble.message}</Fact> : null;
  // A child with a chosen id can be replaced, whose result is then another's.
  if (start && !isSame(start, { id: child.parentTrigger?.triggeringNodeRun }))
    return <Fact name="Result">It cannot be shown, because a later run has taken the child's id.</Fact>;
  const root = child.threadRuns?.[0];
  return (
    <Fact name="Result">
      <Value of={root?.output} masked={root?.outputMasked} />
    </Fact>
  );
}
