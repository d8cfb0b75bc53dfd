/** The fields for a workflow's inputs. */

import { call, Refusal } from "../api/calls";
import { useLoaded } from "../api/hooks";
import { variablesAt } from "../api/repairs";
import { hasCode, isTask, TASK_OPTIONS } from "../api/specs";
import type { Asked, AskedType } from "../components/dialog";
import { plain, text } from "../components/values";
import type { ThreadVarDef, VariableValue, WfRun, WfSpec, WfSpecId, WorkflowSchema } from "../contract";
import { useEditor, type Variable, variableOf } from "./editor";
import { parseSchema } from "./schema";

function typeOf(variable: ThreadVarDef): AskedType {
  if (variable.varDef?.typeDef?.isAny) return "ANY";
  return variable.varDef?.typeDef?.primitiveType ?? variable.varDef?.type ?? "JSON_OBJ";
}

export function askedFor(spec?: WfSpec): Asked[] {
  const variables = spec?.threadSpecs?.[spec.entrypointThreadName ?? ""]?.variableDefs ?? [];
  return variables
    .filter((each) => each.varDef?.name !== TASK_OPTIONS)
    .map((each): Asked => {
      const fallback = each.varDef?.defaultValue;
      const hint = fallback && `Otherwise ${text(plain(fallback)) || "empty"}`;
      return {
        name: each.varDef!.name!,
        label: each.varDef!.name!,
        type: typeOf(each),
        isRequired: each.required,
        isMasked: each.varDef?.typeDef?.masked || each.varDef?.maskedValue,
        hint,
      };
    });
}

function isInput(asked: Asked): boolean {
  return !!(asked.isRequired || asked.hint);
}

/** A caller who gets no schemas can still enter JSON. */
export function schemasOf(id: WfSpecId): Promise<WorkflowSchema> {
  return call("konik.v1.Overview/GetWorkflowSchema", id).catch((error: unknown) => {
    if (error instanceof Refusal) return {};
    throw error;
  });
}

export async function variablesOf(spec: WfSpec): Promise<Variable[]> {
  const parts = parseSchema((await schemasOf(spec.id!)).inputs).parts();
  return askedFor(spec).map((asked) => {
    const field = parts.find(({ name }) => name === asked.name)?.field;
    const hint = field?.schema.default === undefined ? asked.hint : undefined;
    return { ...variableOf(asked, field), hint, isInternal: !isInput(asked) && !(field && spec.module) };
  });
}

interface Earlier {
  /** By name, with asterisks for the masked parts. */
  values: Map<string, VariableValue>;
  /** Whether these are the values that the run has now, because its first ones are not known. */
  areCurrent: boolean;
}

/** The values with which a run has started. */
export async function inputsOf(run: WfRun): Promise<Earlier> {
  const spec = await call("littlehorse.LittleHorse/GetWfSpec", run.wfSpecId!);
  const inputs = askedFor(spec).filter(isInput);
  const first = hasCode(spec)
    ? await variablesAt({ wfRunId: run.id, position: run.firstPosition }).catch(() => undefined)
    : undefined;
  const known = (first?.variables ?? []).filter(({ name, before }) => before && inputs.some((at) => at.name === name));
  const firstValues = new Map(known.map(({ name, before }) => [name!, before!]));
  if (first && inputs.every(({ name, isRequired }) => !isRequired || firstValues.has(name)))
    return { values: firstValues, areCurrent: false };
  const variables = await Promise.all(
    inputs.map(({ name }) => call("littlehorse.LittleHorse/GetVariable", { wfRunId: run.id, name })),
  );
  const values = new Map(variables.map(({ id, value = {} }) => [id!.name!, value]));
  return { values, areCurrent: !isTask(spec.id?.name) };
}

/** An editor for the inputs of a new run. */
export function useInputs(spec?: WfSpec) {
  const key = JSON.stringify(spec?.id);
  const { answer, trouble } = useLoaded(async () => spec && { key, variables: await variablesOf(spec) }, [key]);
  const variables = answer && answer.key === key ? answer.variables : undefined;
  return {
    ...useEditor(`inputs/${spec?.id?.name}`, variables ?? [], { offersJson: true }),
    isLoading: !variables,
    hasFiles: !!variables?.some(({ field }) => field.has("x-file")),
    trouble,
  };
}
