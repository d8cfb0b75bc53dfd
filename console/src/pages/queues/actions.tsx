/** Pauses and resumes queues, aborts their jobs, and moves their calls. */

import { useId } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { useDenial, useRepairDenial } from "../../api/permissions";
import { TASK_PREFIX } from "../../api/specs";
import { Action } from "../../components/dialog";
import { counted } from "../../components/run_link";
import type { BulkJob, QueueSelection, ResolveIncidentRequest } from "../../contract";
import { type Queue, readQueues, selectionText, total, waitingCalls } from "./summaries";

interface Props {
  of: QueueSelection;
  /** The queues that it selects. */
  queues: Queue[];
  pauses?: QueueSelection[];
  changed: () => void;
  started: (job: BulkJob) => void;
}

export function QueueActions({ of, queues, pauses, changed, started }: Props) {
  const calls = (to = "") => waitingCalls(queues.filter((each) => each.name !== to));
  const jobs = total(queues, "waitingJobs");
  const abort: ResolveIncidentRequest = {
    queues: of,
    wfSpecName: of.task && TASK_PREFIX + of.task,
    action: "ABORT",
  };
  const pauseDenial = usePauseDenial(of);
  const abortDenial = useDenial("ACL_WORKFLOW", "RUN", abort.wfSpecName ?? "");
  return (
    <>
      {queues.some((each) => each.isPaused) && <Resume of={of} pauses={pauses} changed={changed} />}
      {queues.some((each) => !each.isPaused) && (
        <Action
          name="Pause"
          question={`The calls in ${selectionText(of)} will wait until you resume them. Running attempts continue.`}
          obstacle={pauseDenial}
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
        obstacle={
          abortDenial ?? (jobs ? undefined : "No job is waiting. To end the call of a workflow, abort its run.")
        }
        hasReason
        act={async (reason) => started(await call("konik.v1.Runs/ResolveIncident", { ...abort, reason }))}
        isDangerous
      />
    </>
  );
}

function usePauseDenial({ task = "" }: QueueSelection): string | undefined {
  return useDenial("ACL_TASK", "WRITE_METADATA", task);
}

function liesWithin(inner: QueueSelection, outer: QueueSelection): boolean {
  return (!outer.task || outer.task === inner.task) && (!outer.queue || outer.queue === inner.queue);
}

export function Resume({ of, pauses = [], changed }: Pick<Props, "of" | "pauses" | "changed">) {
  const wider = pauses.find((pause) => liesWithin(of, pause) && !liesWithin(pause, of));
  const hasOwn = pauses.some((pause) => liesWithin(pause, of));
  const obstacle = wider
    ? `The pause is for ${selectionText(wider)}. Resume that instead.`
    : hasOwn
      ? undefined
      : "Another pause holds these calls. Resume it under Pauses.";
  return (
    <Action
      name="Resume"
      question={`The calls in ${selectionText(of)} will start again.`}
      obstacle={usePauseDenial(of) ?? obstacle}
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
  const { wfSpecName = "" } = props.request;
  const denials = [useDenial("ACL_WORKFLOW", "RUN", wfSpecName), useRepairDenial(wfSpecName)];
  const move = (toQueue: string, reason: string) =>
    call("konik.v1.Runs/ResolveIncident", { ...props.request, action: "MOVE", toQueue, reason });
  return (
    <Action
      name="Move"
      initial={{ to: "" }}
      question={({ to }) =>
        `${props.subject(to)} will move out of ${selectionText(props.from)}. Later calls are not redirected.`
      }
      obstacle={denials.find(Boolean) ?? props.obstacle}
      isIncomplete={({ to }) => !to}
      hasReason
      act={async (reason, { values }) => props.started(await move(values.to, reason))}
    >
      {({ values, set }) => <Destination task={props.from.task} value={values.to} changed={(to) => set({ to })} />}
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
