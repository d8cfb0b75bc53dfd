/** Shows and cancels bulk jobs: actions on selected runs, incidents and queues, migrations and deletions. */

import { useEffect, useState } from "preact/hooks";
import { call, everyPage, NEWEST } from "../api/calls";
import { useCurrent } from "../api/hooks";
import { idText } from "../api/ids";
import { useDenial } from "../api/permissions";
import { Action } from "../components/dialog";
import { Panel, Trouble } from "../components/layout";
import { counted, runsText } from "../components/run_link";
import { Time } from "../components/time";
import type {
  BulkControl,
  BulkJob,
  Incident_State,
  IncidentResolution_Refusal,
  ResolveIncidentRequest,
} from "../contract";
import { link } from "../routes";
import { selectionText } from "./queues/summaries";
import { Report, runsIn } from "./repairs/report";
import { versionOf } from "./workflows/versions";

export type Verb = NonNullable<ResolveIncidentRequest["action"]>;

export type Control = Exclude<NonNullable<BulkControl["action"]>, "UNSPECIFIED">;

const ENDED_SHOWN = 5;
const STOPPED_SHOWN_MS = 24 * 3_600_000;
const PROGRESS_MS = 400;

/** A job knows only that it has repeated the step. Whether that has helped shows later. */
const RESCUE: [string, string] = ["Rescue", "retried"];

export const CONTROL_WORDS: Record<Control, [string, string]> = {
  PAUSE: ["Pause", "paused"],
  RESUME: ["Resume", "resumed"],
  RESCUE,
  ABORT: ["Abort", "aborted"],
  TERMINATE: ["Terminate", "terminated"],
  DELETE: ["Delete", "deleted"],
};

