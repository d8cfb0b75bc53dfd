/** Pauses and resumes queues, aborts their jobs, and moves their calls. */

import { useId, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { TASK_PREFIX } from "../../api/specs";
import { Action } from "../../components/dialog";
import { counted } from "../../components/run_link";
import type { BulkJob, QueueSelection, ResolveIncidentRequest } from "../../contract";
import { type Queue, readQueues, selectionText, total, waitingCalls } from "./summaries";

interface Props {
  of: QueueSelection;
  /** The queues that it selects. */
  queues: Queue[];
  changed: () => void;
  started: (job: BulkJob) => void;
}

export function QueueActions({ of, queues, changed, started }: Props) {
  const calls = (to = "") => waitingCalls(queues.filter((each) => each.name !== to));
  const jobs = total(queues, "waitingJobs");
  const abort: ResolveIncidentRequest = {
    queues: of,
    wfSpecName: of.task && TASK_PREFIX + of.task,
    action: "ABORT",
  };
  return (
    <>
      {queues.some((each) => each.isPaused) && <Resume of={of} changed={changed} />}
      {queues.some((each) => !each.isPaused) && (
        <Action
          name="Pause"
          question={`The calls in ${selectionText(of)} will wait until you resume them. Running attempts continue.`}
          act={() => call("konik.v1.Runs/PauseQueues", { queues: of })}
          done={changed}
        />
      )}
      <Move
        from={of}
        request={{ queues: of }}
        subject={(to) => counted(calls(to), "waiting call")}
        obstacle={calls() ? undefined : "No call is waiting."}
        started={started}
      />
      <Action
        name="Abort"
        question={`${counted(jobs, "waiting job")} in ${selectionText(of)} will end, including any that are delayed or retrying. Running jobs and the calls of workflows stay.`}
        obstacle={jobs ? undefined : "No job is waiting. To end the call of a workflow, abort its run."}
        hasReason
        act={async (reason) => started(await call("konik.v1.Runs/ResolveIncident", { ...abort, reason }))}
        isDangerous
      />
    </>
  );
}

export function Resume({ of, changed }: Pick<Props, "of" | "changed">) {
  return (
    <Action
      name="Resume"
      question={`The calls in ${selectionText(of)} will start again.`}
      act={() => call("konik.v1.Runs/PauseQueues", { queues: of, resume: true })}
      done={changed}
    />
  );
}

/** `request` selects the calls, by their queues or by their incident. */
export function Move(props: {
  from: QueueSelection;
  request: ResolveIncidentRequest;
  subject: (to: string) => string;
  obstacle?: string;
  started: Props["started"];
}) {
  const [to, choose] = useState("");
  const request: ResolveIncidentRequest = { ...props.request, action: "MOVE", toQueue: to.trim() };
  return (
    <Action
      name="Move"
      question={`${props.subject(to.trim())} will move out of ${selectionText(props.from)}. Later calls are not redirected.`}
      obstacle={props.obstacle}
      isIncomplete={!request.toQueue}
      hasReason
      act={async (reason) => props.started(await call("konik.v1.Runs/ResolveIncident", { ...request, reason }))}
    >
      <Destination task={props.from.task} value={to} changed={choose} />
    </Action>
  );
}

function Destination({ task, value, changed }: { task?: string; value: string; changed: (to: string) => void }) {
  const list = useId();
  const { answer } = useLoaded(() => readQueues(task), [task]);
  const served = [...new Set(answer?.queues.filter((each) => each.workers).map((each) => each.name))];
  return (
    <>
      <label>
        To the queue
        <input list={list} value={value} onInput={(event) => changed(event.currentTarget.value)} />
        {served.length > 0 && <small>Workers serve {served.join(", ")}.</small>}
      </label>
      <datalist id={list}>
        {served.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      {answer && value.trim() && !served.includes(value.trim()) && (
        <p class="notice still">No live worker has named the queue {value}, so the calls may wait there too.</p>
      )}
    </>
  );
}
