/** Changes from now on: the switches that a run has made, and the one that it has yet to make. */

import { useLoaded } from "../../api/hooks";
import { variablesAt } from "../../api/repairs";
import { Panel } from "../../components/layout";
import { Time } from "../../components/time";
import { Value } from "../../components/values";
import type { NodeRun, WfRun } from "../../contract";
import { Findings } from "../repairs/report";
import { versionOf } from "../workflows/versions";
import { type History, positionOf } from "./history";

const SWITCHES_MAX = 10;

export function PendingSwitch({ run }: { run: WfRun }) {
  const { wfSpecId, obstacles } = run.pendingSwitch!;
  const version = `version ${versionOf(wfSpecId)}`;
  return (
    <section class="notice neutral" aria-label="Pending switch">
      {obstacles
        ? `This run cannot switch to ${version} at present. Each round checks again:`
        : `This run will switch to ${version} at the next round of its loop.`}
      <Findings of={obstacles} />
    </section>
  );
}

export function Switches({ history }: { history: History }) {
  const steps = history.latestSteps.filter((step) => step.switch);
  if (steps.length === 0) return null;
  return (
    <Panel
      title="Switches"
      note={steps.length > SWITCHES_MAX ? `the latest ${SWITCHES_MAX}` : !history.hasAllSteps && "at the latest steps"}
    >
      {steps.slice(-SWITCHES_MAX).map((step) => (
        <Switch key={positionOf(step)} step={step} />
      ))}
    </Panel>
  );
}

/** It shows only the names if the cluster no longer has the carried values. */
function Switch({ step }: { step: NodeRun }) {
  const { oldWfSpecId, source, place, kept, recomputed, added, dropped } = step.switch!;
  const carried = useLoaded(() => variablesAt(step.id!), []).answer?.variables ?? [];
  const rows = Object.entries({ kept, recomputed, new: added, dropped }).flatMap(([kind, names = []]) =>
    names.map((name) => ({ kind, name, ...(kind !== "dropped" && carried.find((each) => each.name === name)) })),
  );
  return (
    <>
      <p>
        From <span class="tag">{versionOf(oldWfSpecId)}</span> to <span class="tag">{versionOf(step.wfSpecId)}</span> at{" "}
        <code>{source}</code> <span class="faint nowrap">{place}</span>, <Time of={step.arrivalTime} />
      </p>
      {rows.length > 0 && (
        <table class="variables">
          <tbody>
            {rows.map(({ kind, name, before, masked }) => (
              <tr>
                <th scope="row">{name.replace(/^%(.*)/, "$1 (in a helper)")}</th>
                <td class="faint nowrap">{kind}</td>
                <td>{before && <Value of={before} masked={masked} />}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}
