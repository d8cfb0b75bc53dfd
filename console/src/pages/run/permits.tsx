/** The limit that a step waits for, and its place among the waiters. */

import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { Deadline } from "../../components/time";
import type { ClaimList, NodeRun, Permit, TaskRun } from "../../contract";
import { link } from "../../routes";
import { threadNumberOf } from "./history";

/** The cluster counts no further waiters. */
const AHEAD_MAX = 10_000;

export function awaitsPermit(step: NodeRun, task?: TaskRun): boolean {
  return !!(step.acquire || step.continuation?.awaitsPermits || task?.attempts?.at(-1)?.awaitsPermit);
}

async function awaited(step: NodeRun, task?: TaskRun): Promise<Permit | undefined> {
  const isOwn = (permit: Permit) =>
    task
      ? permit.task?.taskGuid === task.id?.taskGuid
      : !!permit.thread && (permit.thread.threadRunNumber ?? 0) === threadNumberOf(step);
  let page: ClaimList = {};
  do {
    page = await call("konik.v1.Limits/ListClaims", {
      wfRunId: step.id?.wfRunId,
      bookmark: page.bookmark,
      limit: 1000,
    });
    const permits = page.results?.flatMap((each) => each.permits ?? []);
    const found = permits?.find((each) => each.id && !each.isGranted && isOwn(each));
    if (found) return found;
  } while (page.bookmark);
  return undefined;
}

async function placeOf(step: NodeRun, task?: TaskRun) {
  const permit = await awaited(step, task);
  if (!permit || permit.masked) return { permit };
  return { permit, details: await call("konik.v1.Limits/GetLimitKey", { id: permit.limit, permit: permit.id }) };
}

export function PermitWait({ step, task, end }: { step: NodeRun; task?: TaskRun; end?: string }) {
  const { permit, details } = useCurrent(() => placeOf(step, task), [step, task]).answer ?? {};
  const [{ name, key } = {}, ahead] = [permit?.limit, details?.ahead];
  const address = link("limits", name ?? "", ...(key && details ? [key] : []));
  return (
    <p>
      <b>
        {task ? `The task ${task.taskDefId?.name} waits` : "Waits"} for {name ? "the limit " : "a limit"}
        {name && <a href={address}>{name}</a>}
      </b>
      {key && ` with the key ${key}`}
      {ahead === 0 ? ", and is next" : ahead && `, behind ${ahead.toLocaleString()}`}
      {ahead === AHEAD_MAX && " or more"}.
      {end && (
        <>
          {" "}
          The step times out at <Deadline of={end} />.
        </>
      )}
    </p>
  );
}
