/** The page for external events and workflow events, newest first. */

import { call, NEWEST } from "../api/calls";
import { useCalled, useEach, useEveryPage, useFollowed, useLoaded } from "../api/hooks";
import { idOf } from "../api/ids";
import { isPublishedMasked, isReceivedMasked } from "../api/masking";
import { useDenial } from "../api/permissions";
import { type Asked, Dialog, Fields, Opener } from "../components/dialog";
import { Empty, Header, Trouble } from "../components/layout";
import { Pager, usePages } from "../components/pager";
import { RunLinkById } from "../components/run_link";
import { Status } from "../components/status";
import { Time } from "../components/time";
import { Value } from "../components/values";
import type { VariableValue, WfRunId } from "../contract";
import { useContent } from "../fields/events";
import { useChoice } from "../routes";

const AT_ONCE = 25;

interface Shown {
  at?: string;
  run?: WfRunId;
  key?: string;
  state: string;
  content?: VariableValue;
}

export function Events() {
  const outside = useEveryPage("littlehorse.LittleHorse/SearchExternalEventDef", {});
  const told = useEveryPage("littlehorse.LittleHorse/SearchWorkflowEventDef", {});
  const received = (outside.answer?.results ?? []).map((id) => id.name!);
  const published = (told.answer?.results ?? []).map((id) => id.name!);
  const options = [...received.map((name) => `to/${name}`), ...published.map((name) => `from/${name}`)];
  const isLoaded = (outside.answer ?? outside.trouble) && (told.answer ?? told.trouble);
  const [kind, choose] = useChoice("kind", isLoaded ? options[0] : undefined);
  const [, way, name = ""] = (options.includes(kind) && /^(\w+)\/(.*)/s.exec(kind)) || [];
  return (
    <main>
      <Header title="Events" description="The events that were sent to runs or published by them, the latest first.">
        {options.length > 0 && (
          <>
            <label>
              Kind
              <select value={kind} onChange={(event) => choose(event.currentTarget.value)}>
                <Group label="Sent to runs" way="to" names={received} />
                <Group label="Published by runs" way="from" names={published} />
              </select>
            </label>
            {way === "to" && <Send key={name} name={name} />}
          </>
        )}
      </Header>
      <Trouble of={outside.trouble ?? told.trouble} />
      {outside.answer && told.answer && !way && (
        <Empty
          icon="event"
          title={kind ? "There is no such kind of event." : "No workflow waits for events or publishes any."}
        />
      )}
      {way === "to" && <Received key={name} name={name} />}
      {way === "from" && <Published key={name} name={name} />}
    </main>
  );
}

function Group({ label, way, names }: { label: string; way: string; names: string[] }) {
  if (names.length === 0) return null;
  return (
    <optgroup label={label}>
      {names.map((name) => (
        <option value={`${way}/${name}`}>{name}</option>
      ))}
    </optgroup>
  );
}

/** Events wait under their key until a run asks for them. */
function Received({ name }: { name: string }) {
  const kind = { externalEventDefId: { name }, limit: AT_ONCE };
  const givenPages = usePages("given");
  const freePages = usePages("waiting");
  const given = useFollowed(
    "littlehorse.LittleHorse/SearchExternalEvent",
    { ...kind, bookmark: givenPages.bookmark },
    NEWEST,
  );
  const free = useFollowed(
    "littlehorse.LittleHorse/SearchCorrelatedEvent",
    { ...kind, hasExternalEvents: false, bookmark: freePages.bookmark },
    NEWEST,
  );
  const waiting = useEach(free.answer, (id) => call("littlehorse.LittleHorse/GetCorrelatedEvent", id));
  const events = useEach(given.answer, (id) => call("littlehorse.LittleHorse/GetExternalEvent", id));
  const shown = [
    ...(waiting.answer ?? []).map(({ id, createdAt, content }): Shown => ({
      at: createdAt,
      key: id?.key,
      state: "WAITING",
      content,
    })),
    ...(events.answer ?? []).map(({ id, createdAt, content, claimed }): Shown => ({
      at: createdAt,
      run: id?.wfRunId,
      state: claimed ? "CONSUMED" : "WAITING",
      content,
    })),
  ];
  const masking = useLoaded(() => isReceivedMasked(name), []);
  return (
    <>
      <List
        of={given.answer && free.answer && shown}
        isMasked={masking.answer}
        trouble={masking.trouble ?? given.trouble ?? free.trouble ?? waiting.trouble ?? events.trouble}
      />
      <Pager of={freePages} next={free.answer?.bookmark} label="Events that wait under a key" isByTime />
      <Pager of={givenPages} next={given.answer?.bookmark} label="Events of runs" isByTime />
    </>
  );
}

