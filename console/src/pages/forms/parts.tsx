/** What the inbox and a form's page have in common. The API calls a form a user task. */

import { useState } from "preact/hooks";
import { idOf, idText } from "../../api/ids";
import { useLoginName } from "../../api/permissions";
import { relativeText, timeText, useNow } from "../../components/time";
import type { GetFormRequest, UserTaskRun, UserTaskRunId } from "../../contract";
import { filesAt } from "../../fields/files";
import { link } from "../../routes";

const SOON_MS = 24 * 3_600_000;

/** With the time, the address ends with the SDK's `OpenForm.id`, and never leads to a later form. */
export function formLink(id: UserTaskRunId = {}, scheduledTime?: string): string {
  const parts = [idText(id.wfRunId), id.userTaskGuid, ...(scheduledTime ? [Date.parse(scheduledTime)] : [])];
  return link("forms", parts.join("~"));
}

export function fileRoutesOf({ id, scheduledTime, userTaskDefId }: UserTaskRun) {
  const text = [idText(id?.wfRunId), id?.userTaskGuid, Date.parse(scheduledTime!)].join("~");
  const route = filesAt("forms", userTaskDefId?.name ?? "", text);
  return { fetch: route, upload: route };
}

export function parseFormId(id: string): GetFormRequest | undefined {
  const [, run, userTaskGuid, ms] = /^([^~]+)~([^~]+)(?:~(\d{1,14}))?$/.exec(id) ?? [];
  if (!run) return undefined;
  return { userTaskRunId: { wfRunId: idOf(run), userTaskGuid }, scheduledTime: ms && new Date(Number(ms)).toJSON() };
}

export function isOpen({ status }: UserTaskRun): boolean {
  return status !== "DONE" && status !== "CANCELLED";
}

/** The cluster cancels a form at its deadline. */
export function hasExpired({ events, dueTime, givenDueTime, escalations = [] }: UserTaskRun): boolean {
  const end = events?.find((each) => each.cancelled);
  const isDeadline = !givenDueTime && !escalations.some((each) => each.isDone && each.time === dueTime);
  return !!end && !!dueTime && isDeadline && Date.parse(end.time!) >= Date.parse(dueTime);
}

export function titleOf(task: UserTaskRun): string {
  return task.title || (task.userTaskDefId?.name ?? "");
}

export function turnoutText({ answeredSeats = 0, seats = 0 }: UserTaskRun): string {
  return `${answeredSeats.toLocaleString()} of ${seats.toLocaleString()} answered`;
}

export function isSameUser(name: string | undefined, other: string | undefined): boolean {
  return !!name && name.toLowerCase() === other?.toLowerCase();
}

export function assigneeOf({ userId, userGroup, guest }: Pick<UserTaskRun, "userId" | "userGroup" | "guest">): string {
  if (guest) return `the guest ${guest}`;
  return userId || (userGroup ? `anybody in ${userGroup}` : "anybody");
}

/** The name that was given, and the authenticated caller if that is somebody else. */
export function actorText(name?: string, caller?: string): string {
  if (!caller || caller === "anonymous") return name || "somebody";
  if (caller === "guest" && name !== caller) return name ? `the guest ${name}` : "the guest";
  return name && name !== caller ? `${name}, through ${caller}` : caller;
}

export function Due({ of }: { of?: string }) {
  const now = useNow();
  if (!of) return <span class="faint">–</span>;
  const left = Date.parse(of) - now;
  return (
    <time class={left < 0 ? "status bad" : left < SOON_MS ? "status still" : ""} dateTime={of} title={timeText(of)}>
      {relativeText(of, now)}
    </time>
  );
}

/** The name under which the user acts. Only a caller who has not authenticated gets a `field` in which to type it. */
export function useUser() {
  const login = useLoginName();
  const [typed, type] = useState(localStorage.getItem("user") ?? "");
  const change = (name: string) => (localStorage.setItem("user", name), type(name));
  const field = !login && (
    <label>
      I am
      <input value={typed} placeholder="your user name" onInput={(event) => change(event.currentTarget.value)} />
    </label>
  );
  return { user: login ?? typed.trim(), field };
}

export function requireUser(user: string): string {
  if (!user) throw Error('Enter your name under "I am" first.');
  return user;
}
