/** Starts another run with the inputs of one that has finished. */

import { useContext } from "preact/hooks";
import { call, everyPage, Refusal } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { CurrentCaller, useRunDenial } from "../../api/permissions";
import { isTask, requirePlainInputs, TASK_OPTIONS } from "../../api/specs";
import { Dialog, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import type { VariableValue, WfRun, WfSpec } from "../../contract";
import { MASK, type Values } from "../../fields/documents";
import { useEditor } from "../../fields/editor";
import { inputsOf, variablesOf } from "../../fields/inputs";
import { link } from "../../routes";
import { versionOf } from "../workflows/versions";

/** The variable with the options of a task's start, if it was given any. */
async function optionsOf({ id: wfRunId, wfSpecId }: WfRun): Promise<Record<string, VariableValue>> {
  if (!isTask(wfSpecId?.name)) return {};
  const { results = [] } = await everyPage("littlehorse.LittleHorse/ListVariables", { wfRunId });
  const value = results.find(({ id }) => id?.name === TASK_OPTIONS)?.value;
  return value?.bytes ? { [TASK_OPTIONS]: value } : {};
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

function unlessDeleted(error: unknown): undefined {
  if (!(error instanceof Refusal && error.code === "not_found")) throw error;
}

/** Whether a run of this version, or one of its descendants, can call `started_by()`. */
async function readsStarter(spec: WfSpec, seen = new Set<string>()): Promise<boolean> {
  if (seen.has(JSON.stringify(spec.id))) return false;
  seen.add(JSON.stringify(spec.id));
  if (JSON.stringify(spec).includes('\\"konik.started_by\\"')) return true;
  const nodes = Object.values(spec.threadSpecs ?? {}).flatMap((thread) => Object.values(thread.nodes ?? {}));
  for (const { wfSpecName: name, majorVersion, revision } of nodes.map((node) => node.runChildWf ?? {})) {
    const children = await Promise.all([
      name && call("littlehorse.LittleHorse/GetLatestWfSpec", { name }).catch(unlessDeleted),
      revision !== undefined &&
        call("littlehorse.LittleHorse/GetWfSpec", { name, majorVersion, revision }).catch(unlessDeleted),
    ]);
    for (const child of children) if (child && (await readsStarter(child, seen))) return true;
  }
  return false;
}

export function Rerun({ run, spec }: { run: WfRun; spec: WfSpec }) {
  return (
    <Opener name="Rerun" obstacle={useRunDenial(run.wfSpecId?.name)}>
      <RerunDialog run={run} spec={spec} />
    </Opener>
  );
}

function RerunDialog({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const wfSpecName = run.wfSpecId?.name;
  const caller = useContext(CurrentCaller)?.name;
  const isOwn = !run.startedBy || run.startedBy === caller;
  const { answer, trouble } = useLoaded(async () => {
    const latest = await call("littlehorse.LittleHorse/GetLatestWfSpec", { name: wfSpecName });
    return Promise.all([latest, variablesOf(latest), inputsOf(run), !isOwn && readsStarter(latest)]);
  }, []);
  const [latest, all = [], earlier, needsStarter] = answer ?? [];
  const kept = new Map<string, VariableValue>();
  const inputs = all
    .filter((each) => !each.isInternal)
    .map((each) => {
      const value = earlier?.values.get(each.name);
      if (!value) return each;
      if (value.str !== MASK) {
        // A class may be unable to read what it has built, so the run's step checks it, as for `konik rerun`.
        kept.set(each.name, value.claim || each.field.has("x-read-at") ? { ...value, claim: "built" } : value);
        const hasMasks = JSON.stringify(value).includes(MASK) && each.field.has("x-masked");
        return { ...each, hint: hasMasks ? "Replace the asterisks of its masked fields." : undefined };
      }
      return {
        ...each,
        field: each.field.withoutFallback(),
        isRequired: true,
        isMasked: true,
        hint: "It is masked. Enter it again.",
      };
    });
  const editor = useEditor(`rerun/${idText(run.id)}`, inputs, {
    given: Object.fromEntries(kept),
    offersJson: true,
    trustsGiven: true,
    refusesMasks: true,
  });
  const shared = [...kept].find(([name, value]) => hasObject(spec, name, value))?.[0];
  const start = async (entered: Values) => {
    if (Object.keys(editor.edits).length > 0) await requirePlainInputs(wfSpecName);
    const { majorVersion = 0, revision = 0 } = latest!.id!;
    const variables = { ...entered, ...(await optionsOf(run)) };
    const parentWfRunId = latest!.parentWfSpec && run.id?.parentWfRunId;
    const request = { wfSpecName, majorVersion, revision, variables, parentWfRunId, headers: run.headers };
    location.hash = link("runs", idText((await call("littlehorse.LittleHorse/RunWf", request)).id));
  };
  return (
    <Dialog
      question={`A new run of ${wfSpecName} starts${latest ? ` in version ${versionOf(latest.id)}` : ""}, and repeats every step. This run stays as it is.`}
      act={() => editor.submit(start)}
      obstacle={
        needsStarter
          ? `The workflow or a child reads started_by(), so only ${run.startedBy} can rerun this run. Rescue or rewind it, or start a run in your own name on the workflow's page.`
          : shared &&
            `The input ${shared} can have a Stored value, which is removed with this run, and the console cannot copy it. Run this instead: konik rerun ${idText(run.id)}`
      }
      isIncomplete={!answer}
    >
      {earlier?.areCurrent && kept.size > 0 && (
        <p class="notice still">These are the values at the end of the run. Check whether it has changed them.</p>
      )}
      {editor.fields}
      <Trouble of={trouble} />
    </Dialog>
  );
}
