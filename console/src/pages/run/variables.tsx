/** A run's variables: as they are now, and as they were at one of its steps. */

import { useEffect, useState } from "preact/hooks";
import type { Known } from "../../api/hooks";
import { variablesAt } from "../../api/repairs";
import { isTask } from "../../api/specs";
import { Panel } from "../../components/layout";
import { hasFailed } from "../../components/status";
import { Value } from "../../components/values";
import type { NodeRun, StepVariables, VariableValue, WfRun, WfSpec } from "../../contract";
import { isGenerated, variableName } from "../../graph/labels";
import { SetVariable } from "../repairs/assignment";
import { useRunTarget } from "../repairs/target";
import type { History } from "./history";

export function Variables({ run, spec, history }: { run: WfRun; spec: WfSpec; history: History }) {
  const variables = history.variables.filter(({ id }) => !isGenerated(id?.name ?? ""));
  const target = useRunTarget(run, spec);
  if (variables.length === 0) return null;
  const isOver = !!run.endTime && !hasFailed(run.status);
  return (
    <Panel
      title="Variables"
      actions={!isOver && !isTask(spec.id?.name) && <SetVariable target={target} spec={spec} current={variables} />}
    >
      <table class="variables">
        <tbody>
          {variables.map(({ id, value, masked }) => (
            <tr>
              <th scope="row">{variableName(id?.name ?? "", spec)}</th>
              <td>
                <Optional of={value ?? {}} masked={masked} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

/** The cluster computes them from the run's history, so they are loaded only while they are shown. */
export function VariablesAtStep({ step, spec, isWanted }: { step: NodeRun; spec: WfSpec; isWanted: boolean }) {
  const [toggled, toggle] = useState<boolean>();
  const isShown = toggled ?? isWanted;
  const [{ answer, trouble }, tell] = useState<Known<StepVariables>>({});
  useEffect(() => {
    if (!isShown) return;
    const loading = new AbortController();
    variablesAt(step.id!, loading.signal).then(
      (answer) => loading.signal.aborted || tell({ answer }),
      (trouble: Error) => loading.signal.aborted || tell({ trouble }),
    );
    return () => loading.abort();
  }, [isShown, JSON.stringify(step)]);
  const variables = (answer?.variables ?? [])
    .filter((each) => !isGenerated(each.name ?? "") && (each.before ?? each.after))
    .toSorted((one, other) => Number(!one.isChanged) - Number(!other.isChanged));
  return (
    <details
      class="at-step"
      open={isShown}
      onToggle={({ currentTarget: { open } }) => open !== isShown && toggle(open)}
    >
      <summary>Variables at this step</summary>
      {trouble && <p class="faint">They cannot be shown: {trouble.message}</p>}
      {isShown && !answer && !trouble && <progress aria-label="Retracing the run" />}
      {answer && variables.length === 0 && <p class="faint">No variable has a value yet.</p>}
      {variables.length > 0 && (
        <table class="variables" aria-label="Variables at this step">
          <tbody>
            {variables.map(({ name = "", before, after, isChanged, masked }) => (
              <tr class={isChanged ? "changed" : ""}>
                <th scope="row">{variableName(name, spec)}</th>
                <td>
                  <Optional of={before} masked={masked} />
                  {isChanged && (
                    <>
                      {" → "}
                      <Optional of={after} masked={masked} />
                    </>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </details>
  );
}

/** A masked record has its readable fields. */
function Optional({ of, masked }: { of?: VariableValue; masked?: boolean }) {
  return of ? <Value of={of} masked={masked && !of.jsonObj} /> : <span class="faint">not set</span>;
}
