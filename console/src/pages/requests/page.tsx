/** One run as its requester sees it: its stage, its outcome, its buttons, and the requester's forms. */

import { useMemo } from "preact/hooks";
import { call, Refusal } from "../../api/calls";
import { useCalled, useCommand } from "../../api/hooks";
import { Dialog, Opener } from "../../components/dialog";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../../components/layout";
import { Linked } from "../../components/linked";
import { Deadline, Time } from "../../components/time";
import type { Form, OfferedRequest, OwnOutcome, OwnRun } from "../../contract";
import { type JsonObject, parseJson, type Values } from "../../fields/documents";
import { useEditor } from "../../fields/editor";
import { FileRoutes, filesAt } from "../../fields/files";
import { Details, useFormFields } from "../../fields/forms";
import { rethrowForContent } from "../../fields/refusals";
import { labelOf, parseSchema } from "../../fields/schema";
import { Shown, ShownParts } from "../../fields/shown";
import { link, useQuery } from "../../routes";
import { Results } from "../forms/answer";
import { formLink, isOpen, titleOf } from "../forms/parts";
import { failureTitle, RequestStatus, variableFor, titleFor } from "./parts";

interface Props {
  run: OwnRun;
  /** Loads the run again. */
  changed: () => void;
}

export function RequestPage({ id }: { id: string }) {
  const { answer: run, trouble, again } = useCalled("konik.v1.Runs/GetOwnRun", { id });
  const [{ repeated }] = useQuery({ repeated: false });
  const back = <a href={link("requests")}>My requests</a>;
  if (trouble instanceof Refusal && trouble.code === "not_found")
    return (
      <main>
        <Empty icon="search" title="You have no such request.">
          If it was yours, it has been erased or deleted. {back}
        </Empty>
      </main>
    );
  if (!run) return <main>{trouble ? <Trouble of={trouble} /> : <p class="faint">Loading…</p>}</main>;

  const { wfSpecName = "", forms = [], requests = [], outcome = {}, endTime } = run;
  const inputs = parseJson(run.inputs ?? "{}") as JsonObject;
  return (
    <main class="forms requests">
      <FileRoutes.Provider value={{ fetch: filesAt("runs", id), upload: filesAt("workflows", wfSpecName, id) }}>
        <Header title={titleFor(wfSpecName)} badge={<RequestStatus of={run} />} path={back}>
          {!endTime &&
            requests.map((offer) => (
              <Opener key={offer.name} name={titleFor(offer.name)}>
                <RequestDialog run={run} offer={offer} changed={again} />
              </Opener>
            ))}
        </Header>
        <Facts>
          {run.stage && !endTime && <Fact name="Stage">{run.stage}</Fact>}
          <Fact name="Sent">
            <Time of={run.startTime} />
          </Fact>
          {endTime && (
            <Fact name="Finished">
              <Time of={endTime} />
            </Fact>
          )}
          <Fact name="Reference">{id}</Fact>
        </Facts>
        <Trouble of={trouble} />
        {repeated && (
          <p class="notice still" role="status">
            You had already sent this request. Anything that you have changed since then was not sent.
          </p>
        )}
        {requests.map(({ name, reply }) => reply && <Reply key={name} name={name} of={reply} />)}
        {endTime && (
          <Panel title="Outcome">
            <Outcome of={outcome} schema={run.resultSchema} />
          </Panel>
        )}
        {forms.map((form) => (
          <OwnForm key={keyOf(form)} run={run} form={form} changed={again} />
        ))}
        {Object.keys(inputs).length > 0 && (
          <Panel title="What you sent">
            <ShownParts of={parseSchema(run.inputsSchema).parts()} value={inputs} />
          </Panel>
        )}
      </FileRoutes.Provider>
    </main>
  );
}

/** `schema` is that of a result. A failure's content has none. */
function Outcome({ of: outcome, schema }: { of: OwnOutcome; schema?: string }) {
  const { status, json = "null", failureMessage } = outcome;
  const value = parseJson(json);
  if (status === "RUNNING") return <>It is being handled.</>;
  if (status === "ERROR") return <>It has failed. Ask the team that runs this process, and give them the reference.</>;
  if (status === "COMPLETED") return value === null ? <>Done.</> : <Shown field={parseSchema(schema)} value={value} />;
  return (
    <>
      <b>{labelOf(failureTitle(outcome))}.</b> {failureMessage !== value && <Linked text={failureMessage ?? ""} />}{" "}
      {value !== null && <Shown field={parseSchema()} value={value} />}
    </>
  );
}

function Reply({ name, of: reply }: { name?: string; of: OwnOutcome }) {
  return (
    <div class={`notice ${reply.status === "COMPLETED" ? "good" : "still"}`} role="status">
      {titleFor(name)}: <Outcome of={reply} />
    </div>
  );
}

function RequestDialog({ run: { wfSpecName, id }, offer, changed }: Props & { offer: OfferedRequest }) {
  const variables = useMemo(() => {
    const field = parseSchema(offer.schema);
    const content = { name: "content", label: field.schema.title ?? "Details", field, isRequired: !field.isNullable };
    return offer.schema ? [variableFor(content, offer.type)] : [];
  }, [offer.schema]);
  const editor = useEditor(`request/${id!.id}/${offer.name}`, variables, {});
  const send = ({ content }: Values) =>
    call("konik.v1.Runs/SendOwnRequest", { wfSpecName, id, name: offer.name, content }).catch((error: unknown) => {
      if (error instanceof Refusal && error.code === "failed_precondition") throw Error("The request has finished.");
      rethrowForContent(error);
    });
  return (
    <Dialog
      question="This is sent at once. The page then shows the reply."
      act={() => editor.submit(send)}
      done={changed}
    >
      {editor.fields}
    </Dialog>
  );
}

function keyOf({ userTaskRun }: Form): string {
  return formLink(userTaskRun?.id, userTaskRun?.scheduledTime);
}

function OwnForm({ form, ...props }: Props & { form: Form }) {
  const task = form.userTaskRun!;
  return (
    <>
      <Details form={form} title={isOpen(task) ? "Details" : `Details: ${titleOf(task)}`} />
      {isOpen(task) ? (
        <Question form={form} {...props} />
      ) : (
        <Panel title={`Your answer: ${titleOf(task)}`}>
          <Results form={form} isPart />
        </Panel>
      )}
    </>
  );
}

function Question({ run, form, changed }: Props & { form: Form }) {
  const task = form.userTaskRun!;
  const { editor, fields, masks, buttons } = useFormFields(form, keyOf(form));
  const command = useCommand();
  const send = async (results: Values) => {
    const seen = { wfSpecName: run.wfSpecName, id: task.id, scheduledTime: task.scheduledTime };
    await call("konik.v1.Runs/AnswerOwnForm", { ...seen, results: { ...masks, ...results } });
    editor.reset();
    changed();
  };
  const button = (work: () => Promise<void>) => ({
    type: "button",
    onClick: (event: { currentTarget: HTMLButtonElement }) =>
      event.currentTarget.form!.reportValidity() && command.run(work),
  });
  return (
    <form class="panel" aria-label={titleOf(task)} onSubmit={(event) => event.preventDefault()}>
      <h2>{titleOf(task)}</h2>
      {task.dueTime && (
        <p class="faint">
          Due <Deadline of={task.dueTime} />
        </p>
      )}
      {fields}
      <Trouble of={command.trouble} />
      <footer>{buttons("Answer", send, button)}</footer>
    </form>
  );
}
