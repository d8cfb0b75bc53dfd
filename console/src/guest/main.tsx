/** The page of a guest's link: one form, without a login. Opening it changes nothing. */

import { type ComponentChildren, render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Refusal } from "../api/calls";
import { useCommand } from "../api/hooks";
import { Icon, type IconName } from "../components/icons";
import { Trouble } from "../components/layout";
import type { Form, GuestForm } from "../contract";
import type { Values } from "../fields/documents";
import { FileRoutes } from "../fields/files";
import { Details, useFormFields } from "../fields/forms";
import { fileRoutes, getForm, sendResults, token } from "./routes";

const SAVE_DELAY_MS = 1000;
const RETRY_MS = 5000;
const POLL_MS = 2000;

function GuestPage() {
  const [{ found, trouble }, show] = useState<{ found?: GuestForm; trouble?: Error }>({});
  const load = () =>
    getForm().then(
      (found) => show({ found }),
      // An outage must not take away the fields or the thanks.
      (trouble: Error) =>
        show(({ found }) => (found && !(trouble instanceof Refusal) ? { found: { ...found } } : { trouble })),
    );
  useEffect(() => void load(), []);
  useEffect(() => {
    if (found?.status !== "VALIDATING") return;
    const timer = setTimeout(load, POLL_MS);
    return () => clearTimeout(timer);
  }, [found]);

  if (trouble instanceof Refusal)
    return (
      <Ending icon="cross" title="This link does not open a form">
        {trouble.message}
      </Ending>
    );
  if (trouble)
    return (
      <Ending icon="retry" title="The form cannot be loaded">
        {trouble.message} <button onClick={load}>Try again</button>
      </Ending>
    );
  if (!found) return <p class="faint">Loading…</p>;
  if (found.status === "ASKED_AGAIN")
    return (
      <Ending icon="undo" title="Your answer was not accepted">
        You get a new link. Its form has the reason, and your values.
      </Ending>
    );
  if (!found.form)
    return (
      <Ending icon="check" title="Thank you">
        {found.status === "VALIDATING"
          ? "Your answer has arrived, and is being checked. If it is not accepted, you get a new link."
          : "Your answer has arrived. You can close this page."}
      </Ending>
    );
  return (
    <OpenForm form={found.form} reload={load} answered={() => (show({ found: { status: "VALIDATING" } }), load())} />
  );
}

/** It takes the focus from the fields that it replaces. */
function Ending({ icon, title, children }: { icon: IconName; title: string; children: ComponentChildren }) {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    document.title = title;
    heading.current?.focus();
  }, [title]);
  return (
    <section class={`panel ending ${icon}`}>
      <Icon name={icon} />
      <h1 ref={heading} tabIndex={-1}>
        {title}
      </h1>
      <p role="status">{children}</p>
    </section>
  );
}

function OpenForm({ form, reload, answered }: { form: Form; reload: () => Promise<void>; answered: () => void }) {
  const title = form.userTaskRun!.title || "Form";
  useEffect(() => void (document.title = title), [title]);
  const { editor, fields, masks, draftFrom, buttons } = useFormFields(form, token.slice(0, 8));
  const command = useCommand();
  /** If the form has closed, or a lost response was that of the answer, the page then says so. */
  const send = (route: "draft" | "answer", results: Values) =>
    sendResults(route, results).catch(async (error: unknown) => {
      if (error instanceof Refusal && error.code === "failed_precondition") await reload();
      throw error;
    });

  // A phone can discard the tab at any time, so the draft is saved while the guest types.
  const [saved, remember] = useState<{ edits?: object; hasFailed?: boolean }>({});
  const isUnsaved = Object.keys(editor.edits).length > 0 && saved.edits !== editor.edits;
  useEffect(() => {
    if (!isUnsaved || command.isBusy) return;
    const save = () =>
      send("draft", draftFrom(editor.draft())).then(
        () => remember({ edits: editor.edits }),
        () => remember({ hasFailed: true }),
      );
    const timer = setTimeout(save, saved.hasFailed ? RETRY_MS : SAVE_DELAY_MS);
    document.addEventListener("visibilitychange", save);
    return () => (clearTimeout(timer), document.removeEventListener("visibilitychange", save));
  }, [editor.edits, saved, command.isBusy]);

  const submit = async (results: Values) => {
    // The cluster fills the gaps of an answer from the saved draft, which would bring an emptied field back.
    await send("draft", { ...masks, ...results });
    await send("answer", { ...masks, ...results });
    editor.reset();
    answered();
  };
  const button = (work: () => Promise<void>) => ({
    type: "button",
    onClick: (event: { currentTarget: HTMLButtonElement }) =>
      event.currentTarget.form!.reportValidity() && command.run(work),
  });
  const draftStatus = saved.hasFailed
    ? "Your draft is not saved yet."
    : saved.edits && !isUnsaved && "Your draft is saved.";
  return (
    <FileRoutes.Provider value={fileRoutes}>
      <h1>{title}</h1>
      <Details form={form} />
      {/* An answer cannot be taken back, so Enter in a field must not send it. */}
      <form class="panel" aria-label="Your answer" onSubmit={(event) => event.preventDefault()}>
        <h2>Your answer</h2>
        {fields}
        <Trouble of={command.trouble} />
        <footer>
          {buttons("Send", submit, button)}
          <span class="faint" role="status">
            {command.isBusy ? "Sending…" : draftStatus}
          </span>
        </footer>
      </form>
    </FileRoutes.Provider>
  );
}

addEventListener("hashchange", () => location.reload());
render(<GuestPage />, document.querySelector("main")!);
