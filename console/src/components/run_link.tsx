/** Links to runs, by what people recognise them. */

import { call } from "../api/calls";
import { useLoaded } from "../api/hooks";
import { idText } from "../api/ids";
import type { IdentifyingInput, WfRunId } from "../contract";
import { link } from "../routes";

const GENERATED = /[0-9a-f]{32}/;

/** The inputs come before a generated id, and after one that was chosen. `label` is a shorter form of the id. */
export function RunLink({ id, inputs = [], label }: { id?: WfRunId; inputs?: IdentifyingInput[]; label?: string }) {
  const text = idText(id);
  const values = inputs.map((each) => each.text).join(" · ");
  const named = inputs.map((each) => `${each.path} = ${each.text}`).join("\n");
  const isByInputs = !!values && GENERATED.test(text);
  return (
    <span class="run-link">
      <a class={isByInputs ? "" : "id"} href={link("runs", text)} title={isByInputs ? named : text}>
        {isByInputs ? values : (label ?? text)}
      </a>
      {values && (
        <span class={isByInputs ? "detail id" : "detail"} title={isByInputs ? text : named}>
          {isByInputs ? (label ?? text) : values}
        </span>
      )}
    </span>
  );
}

/** For a list that has only the ids of its runs. A caller who may not list runs sees the id. */
export function RunLinkById({ id, workflow }: { id?: WfRunId; workflow?: string }) {
  const request = { wfSpecName: workflow, idPrefix: idText(id), limit: 1 };
  const { answer } = useLoaded(() => call("konik.v1.Overview/ListRuns", request), [request.idPrefix]);
  return <RunLink id={id} inputs={answer?.results?.find((run) => idText(run.id) === request.idPrefix)?.inputs} />;
}

export function counted(count: number | string, noun: string): string {
  return `${Number(count).toLocaleString()} ${noun}${Number(count) === 1 ? "" : "s"}`;
}

export function runsText(count: number | string = 0): string {
  return counted(count, "run");
}
