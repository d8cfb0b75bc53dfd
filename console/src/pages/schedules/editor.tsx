/** The dialogs that create and edit a schedule. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useRequested } from "../../api/hooks";
import { useRunDenial } from "../../api/permissions";
import { requirePlainInputs, useStartable } from "../../api/specs";
import { requireVersion } from "../../api/upgrade";
import { Choice, Dialog, Fields, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import type { ScheduledWfRun, WfSpec } from "../../contract";
import { areEqual, documentOf, MASK, own, type Values } from "../../fields/documents";
import { useEditor } from "../../fields/editor";
import { variablesOf } from "../../fields/inputs";
import { PATHS, requestOf, type Timing, TimingFields, timingOf } from "./timing";

const DAILY = timingOf({ cronExpression: "0 8 * * *", options: {} });

export function NewSchedule() {
  const specs = useStartable().answer;
  const names = [...new Set(specs?.results?.map((id) => id.name!))];
  const denial = useRunDenial();
  if (!specs) return null;
  const obstacle = denial ?? (names[0] ? undefined : "No workflow is registered. Deploy one first.");
  return (
    <Opener name="Start a schedule" isPrimary obstacle={obstacle}>
      <Creation names={names} />
    </Opener>
  );
}

function Creation({ names }: { names: string[] }) {
  const [name, choose] = useState(names[0]!);
  const inputs = useScheduleInputs({ wfSpecId: { name } });
  const create = async ({ id, ...timing }: Timing & { id: string }, variables: Values) => {
    const request = requestOf(timing);
    const options = { ...request.options, timeVariable: inputs.timeVariable };
    await requirePlainInputs(name);
    await requireVersion(8, "create a schedule here");
    await call("littlehorse.LittleHorse/ScheduleWf", {
      ...request,
      id,
      wfSpecName: name,
      variables,
      options,
      mustBeNew: true,
    });
  };
  return (
    <Dialog
      question="A run starts at each of these times."
      obstacle={useRunDenial(name)}
      initial={{ id: "", ...DAILY }}
      isIncomplete={inputs.isLoading}
      act={(_, { values }) => inputs.submit((variables) => create(values, variables))}
    >
      {(draft) => (
        <>
          <Choice label="Workflow" options={names} value={name} choose={choose} />
          <Fields of={[{ name: "id", label: "Id", type: "STR", isRequired: true }]} {...draft} />
          <TimingFields {...draft} initial={DAILY} />
          {inputs.fields}
        </>
      )}
    </Dialog>
  );
}

export function EditSchedule({ of }: { of: ScheduledWfRun }) {
  return (
    <Opener name="Edit" obstacle={useRunDenial(of.wfSpecId?.name)}>
      <Edit of={of} />
    </Opener>
  );
}

function Edit({ of }: { of: ScheduledWfRun }) {
  const [schedule] = useState(of);
  const initial = timingOf(schedule);
  const inputs = useScheduleInputs(schedule);
  const { timeVariable } = inputs;
  const edit = async (changes: Partial<Timing>, entered: Values) => {
    const request = requestOf(changes);
    const paths = Object.keys(changes).flatMap((field) => PATHS[field as keyof Timing]);
    const { variables, removedVariables } = inputs.changesIn(entered);
    if (timeVariable !== (schedule.options?.timeVariable ?? "")) paths.push("options.time_variable");
    if (Object.keys(variables).length > 0) await requirePlainInputs(schedule.wfSpecId?.name);
    else if (paths.length === 0 && removedVariables.length === 0) return;
    await requireVersion(8, "edit a schedule here");
    const options = { ...request.options, timeVariable };
    await call("konik.v1.Schedules/EditSchedule", {
      ...request,
      id: schedule.id,
      paths,
      options,
      variables,
      removedVariables,
    });
  };
  return (
    <Dialog
      question={`Only what you change is saved. A program that starts ${schedule.id?.id} again restores its own values.`}
      initial={initial}
      isIncomplete={inputs.isLoading}
      act={(_, { changes }) => inputs.submit((entered) => edit(changes, entered))}
    >
      {(draft) => (
        <>
          <TimingFields {...draft} initial={initial} />
          {inputs.fields}
        </>
      )}
    </Dialog>
  );
}

/** The version that the schedule's next run gets. */
function specOf({ wfSpecId, state }: ScheduledWfRun): Promise<WfSpec> {
  const { majorVersion, revision } = state ?? {};
  const id = { name: wfSpecId?.name, majorVersion };
  if (revision === undefined) return call("littlehorse.LittleHorse/GetLatestWfSpec", id);
  return call("littlehorse.LittleHorse/GetWfSpec", { ...id, revision });
}

/** An editor for a schedule's inputs, and for the choice of the one that gets the scheduled time. */
function useScheduleInputs(schedule: ScheduledWfRun) {
  const name = schedule.wfSpecId?.name;
  const stored = schedule.variables ?? {};
  const storedTime = schedule.options?.timeVariable;
  const { answer, trouble } = useRequested({ name }, async () => variablesOf(await specOf(schedule)));
  const timeable = (answer ?? [])
    .filter((input) => (input.type === "TIMESTAMP" && !input.isInternal) || input.name === storedTime)
    .map((input) => input.name);
  const [chosen, choose] = useState(storedTime ?? "");
  const timeVariable = !answer || timeable.includes(chosen) || chosen === storedTime ? chosen : "";
  const isHidden = (input: string) => own(stored, input)?.str === MASK;
  const kept = { isRequired: false, isMasked: true, hint: "It is masked, and stays unless you enter another value." };
  const inputs = (answer ?? [])
    .filter((input) => input.name !== timeVariable)
    .map((input) => (isHidden(input.name) ? { ...input, ...kept, field: input.field.withoutFallback() } : input));
  const given = Object.fromEntries(
    Object.entries(stored).map(([input, value]) => [input, isHidden(input) ? {} : value]),
  );
  const editor = useEditor(`schedule/${name}/${schedule.id?.id}`, inputs, {
    given,
    trustsGiven: true,
    offersJson: true,
  });
  const changesIn = (entered: Values) => {
    const isChanged = ([input, value]: [string, Values[string]]) =>
      !own(given, input) || !areEqual(documentOf(value), documentOf(given[input]));
    const emptied = inputs.map((input) => input.name).filter((input) => !own(entered, input) && !isHidden(input));
    return {
      variables: Object.fromEntries(Object.entries(entered).filter(isChanged)),
      removedVariables: [...emptied, timeVariable].filter((input) => own(stored, input)),
    };
  };
  const fields = (
    <>
      <Trouble of={trouble} />
      {timeable.length > 0 && (
        <Choice
          label="Input for the scheduled time"
          options={[["", "–"], ...timeable]}
          value={timeVariable}
          choose={choose}
        />
      )}
      {editor.fields}
    </>
  );
  return { fields, timeVariable, changesIn, submit: editor.submit, isLoading: !answer && !trouble };
}
