/** The `curl` command that starts a workflow or a job. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { session } from "../../api/session";
import { isTask, TASK_PREFIX } from "../../api/specs";
import { Trouble } from "../../components/layout";
import { jsonText } from "../../fields/documents";
import { exampleOf } from "../../fields/examples";
import { schemasOf } from "../../fields/inputs";
import { parseSchema } from "../../fields/schema";

/** Writes quotes and invisible characters as JSON's escapes, so that no shell or terminal acts on the text. */
function quoted(text: string): string {
  return `'${text.replace(/[^\n -&(-~]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`)}'`;
}

function segment(name: string): string {
  return encodeURIComponent(name).replaceAll("'", "%27");
}

async function commandOf(name: string): Promise<string> {
  const { id } = await call("littlehorse.LittleHorse/GetLatestWfSpec", { name });
  const inputs = exampleOf(parseSchema((await schemasOf(id!)).inputs));
  const path = isTask(name) ? `jobs/${segment(name.slice(TASK_PREFIX.length))}` : `workflows/${segment(name)}`;
  return [
    `curl ${quoted(`${location.origin}/v1/${path}?wait=10`)}`,
    "-H 'Content-Type: application/json'",
    ...(session.tokens ? ['-H "Authorization: Bearer $TOKEN"'] : []),
    ...(session.tenant === "default" ? [] : [`-H ${quoted(`tenantid: ${session.tenant}`)}`]),
    `-d ${quoted(jsonText(inputs, 2).replaceAll("\n", "\n  "))}`,
  ].join(" \\\n  ");
}

export function Curl({ name, versions }: { name: string; versions: number }) {
  const [isOpen, open] = useState(false);
  const { answer, trouble } = useLoaded(async () => (isOpen ? commandOf(name) : undefined), [isOpen, name, versions]);
  return (
    <details class="panel" onToggle={(event) => open(event.currentTarget.open)}>
      <summary>Call with curl</summary>
      <Trouble of={trouble} />
      {answer && <pre tabIndex={0}>{answer}</pre>}
      <p class="faint">
        Replace the sample values. Add an <code>Idempotency-Key</code> header to make a retry harmless.{" "}
        <code>/openapi.json</code> describes every route.
      </p>
    </details>
  );
}
