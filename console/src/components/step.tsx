/** The name of a step, with an icon for its kind. */

import type { Step } from "../contract";
import { Icon, type IconName } from "./icons";

const ICONS: Record<NonNullable<Step["kind"]>, IconName> = {
  CODE: "code",
  TASK: "task",
  EVENT: "event",
  FORM: "person",
  SLEEP: "clock",
  CONDITION: "wait",
  LIMIT: "wait",
  CHILD_WORKFLOW: "workflows",
  BRANCHES: "parallel",
  PUBLISH: "publish",
  SEND: "publish",
};

export function StepName({ of }: { of?: Step }) {
  return (
    <span class="step-name" title={of?.place}>
      <Icon name={ICONS[of?.kind ?? "CODE"]} /> {of?.label}
    </span>
  );
}