function Published({ name }: { name: string }) {
  const pages = usePages();
  const found = useFollowed(
    "littlehorse.LittleHorse/SearchWorkflowEvent",
    { workflowEventDefId: { name }, limit: AT_ONCE, bookmark: pages.bookmark },
    NEWEST,
  );
  const events = useEach(found.answer, (id) => call("littlehorse.LittleHorse/GetWorkflowEvent", id));
  const shown = (events.answer ?? []).map(({ id, createdAt, content }): Shown => ({
    at: createdAt,
    run: id?.wfRunId,
    state: "PUBLISHED",
    content,
  }));
  const masking = useLoaded(() => isPublishedMasked(name), []);
  return (
    <>
      <List
        of={found.answer && shown}
        isMasked={masking.answer}
        trouble={masking.trouble ?? found.trouble ?? events.trouble}
      />
      <Pager of={pages} next={found.answer?.bookmark} label="Events" isByTime />
    </>
  );
}

/** No content is shown until `isMasked` is known. */
function List({ of, isMasked, trouble }: { of?: Shown[]; isMasked?: boolean; trouble?: Error }) {
  if (!of?.length)
    return trouble || !of ? <Trouble of={trouble} /> : <Empty icon="event" title="There are no events of this kind." />;
  return (
    <>
      <Trouble of={trouble} />
      <table>
        <thead>
          <tr>
            <th>Time</th>
            <th>Run or key</th>
            <th>State</th>
            <th>Content</th>
          </tr>
        </thead>
        <tbody>
          {of.map((event) => (
            <tr>
              <td>
                <Time of={event.at} />
              </td>
              <td>{event.run ? <RunLinkById id={event.run} /> : event.key}</td>
              <td>
                <Status of={event.state} />
              </td>
              <td>{isMasked !== undefined && <Value of={event.content} masked={isMasked} />}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function Send({ name }: { name: string }) {
  const { answer } = useCalled("littlehorse.LittleHorse/GetExternalEventDef", { name });
  const denial = useDenial("ACL_EXTERNAL_EVENT", "RUN", name);
  if (!answer) return null;
  return (
    <Opener name="Send" isPrimary obstacle={denial}>
      <Sending name={name} hasKey={answer.correlatedEventConfig !== undefined} />
    </Opener>
  );
}

/** Sends an event to the runs that wait for a key, or to one run. */
function Sending({ name, hasKey }: { name: string; hasKey: boolean }) {
  const { fields, isLoading, trouble, submit } = useContent(name);
  const asked: Asked[] = [{ name: "to", label: hasKey ? "Key" : "Run", type: "STR", isRequired: true }];
  const send = async (to: string, needsReceiver: boolean) => {
    const event = { externalEventDefId: { name }, needsReceiver };
    if (hasKey)
      return submit((content) => call("littlehorse.LittleHorse/PutCorrelatedEvent", { ...event, content, key: to }));
    const wfRunId = idOf(to);
    const run = await call("littlehorse.LittleHorse/GetWfRun", wfRunId).catch(() => undefined); // It may start later.
    return submit(
      (content) => call("littlehorse.LittleHorse/PutExternalEvent", { ...event, content, wfRunId }),
      run?.wfSpecId,
    );
  };
  const question = hasKey
    ? "The event goes to each run that waits for this key, or to the next one that does."
    : "The event goes to this run.";
  return (
    <Dialog
      question={question}
      initial={{ to: "", needsReceiver: false }}
      isIncomplete={({ to }) => isLoading || !to}
      act={(_, { values }) => send(values.to, values.needsReceiver)}
    >
      {({ values, set }) => (
        <>
          <Fields of={asked} values={values} set={set} />
          <Trouble of={trouble} />
          {fields}
          <label class="check">
            <input
              type="checkbox"
              checked={values.needsReceiver}
              onChange={(event) => set({ needsReceiver: event.currentTarget.checked })}
            />
            Send it only if a run can take it now
          </label>
        </>
      )}
    </Dialog>
  );
}
