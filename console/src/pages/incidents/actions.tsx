/** Bulk actions on the runs of an incident, and the progress of their jobs. */

import { useEffect, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Action } from "../../components/dialog";
import { Panel, Trouble } from "../../components/layout";
import type { BulkJob, Incident, ResolveIncidentRequest } from "../../contract";
import { link } from "../../routes";

type Verb = NonNullable<ResolveIncidentRequest["action"]>;

const JOBS_SHOWN = 5;
const PROGRESS_MS = 400;

/** The name of each action and its past participle. The same action means something else for retrying runs. */
const WORDS: Record<NonNullable<Incident["state"]>, Partial<Record<Verb, [string, string]>>> = {
  FAILED: { RESCUE: ["Rescue", "rescued"], SKIP: ["Skip the step", "continued"], ABORT: ["Dismiss", "dismissed"] },
  RETRYING: { RESCUE: ["Retry now", "retried"], ABORT: ["Abort", "aborted"] },
  STUCK: { ABORT: ["Abort", "aborted"] },
};

export function runsText(count: number | string = 0): string {
  return `${Number(count).toLocaleString()} ${Number(count) === 1 ? "run" : "runs"}`;
}

/** The jobs that the page shows: the running ones, and those that it has seen or started, latest first. */
export function useJobs() {
  const [seen, see] = useState<string[]>([]);
  const add = (ids: string[]) =>
    see((before) => (ids.every((id) => before.includes(id)) ? before : [...new Set([...ids, ...before])]));
  const found = useCurrent(async () => {
    // Searching needs the permission to read all workflows. Without it, the page shows only its own jobs.
    const search = call("littlehorse.LittleHorse/SearchBulkJob", { status: "BULK_JOB_RUNNING", limit: JOBS_SHOWN });
    const running = ((await search.catch(() => undefined))?.results ?? []).map((id) => id.id!);
    add(running);
    const ids = [...new Set([...seen.slice(0, JOBS_SHOWN), ...running])];
    const jobs = await Promise.all(ids.map((id) => call("littlehorse.LittleHorse/GetBulkJob", { id: { id } })));
    return jobs.filter((job) => job.incidentResolution);
  }, [seen]);
  const isBusy = found.answer?.some(isRunning);
  useEffect(() => {
    if (!isBusy) return;
    const timer = setInterval(found.again, PROGRESS_MS);
    return () => clearInterval(timer);
  }, [isBusy]);
  return { ...found, started: (job: BulkJob) => add([job.id!.id!]) };
}

function isRunning(job: BulkJob): boolean {
  return (job.status ?? "BULK_JOB_RUNNING") === "BULK_JOB_RUNNING";
}

export function Jobs({ answer = [], trouble }: { answer?: BulkJob[]; trouble?: Error }) {
  if (answer.length === 0) return null;
  return (
    <Panel title="Bulk jobs" note="They run in the cluster, and continue if you leave this page.">
      <Trouble of={trouble} />
      <ul class="jobs">
        {answer.map((job) => (
          <Job key={job.id?.id} of={job} />
        ))}
      </ul>
    </Panel>
  );
}

function Job({ of }: { of: BulkJob }) {
  const { request, state = "FAILED", refusals = [], ...counts } = of.incidentResolution!;
  const total = Number(counts.total ?? 0);
  const succeeded = Number(counts.succeeded ?? 0);
  const refused = Number(counts.refused ?? 0);
  const left = isRunning(of) ? 0 : total - succeeded - refused;
  const [name, done] = WORDS[state][request!.action!]!;
  const title = `${name} in ${request!.wfSpecName}`;
  return (
    <li>
      <p>
        <b>{title}</b>
        <span role="status">
          {isRunning(of) ? "" : "Finished: "}
          {succeeded.toLocaleString()} of {runsText(total)} {done}
          {refused > 0 && <span class="trouble">, {refused.toLocaleString()} refused</span>}
          {left > 0 && `, ${left.toLocaleString()} no longer in the incident`}
        </span>
      </p>
      <progress aria-label={title} max={total} value={succeeded + refused + left} />
      {refusals.map(({ wfRunId, reason }) => (
        <span class="detail">
          <a class="id" href={link("runs", idText(wfRunId))}>
            {idText(wfRunId)}
          </a>{" "}
          {reason}
        </span>
      ))}
    </li>
  );
}

/** With `isComplete`, it also offers the rarely used action that skips the step. */
export function Actions(props: { of: Incident; started: (job: BulkJob) => void; isComplete?: boolean }) {
  const { id, wfSpecName, step, state, wfRuns, rescuable } = props.of;
  const [reason, give] = useState("");
  const resolve = (action: Verb) => async () =>
    props.started(await call("konik.v1.Runs/ResolveIncident", { id, wfSpecName, action, reason }));
  const runs = `${runsText(wfRuns)} of ${wfSpecName}`;
  if (state === "RETRYING" || state === "STUCK") {
    return (
      <>
        {state === "RETRYING" && (
          <Action
            name="Retry now"
            question={`${runs} will make the next attempt at ${step?.label} without waiting for the backoff.`}
            act={resolve("RESCUE")}
            isPrimary={props.isComplete}
          />
        )}
        <Action name="Abort" question={`${runs} will compensate and end.`} act={resolve("ABORT")} isDangerous>
          <label>
            Reason
            <input value={reason} onInput={(event) => give(event.currentTarget.value)} />
          </label>
        </Action>
      </>
    );
  }
  const canRescue = Number(rescuable ?? 0) > 0;
  const obstacle = props.of.isBusinessError
    ? "A business error is an outcome of the workflow, and is not retried."
    : "The workflow's own code has raised the error, or has reacted to it. These runs have no step to retry.";
  return (
    <>
      <Action
        name="Rescue"
        obstacle={canRescue ? undefined : obstacle}
        question={`${runs} will retry ${step?.label} and continue.`}
        act={resolve("RESCUE")}
        isPrimary={props.isComplete}
      />
      {canRescue && props.isComplete && (
        <Action
          name="Skip the step"
          question={`${runs} will continue as if ${step?.label} had returned nothing.`}
          act={resolve("SKIP")}
        />
      )}
      <Action
        name="Dismiss"
        question={`${runs} will leave this incident. Each keeps its status and its history.`}
        act={resolve("ABORT")}
        isDangerous
      />
    </>
  );
}