/** The name of each action and its past participle. The same action means something else for failed runs. */
const WORDS: Record<Incident_State, Partial<Record<Verb, [string, string]>>> = {
  FAILED: { RESCUE, SKIP: ["Skip the step", "continued"], ABORT: ["Dismiss", "dismissed"] },
  RETRYING: { RESCUE, ABORT: ["Abort", "aborted"] },
  STUCK: { RESCUE: ["Rescue", "rescued"], ABORT: ["Abort", "aborted"] },
  HELD: {
    RESCUE,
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

export function workflowOf(job: BulkJob): string | undefined {
  const operation = job.incidentResolution?.request ?? job.bulkControl ?? job.bulkDeleteWfRun ?? job.bulkRetention;
  return job.bulkMigration?.migrate?.wfSpecId?.name ?? operation?.wfSpecName;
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
  const [latest, start] = useState<string[]>([]);
  const add = (ids: string[]) =>
    see((before) => (ids.every((id) => before.includes(id)) ? before : [...new Set([...ids, ...before])]));
  const found = useCurrent(async () => {
    const [running, stopped] = await Promise.all([search("BULK_JOB_RUNNING"), search("BULK_JOB_FAILED", ENDED_SHOWN)]);
    add(running);
    const ids = [...new Set([...latest, ...seen.slice(0, ENDED_SHOWN), ...running, ...stopped])];
    const jobs = await Promise.all(ids.map((id) => call("littlehorse.LittleHorse/GetBulkJob", { id: { id } })));
    const isRecent = (job: BulkJob) => Date.now() - Date.parse(job.createdAt!) < STOPPED_SHOWN_MS;
    return jobs.filter((job) => isShown(job) && (isRunning(job) || seen.includes(job.id!.id!) || isRecent(job)));
  }, [seen, latest]);
  const isBusy = found.answer?.some(isRunning);
  useEffect(() => {
    if (!isBusy) return;
    const timer = setInterval(found.again, PROGRESS_MS);
    return () => clearInterval(timer);
  }, [isBusy]);
  const started = (...jobs: BulkJob[]) => {
    const ids = jobs.map((job) => job.id!.id!);
    start(ids);
    add(ids);
  };
  return { ...found, started };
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
    <Panel title="Bulk jobs" note="They continue if you leave this page.">
      <Trouble of={trouble} />
      <JobItems of={answer} again={again} />
      <a href={link("bulk-jobs")}>All jobs</a>
    </Panel>
  );
}

export function JobItems({ of, again }: { of: BulkJob[]; again: () => void }) {
  return (
    <ul class="jobs">
      {of.map((job) => (
        <li key={job.id?.id}>
          {job.bulkMigration && <Migration of={job} />}
          {job.incidentResolution && <Resolution of={job} />}
          {job.bulkControl && <Selected of={job} />}
          {job.bulkDeleteWfRun && <Uncounted of={job} title="Deletion of runs" />}
          {job.bulkRetention && <Uncounted of={job} title="New retention for the runs" />}
          <span class="detail">
            <Time of={job.createdAt} />. {job.caller && `Ordered by ${job.caller}`}
            {job.callerReason && `: ${job.callerReason}`}
          </span>
          {job.reason && <span class="detail">Reason: {job.reason}</span>}
          {isRunning(job) && <Cancel of={job} done={again} />}
        </li>
      ))}
    </ul>
  );
}

/** It needs the same permission as starting the job. */
function Cancel({ of: job, done }: { of: BulkJob; done: () => void }) {
  const deletes = job.bulkDeleteWfRun || job.bulkRetention || job.bulkControl?.action === "DELETE";
  const repairs = job.bulkMigration || job.incidentResolution?.request?.repair;
  return (
    <Action
      name="Cancel the job"
      question="The job handles no further runs. The changes that it has made stay."
      obstacle={useDenial(
        "ACL_WORKFLOW",
        deletes ? "WRITE_METADATA" : repairs ? "REPAIR" : "RUN",
        workflowOf(job) ?? "",
      )}
      act={() => call("konik.v1.Runs/CancelBulkJob", job.id!)}
      done={done}
      isDangerous
    />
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
  const { request, state = "FAILED", ...counts } = of.incidentResolution!;
  const handled = Number(counts.succeeded ?? 0) + Number(counts.refused ?? 0);
  const [name, done] = wordsOf(request!, state);
  const { queues, wfSpecName, action } = request!;
  return (
    <Outcomes
      of={of}
      counts={{
        ...counts,
        skipped: String(of.status === "BULK_JOB_COMPLETED" ? Number(counts.total ?? 0) - handled : 0),
      }}
      title={`${name} in ${queues ? selectionText(queues) : wfSpecName}`}
      noun={action === "MOVE" ? "call" : queues ? "job" : "run"}
      words={{ done, skipped: `no longer ${queues ? "waiting" : "in the incident"}` }}
    />
  );
}

function Selected({ of }: { of: BulkJob }) {
  const control = of.bulkControl!;
  const [name, done] = CONTROL_WORDS[control.action as Control];
  const title = `${name} selected runs of ${control.wfSpecName}`;
  return <Outcomes of={of} counts={control} title={title} noun="run" words={{ done, skipped: "skipped" }} />;
}

function Outcomes(props: {
  of: BulkJob;
  counts: Omit<BulkControl, "action">;
  title: string;
  noun: string;
  words: { done: string; skipped: string };
}) {
  const { of: job, counts, title, words } = props;
  const count = (name: "total" | "succeeded" | "refused" | "skipped" | "failedAgain") => Number(counts[name] ?? 0);
  const also = (number: number, said: string) => number > 0 && `, ${number.toLocaleString()} ${said}`;
  const handled = count("succeeded") + count("refused") + count("skipped");
  return (
    <>
      <p>
        <b>{title}</b>
        <span role="status">
          {isRunning(job) ? "" : `${endOf(job)}: `}
          {count("succeeded").toLocaleString()} of {counted(count("total"), props.noun)} {words.done}
          <span class="trouble">
            {also(count("failedAgain"), "failed again")}
            {also(count("refused"), "refused")}
          </span>
          {also(count("skipped"), words.skipped)}
        </span>
      </p>
      <progress aria-label={title} max={count("total")} value={handled} />
      <Reasons of={counts.refusals} total={count("refused")} outcome="refused" />
      <Reasons of={counts.skips} total={count("skipped")} outcome="skipped" />
    </>
  );
}

/** A job lists only the first runs with each outcome. */
function Reasons({ of = [], total, outcome }: { of?: IncidentResolution_Refusal[]; total: number; outcome: string }) {
  if (of.length === 0) return null;
  return (
    <>
      {of.map(({ wfRunId, reason }) => (
        <span class="detail">
          <a class="id" href={link("runs", idText(wfRunId))}>
            {idText(wfRunId)}
          </a>{" "}
          {outcome}: {reason}
        </span>
      ))}
      {total > of.length && <span class="detail">{`and ${(total - of.length).toLocaleString()} more ${outcome}`}</span>}
    </>
  );
}
