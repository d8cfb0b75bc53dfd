/** The fields for the content of an event. */

import { call, everyPage } from "../api/calls";
import { useLoaded } from "../api/hooks";
import type { VariableValue, WfSpecId } from "../contract";
import { own } from "./documents";
import { useEditor, type Variable, variableOf } from "./editor";
import { schemasOf } from "./inputs";
import { rethrowForContent } from "./refusals";
import { parseSchema } from "./schema";

const SCHEMAS_AT_ONCE = 8;

/** Without a version, it is the type in the first workflow whose latest version receives the event. */
async function schemaOf(name: string, wfSpecId?: WfSpecId): Promise<string | undefined> {
  const found = wfSpecId
    ? [wfSpecId]
    : (await everyPage("littlehorse.LittleHorse/SearchWfSpec", {}).catch(() => undefined))?.results;
  const latest = [...new Map(found?.map((id) => [id.name, id])).values()];
  while (latest.length > 0) {
    const schemas = await Promise.all(latest.splice(0, SCHEMAS_AT_ONCE).map(schemasOf));
    const schema = schemas.map(({ events }) => own(events, name)).find(Boolean);
    if (schema) return schema;
  }
  return undefined;
}

async function contentOf(name: string, wfSpecId?: WfSpecId): Promise<Variable[]> {
  const [{ typeInformation }, schema] = await Promise.all([
    call("littlehorse.LittleHorse/GetExternalEventDef", { name }),
    schemaOf(name, wfSpecId),
  ]);
  if (typeInformation && !typeInformation.returnType) return [];
  const { primitiveType: type = "ANY", masked: isMasked } = typeInformation?.returnType ?? {};
  const field = schema ? parseSchema(schema) : undefined;
  const isRequired = !!field && field.kind !== "json" && field.kind !== "text";
  return [variableOf({ name: "content", label: "Content", type, isRequired, isMasked }, field)];
}

/** It loads nothing without a `name`. `wfSpecId` is the version of the run that gets the event, if that is known. */
export function useContent(name?: string, wfSpecId?: WfSpecId) {
  const key = `event/${name}/${JSON.stringify(wfSpecId)}`;
  const { answer, trouble } = useLoaded(
    async () => (name ? { key, variables: await contentOf(name, wfSpecId) } : undefined),
    [key],
  );
  const variables = answer?.key === key ? answer.variables : undefined;
  const editor = useEditor(key, variables ?? [], { offersJson: true });
  /** For a workflow that is not strict, the commands accept content that could fail the run, so the cluster checks it first. */
  const submit = async (send: (content?: VariableValue) => Promise<unknown>, receiver = wfSpecId) => {
    await editor.submit(async ({ content }) => {
      try {
        await call("konik.v1.Overview/CheckEvent", { externalEventDefId: { name }, content, wfSpecId: receiver });
        await send(content);
      } catch (error) {
        rethrowForContent(error);
      }
    });
    editor.reset();
  };
  return { fields: editor.fields, isLoading: !variables, trouble, submit };
}
