/** Shows and cancels bulk jobs: actions on incidents and queues, migrations and deletions. */

import { useEffect, useState } from "preact/hooks";
import { call, everyPage, NEWEST } from "../api/calls";
import { useCurrent } from "../api/hooks";
import { idText } from "../api/ids";
import { Action } from "../components/dialog";
import { Panel, Trouble } from "../components/layout";
import { counted, runsText } from "../components/run_link";
import type { BulkJob, Incident_State, ResolveIncidentRequest } from "../contract";
import { link } from "../routes";
import { selectionText } from "./queues/summaries";
import { Report, runsIn } from "./repairs/report";
import { versionOf } from "./workflows/versions";

export type Verb = NonNullable<ResolveIncidentRequest["action"]>;

const ENDED_SHOWN = 5;
const STOPPED_SHOWN_MS = 24 * 3_600_000;
const PROGRESS_MS = 400;

/** The name of each action and its past participle. The same action means something else for failed runs. */
const WORDS: Record<Incident_State, Partial<Record<Verb, [string, string]>>> = {
  FAILED: { RESCUE: ["Rescue", "rescued"], SKIP: ["Skip the step", "continued"], ABORT: ["Dismiss", "dismissed"] },
  RETRYING: { RESCUE: ["Rescue", "rescued"], ABORT: ["Abort", "aborted"] },
  STUCK: { RESCUE: ["Rescue", "rescued"], ABORT: ["Abort", "aborted"] },
  HELD: {
    RESCUE: ["Rescue", "rescued"],
    SKIP: ["Skip the step", "continued"],
    FAIL: ["Fail", "failed"],
    ABORT: ["Abort", "aborted"],
  },
};

function wordsOf({ action, repair, queues, toQueue }: ResolveIncidentRequest, state: Incident_State): [string, string] {
  if (action === "MOVE") return ["Move", `moved to ${toQueue ?? "default"}`];
  if (queues) return ["Abort", "aborted"];
  if (!repair) return WORDS[state][action!]!;
  const { migrate, assign } = repair;
  if (migrate) return [`Migrate to ${versionOf(migrate.wfSpecId)}`, "moved"];
  return assign ? [`Set ${Object.keys(assign.variables ?? {}).join(", ")}`, "changed"] : ["Rewind", "rewound"];
}

export function workflowOf({
  bulkMigration,
  incidentResolution,
  bulkDeleteWfRun,
  bulkRetention,
}: BulkJob): string | undefined {
  return (
    bulkMigration?.migrate?.wfSpecId?.name ??
    (incidentResolution?.request ?? bulkDeleteWfRun ?? bulkRetention)?.wfSpecName
  );
}

/** Searching needs the permission to read all workflows. Without it, the page shows only its own jobs. */
async function search(status: BulkJob["status"], limit?: number): Promise<string[]> {
  const page = limit
    ? call("littlehorse.LittleHorse/SearchBulkJob", { status, limit }, NEWEST)
    : everyPage("littlehorse.LittleHorse/SearchBulkJob", { status });
  return ((await page.catch(() => undefined))?.results ?? []).map((id) => id.id!);
}

