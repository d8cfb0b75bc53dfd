/** The fields that filter the list of runs. */

import { useEffect, useId, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { useStartable } from "../../api/specs";
import type { WfSpec } from "../../contract";
import { type Filters, searchableNames, STATES } from "./search";

const ZONE = new Intl.DateTimeFormat([], { timeZoneName: "short" })
  .formatToParts()
  .find((part) => part.type === "timeZoneName")?.value;

export function FilterFields(props: {
  filters: Filters;
  change: (changes: Partial<Filters>) => void;
  /** The latest version of the chosen workflow. */
  spec?: WfSpec;
  isWorkflowFixed: boolean;
  /** Called for Enter in the field for the id. */
  open: () => void;
}) {
  const { filters, change, isWorkflowFixed } = props;
  const ids = useStartable(isWorkflowFixed ? filters.workflow : undefined).answer?.results;
  const versions = (ids ?? [])
    .filter((id) => id.name === filters.workflow)
    .map((id) => `${id.majorVersion ?? 0}.${id.revision ?? 0}`);
  return (
    <form class="filters" role="search" onSubmit={(event) => event.preventDefault()}>
      <label>
        Id
        <input
          type="search"
          size={12}
          value={filters.id}
          placeholder="starts with…"
          onInput={(event) => change({ id: event.currentTarget.value })}
          onKeyDown={(event) => event.key === "Enter" && props.open()}
        />
      </label>
      {!isWorkflowFixed && (
        <Choice
          name="Workflow"
          of={[...new Set((ids ?? []).map((id) => id.name!))]}
          value={filters.workflow}
          changed={(workflow) => change({ workflow, version: "", where: "", stage: "" })}
        />
      )}
      {versions.length > 1 && (
        <Choice name="Version" of={versions} value={filters.version} changed={(version) => change({ version })} />
      )}
      <Choice name="State" of={Object.keys(STATES)} value={filters.state} changed={(state) => change({ state })} />
      {filters.workflow && (
        <Where
          key={filters.workflow}
          names={searchableNames(props.spec)}
          value={filters.where}
          changed={(where) => change({ where })}
        />
      )}
      {filters.workflow && hasStages(props.spec) && (
        <Stage workflow={filters.workflow} value={filters.stage ?? ""} changed={(stage) => change({ stage })} />
      )}
      <label>
        Started by
        <input
          type="search"
          size={10}
          value={filters.starter}
          placeholder="anybody"
          onInput={(event) => change({ starter: event.currentTarget.value })}
        />
      </label>
      <Moment name="From" value={filters.from} changed={(from) => change({ from })} />
      <Moment name="Until" value={filters.until} changed={(until) => change({ until })} />
      {!filters.workflow && (
        <label class="check">
          <input
            type="checkbox"
            checked={filters.withChildren}
            onChange={(event) => change({ withChildren: event.currentTarget.checked })}
          />
          Child runs
        </label>
      )}
    </form>
  );
}

interface Field {
  value: string;
  changed: (value: string) => void;
}

export function Choice({ name, of, value, changed }: Field & { name: string; of: string[] }) {
  return (
    <label>
      {name}
      <select value={value} onChange={(event) => changed(event.currentTarget.value)}>
        <option value="">any</option>
        {[...new Set([...of, value])].filter(Boolean).map((option) => (
          <option key={option}>{option}</option>
        ))}
      </select>
    </label>
  );
}

export function WorkflowChoice(props: Field) {
  return <Choice name="Workflow" of={useStartable().answer?.results?.map((id) => id.name!) ?? []} {...props} />;
}

/** Programs write a stage as a log line of this level. */
function hasStages(spec?: WfSpec): boolean {
  return JSON.stringify(spec ?? {}).includes('log\\",99999,');
}

/** It offers the stages that a sample of the runs has had. */
function Stage({ workflow, ...field }: Field & { workflow: string }) {
  const { answer } = useLoaded(() => call("konik.v1.Overview/GetStepTimes", { wfSpecName: workflow }), [workflow]);
  return <Choice name="Stage" of={answer?.stages?.map((times) => times.stage!) ?? []} {...field} />;
}

function Where({ names, value, changed }: Field & { names: string[] }) {
  const list = useId();
  const [typed, type] = useState(value);
  useEffect(() => type(value), [value]);
  return (
    <>
      <label>
        Where
        <input
          list={list}
          value={typed}
          onInput={(event) => type(event.currentTarget.value)}
          placeholder={`${names[0] ?? "name"}=…`}
          onChange={(event) => changed(event.currentTarget.value)}
        />
      </label>
      <datalist id={list}>
        {names.map((name) => (
          <option key={name} value={`${name}=`} />
        ))}
      </datalist>
    </>
  );
}

/** The value is in UTC, and the field shows it in the browser's time zone. */
function Moment({ name, value, changed }: Field & { name: string }) {
  return (
    <label>
      {name} ({ZONE})
      <input
        type="datetime-local"
        max="9999-12-30T00:00"
        value={value && localMinute(new Date(value))}
        onChange={(event) => changed(new Date(event.currentTarget.value).toJSON() ?? "")}
      />
    </label>
  );
}

function localMinute(time: Date): string {
  const parts = [time.getMonth() + 1, time.getDate(), time.getHours(), time.getMinutes()];
  const [month, day, hour, minute] = parts.map((part) => String(part).padStart(2, "0"));
  return `${String(time.getFullYear()).padStart(4, "0")}-${month}-${day}T${hour}:${minute}`;
}
