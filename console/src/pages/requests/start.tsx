/** The page on which a requester starts a run. */

import { useEffect, useMemo } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import { useCalled, useCommand } from "../../api/hooks";
import { useKept } from "../../api/kept";
import { Empty, Header, Panel, Trouble } from "../../components/layout";
import type { StartForm } from "../../contract";
import type { Values } from "../../fields/documents";
import { useEditor } from "../../fields/editor";
import { FileRoutes, filesAt } from "../../fields/files";
import { parseSchema } from "../../fields/schema";
import { link } from "../../routes";
import { variableFor, titleFor } from "./parts";

/** Without a `workflow`, it offers a choice if there is one. */
export function NewRequest({ workflow }: { workflow?: string }) {
  const { answer, trouble } = useCalled("konik.v1.Runs/ListStartForms", {});
  const names = answer?.wfSpecNames ?? [];
  const chosen = workflow ?? (names.length === 1 ? names[0] : undefined);
  return (
    <main class="forms requests">
      <Header title={chosen ? `New request: ${titleFor(chosen)}` : "New request"} />
      <Trouble of={trouble} />
      {!answer ? null : chosen && names.includes(chosen) ? (
        <Start key={chosen} workflow={chosen} />
      ) : chosen || names.length === 0 ? (
        <Empty icon="access" title={chosen ? `You cannot request ${chosen}.` : "There is nothing to request yet."} />
      ) : (
        <Panel title="What do you want to request?">
          <ul class="choices">
            {names.map((name) => (
              <li key={name}>
                <a href={link("new", name)}>{titleFor(name)}</a>
              </li>
            ))}
          </ul>
        </Panel>
      )}
    </main>
  );
}

function Start({ workflow }: { workflow: string }) {
  // The key decides the run's id, for which files are uploaded. It is kept as long as the inputs are.
  const [kept, keep] = useKept<string>(`request/${workflow}`);
  const key = useMemo(() => kept ?? crypto.getRandomValues(new BigUint64Array(2)).join("-"), []);
  useEffect(() => keep(key), []);
  const { answer, trouble } = useCalled("konik.v1.Runs/GetStartForm", { wfSpecName: workflow, key });
  return answer ? <Inputs workflow={workflow} form={answer} forget={() => keep()} /> : <Trouble of={trouble} />;
}

function Inputs({ workflow, form, forget }: { workflow: string; form: StartForm; forget: () => void }) {
  const id = form.id!.id!;
  const variables = useMemo(() => {
    const parts = parseSchema(form.schema).parts();
    return parts.map((part) => variableFor(part, form.types?.[part.name]));
  }, [form]);
  const editor = useEditor(`request/${workflow}/inputs`, variables, {});
  const command = useCommand();
  const start = async (inputs: Values) => {
    let query = "";
    try {
      await call("konik.v1.Runs/StartOwnRun", { wfSpecName: workflow, id: form.id, inputs });
    } catch (error) {
      if (!(error instanceof Refusal) || error.code !== "already_exists") throw error;
      query = "?repeated=true";
    }
    editor.reset();
    forget();
    location.hash = link("requests", id) + query;
  };
  return (
    // A request cannot be taken back everywhere, so Enter in a field must not send it.
    <form class="panel" aria-label={titleFor(workflow)} onSubmit={(event) => event.preventDefault()}>
      <FileRoutes.Provider value={{ upload: filesAt("workflows", workflow, id) }}>{editor.fields}</FileRoutes.Provider>
      <Trouble of={command.trouble} />
      <footer>
        <button
          type="button"
          class="primary"
          onClick={(event) => event.currentTarget.form!.reportValidity() && command.run(() => editor.submit(start))}
        >
          Send the request
        </button>
        <span class="faint" role="status">
          {command.isBusy && "Sending…"}
        </span>
      </footer>
    </form>
  );
}