/** The jobs for which `isShown` holds: those that it has seen or started, the running ones, and recent stopped ones. */
export function useJobs(isShown: (job: BulkJob) => unknown = () => true) {
  const [seen, see] = useState<string[]>([]);
  const add = (ids: string[]) =>
    see((before) => (ids.every((id) => before.includes(id)) ? before : [...new Set([...ids, ...before])]));
  const found = useCurrent(async () => {
    const [running, stopped] = await Promise.all([search("BULK_JOB_RUNNING"), search("BULK_JOB_FAILED", ENDED_SHOWN)]);
    add(running);
    const ids = [...new Set([...seen.slice(0, ENDED_SHOWN), ...running, ...stopped])];
    const jobs = await Promise.all(ids.map((id) => call("littlehorse.LittleHorse/GetBulkJob", { id: { id } })));
    const isRecent = (job: BulkJob) => Date.now() - Date.parse(job.createdAt!) < STOPPED_SHOWN_MS;
    return jobs.filter((job) => isShown(job) && (isRunning(job) || seen.includes(job.id!.id!) || isRecent(job)));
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

function endOf(job: BulkJob): string {
  return job.isCancelled ? "Cancelled" : job.status === "BULK_JOB_FAILED" ? "Failed" : "Finished";
}

export function Jobs({ answer = [], trouble, again }: { answer?: BulkJob[]; trouble?: Error; again: () => void }) {
  if (answer.length === 0) return null;
  return (
    <Panel title="Bulk jobs" note="They continue if you leave this page. Of finished jobs, only the latest are listed.">
      <Trouble of={trouble} />
      <ul class="jobs">
        {answer.map((job) => (
          <li key={job.id?.id}>
            {job.bulkMigration && <Migration of={job} />}
            {job.incidentResolution && <Resolution of={job} />}
            {job.bulkDeleteWfRun && <Uncounted of={job} title="Deletion of runs" />}
            {job.bulkRetention && <Uncounted of={job} title="New retention for the runs" />}
            {job.caller && (
              <span class="detail">
                Ordered by {job.caller}
                {job.callerReason && `: ${job.callerReason}`}
              </span>
            )}
            {job.reason && <span class="detail">Reason: {job.reason}</span>}
            {isRunning(job) && (
              <Action
                name="Cancel the job"
                question="The job handles no further runs. The changes that it has made stay."
                act={() => call("konik.v1.Runs/CancelBulkJob", job.id!)}
                done={again}
                isDangerous
              />
            )}
          </li>
        ))}
      </ul>
    </Panel>
  );
}

function Uncounted({ of, title }: { of: BulkJob; title: string }) {
  return (
    <p>
      <b>
        {title} of {workflowOf(of)}
      </b>
      <span role="status">{isRunning(of) ? "Running" : endOf(of)}</span>
    </p>
  );
}

/** The number of runs is not known in advance. The runs that a switch's job leaves switch later by themselves. */
function Migration({ of }: { of: BulkJob }) {
  const { migrate, report: { lines = [] } = {} } = of.bulkMigration!;
  const title = `${migrate?.fromNowOn ? "Switch" : "Migration"} of ${workflowOf(of)} to ${versionOf(migrate?.wfSpecId)}`;
  const moved = runsIn(lines.filter((line) => line.verdict?.moves));
  return (
    <>
      <p>
        <b>{title}</b>
        <span role="status">
          {isRunning(of) ? "So far " : `${endOf(of)}: `}
          {migrate?.fromNowOn
            ? `${runsText(moved)} took the new code before the next round`
            : `${moved.toLocaleString()} of ${runsText(runsIn(lines))} moved`}
        </span>
      </p>
      {isRunning(of) && <progress aria-label={title} />}
      {!migrate?.fromNowOn && <Report lines={lines} workflow={migrate?.wfSpecId?.name} isPast />}
    </>
  );
}

function Resolution({ of }: { of: BulkJob }) {
  const { request, state = "FAILED", refusals = [], ...counts } = of.incidentResolution!;
  const total = Number(counts.total ?? 0);
  const succeeded = Number(counts.succeeded ?? 0);
  const refused = Number(counts.refused ?? 0);
  const left = of.status === "BULK_JOB_COMPLETED" ? total - succeeded - refused : 0;
  const [name, done] = wordsOf(request!, state);
  const { queues, wfSpecName, action } = request!;
  const title = `${name} in ${queues ? selectionText(queues) : wfSpecName}`;
  const noun = action === "MOVE" ? "call" : queues ? "job" : "run";
  return (
    <>
      <p>
        <b>{title}</b>
        <span role="status">
          {isRunning(of) ? "" : `${endOf(of)}: `}
          {succeeded.toLocaleString()} of {counted(total, noun)} {done}
          {refused > 0 && <span class="trouble">, {refused.toLocaleString()} refused</span>}
          {left > 0 && `, ${left.toLocaleString()} no longer ${queues ? "waiting" : "in the incident"}`}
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
    </>
  );
}
