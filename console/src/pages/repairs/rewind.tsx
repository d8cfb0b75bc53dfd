/** The dialogs that rewind runs to an earlier step. */

import { Action, Choice } from "../../components/dialog";
import type { RepairAction_Rewind, WfSpec } from "../../contract";
import { what } from "../../graph/labels";
import { consentsIn, TypedConsents } from "./consents";
import { Retracing, type Target } from "./target";

const NAMED = ["task", "event", "form", "workflow", "publish", "send"];

/** It goes to a position, or lets the user choose among the names of `steps`. */
export function Rewind(props: { name: string; target: Target; to?: RepairAction_Rewind; steps?: string[] }) {
  const { target, steps } = props;
  return (
    <Action
      name={props.name}
      question={`${target.name} will continue from this step, with the variables as they were then. It and all later steps run again, as new calls.`}
      obstacle={target.obstacle}
      initial={{ to: props.to ?? { step: steps?.[0] }, compensate: false, consents: "" }}
      hasReason
      act={(reason, { values: { to, compensate, consents } }) =>
        target.apply({ rewind: { ...to, compensate, accept: consentsIn(consents) } }, reason)
      }
    >
      {({ values: { to, compensate, consents }, set }) => (
        <>
          {steps && <Choice label="Step" options={steps} value={to.step!} choose={(step) => set({ to: { step } })} />}
          <label class="check">
            <input type="checkbox" checked={compensate} onChange={() => set({ compensate: !compensate })} /> First run
            the compensations that were registered since this step
          </label>
          <TypedConsents text={consents} example="discard:paid" changed={(consents) => set({ consents })} />
          <Retracing of={target} />
        </>
      )}
    </Action>
  );
}

/** For several runs, each of which returns to its latest step with the chosen name. */
export function RewindByName({ target, spec }: { target: Target; spec: WfSpec }) {
  const steps = Object.entries(spec.threadSpecs?.[spec.entrypointThreadName ?? ""]?.nodes ?? {})
    .toSorted(([one], [other]) => one.localeCompare(other, "en", { numeric: true }))
    .map(([, node]) => what(node));
  const names = [...new Set(steps.filter(({ kind }) => NAMED.includes(kind)).map(({ name }) => name))];
  const obstacle =
    target.obstacle ?? (names[0] ? undefined : "The workflow has no task or event outside its branches.");
  return <Rewind name="Rewind" target={{ ...target, obstacle }} steps={names} />;
}
