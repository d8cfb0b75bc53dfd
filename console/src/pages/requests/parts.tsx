/** What the pages of a requester have in common. They call a run a request. */

import { Status } from "../../components/status";
import type { OwnOutcome, OwnRun, TypeDefinition } from "../../contract";
import { type Variable, variableOf } from "../../fields/editor";
import { labelOf, type Part } from "../../fields/schema";

export function titleFor(name = ""): string {
  return labelOf(name.replaceAll("-", "_"));
}

export function variableFor({ name, label, field, isRequired }: Part, declared: TypeDefinition = {}): Variable {
  const type = declared.isAny ? "ANY" : (declared.primitiveType ?? "JSON_OBJ");
  return variableOf({ name, label, type, isRequired, isMasked: declared.masked }, field);
}

export function RequestStatus({ of: { outcome = {}, needsAnswer } }: { of: OwnRun }) {
  if (needsAnswer) return <span class="status still">needs your answer</span>;
  if (outcome.status === "EXCEPTION") return <span class="status expected">{failureTitle(outcome)}</span>;
  return <Status of={outcome.status === "ERROR" ? "FAILED" : outcome.status} />;
}

export function failureTitle({ failureName = "" }: OwnOutcome): string {
  return failureName.replaceAll("-", " ");
}
