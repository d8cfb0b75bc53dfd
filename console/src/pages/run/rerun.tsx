/** Starts another run with the inputs of one that has finished. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { variablesAt } from "../../api/repairs";
import { hasCode, isTask, requirePlainInputs, TASK_OPTIONS } from "../../api/specs";
import { Action, type Asked, Fields, valuesOf } from "../../components/dialog";
import { askedFor, isInput } from "../../components/inputs";
import { Trouble } from "../../components/layout";
import { editable } from "../../components/values";
import type { VariableValue, WfRun, WfSpec } from "../../contract";
import { link } from "../../routes";
import { versionOf } from "../workflows/versions";

interface Earlier {
  /** By name. A masked input has no value. */
  values: Map<string, VariableValue | undefined>;
  /** Whether these are the values that the run has left, because its first ones are not known. */
  areFinal: boolean;
}

async function inputsOf(run: WfRun, spec: WfSpec): Promise<Earlier> {
  const names = askedFor(spec)
    .filter(isInput)
    .map(({ name }) => name);
  const first = hasCode(spec)
    ? await variablesAt({ wfRunId: run.id, position: run.firstPosition }).catch(() => undefined)
    : undefined;
  if (first) {
    const inputs = (first.variables ?? []).filter(({ name, before }) => before && names.includes(name!));
    return { values: new Map(inputs.map((each) => [each.name!, readable(each.before, each.masked)])), areFinal: false };
  }
  const variables = await Promise.all(
    names.map((name) => call("littlehorse.LittleHorse/GetVariable", { wfRunId: run.id, name })),
  );
  return {
    values: new Map(variables.map((each) => [each.id!.name!, readable(each.value, each.masked)])),
    areFinal: !isTask(spec.id?.name),
  };
}

/** The variable with the options of a task's start, if it was given any. */
async function optionsOf({ id: wfRunId, wfSpecId }: WfRun): Promise<Record<string, VariableValue>> {
  if (!isTask(wfSpecId?.name)) return {};
  const { results = [] } = await call("littlehorse.LittleHorse/ListVariables", { wfRunId });
  const value = results.find(({ id }) => id?.name === TASK_OPTIONS)?.value;
  return value?.bytes ? { [TASK_OPTIONS]: value } : {};
}

/** A struct can have masked fields at any depth. */
function readable(value: VariableValue = {}, isMasked = false): VariableValue | undefined {
  return isMasked || JSON.stringify(value).includes('"masked":true') ? undefined : value;
}

/** Whether an input can refer to an object, which is removed with its run. Only the SDK can copy one. */
function hasObject(spec: WfSpec, name: string, value: VariableValue): boolean {
  const text = JSON.stringify(value);
  if (/"\$stored(\+sealed)?\\?"/.test(text)) return true;
  if (!/"\$sealed\\?".*:value:/.test(text)) return false;
  // The content of a sealed value is hidden, so its declared type decides.
  const { contract } = JSON.parse(spec.module || "{}");
  const [types = [], classes] = contract ? JSON.parse(contract) : [];
  const declared = (types as string[][]).find(([kind, each]) => kind === "input" && each === name);
  const described = JSON.stringify(declared?.[2] ?? "any");
  return /"(any|unknown|dict|Stored[^"]*)"/.test(
    described + (described.includes('"record"') ? JSON.stringify(classes) : ""),
  );
}

export function Rerun({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const [isOpen, open] = useState(false);
  const [edits, edit] = useState<Record<string, string>>({});
  const wfSpecName = run.wfSpecId?.name;
  const { answer, trouble } = useLoaded(
    async () =>
      isOpen
        ? Promise.all([call("littlehorse.LittleHorse/GetLatestWfSpec", { name: wfSpecName }), inputsOf(run, spec)])
        : undefined,
    [isOpen],
  );
  const [latest, earlier] = answer ?? [];
  const kept = new Map<string, VariableValue>();
  const asked = askedFor(latest)
    .filter(isInput)
    .map((each): Asked => {
      const value = earlier?.values.get(each.name);
      if (value) kept.set(each.name, value);
      // None and the empty string are empty fields, which must not count as missing.
      if (value) return { ...each, hint: undefined, isRequired: each.isRequired && !!editable(value) };
      return earlier?.values.has(each.name)
        ? { ...each, isRequired: true, hint: "It is masked. Enter it again." }
        : each;
    });
  const texts = { ...Object.fromEntries([...kept].map(([name, value]) => [name, editable(value)])), ...edits };
  const shared = [...kept].find(([name, value]) => hasObject(spec, name, value))?.[0];
  const start = async () => {
    const unchanged = [...kept].filter(([name, value]) => texts[name] === editable(value));
    if (Object.keys(edits).length > 0) await requirePlainInputs(wfSpecName);
    const { majorVersion = 0, revision = 0 } = latest!.id!;
    const variables = { ...valuesOf(asked, texts), ...Object.fromEntries(unchanged), ...(await optionsOf(run)) };
    const parentWfRunId = latest!.parentWfSpec && run.id?.parentWfRunId;
    const request = { wfSpecName, majorVersion, revision, variables, parentWfRunId, headers: run.headers };
    location.hash = link("runs", idText((await call("littlehorse.LittleHorse/RunWf", request)).id));
  };
  return (
    <Action
      name="Rerun"
      question={`A new run of ${wfSpecName} starts${latest ? ` in version ${versionOf(latest.id)}` : ""}, and repeats every step. This run stays as it is.`}
      act={start}
      opened={() => (open(true), edit({}))}
      closed={() => open(false)}
      obstacle={
        shared &&
        `The input ${shared} can have a Stored value, which is removed with this run, and the console cannot copy it. Run this instead: konik rerun ${idText(run.id)}`
      }
      isIncomplete={!answer}
    >
      {earlier?.areFinal && kept.size > 0 && (
        <p class="notice still">These are the values at the end of the run. Check whether it has changed them.</p>
      )}
      <Fields of={asked} texts={texts} changed={edit} />
      <Trouble of={trouble} />
    </Action>
  );
}
