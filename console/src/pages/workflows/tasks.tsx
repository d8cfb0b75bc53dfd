/** The tasks of a workflow. */

import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { READING, useAllowed } from "../../api/permissions";
import { Panel, Trouble } from "../../components/layout";
import { duration } from "../../components/time";
import type { TaskTimes, WfSpec } from "../../contract";
import { link } from "../../routes";

/** A dash if no task has finished. */
function lasted(times: TaskTimes, ms?: string): string {
  return times.count ? duration(Number(ms ?? 0)) : "–";
}

/** The workers, queue lengths and durations of a workflow's tasks. */
export function Tasks({ spec }: { spec: WfSpec }) {
  const nodes = Object.values(spec.threadSpecs ?? {}).flatMap((thread) => Object.values(thread.nodes ?? {}));
  const names = [
    ...new Set(nodes.map((node) => node.task?.taskDefId?.name).filter((name) => name !== undefined)),
  ].sort();
  const seesWorkers = useAllowed("ACL_TASK_WORKER_GROUP", READING);
  const found = useCurrent(
    () =>
      Promise.all(
        names.map(async (name) => {
          const group = seesWorkers
            ? call("littlehorse.LittleHorse/GetTaskWorkerGroup", { name }).catch(() => undefined)
            : undefined;
          const times = call("konik.v1.Overview/GetTaskTimes", { name });
          const waiting = call("littlehorse.LittleHorse/CountTaskRun", { taskDefName: name, status: "TASK_SCHEDULED" });
          return {
            name,
            workers: Object.keys((await group)?.taskWorkers ?? {}).length,
            waiting: (await waiting).value ?? "0",
            times: await times,
          };
        }),
      ),
    [names.join()],
  );
  if (names.length === 0) return null;
  return (
    <Panel title="Tasks">
      <Trouble of={found.trouble} />
      <table tabIndex={0}>
        <thead>
          <tr>
            <th>Task</th>
            <th class="number">Workers</th>
            <th class="number">Waiting</th>
            <th class="number">Queue time, p50</th>
            <th class="number">Run time, p50</th>
            <th class="number">Run time, p95</th>
          </tr>
        </thead>
        <tbody>
          {(found.answer ?? []).map((task) => (
            <tr key={task.name}>
              <td>{task.name}</td>
              <td class="number">
                {task.workers ? (
                  <a href={link("workers")}>{task.workers}</a>
                ) : seesWorkers ? (
                  <span class="trouble">none</span>
                ) : (
                  "–"
                )}
              </td>
              <td class="number">{task.waiting}</td>
              <td class="number">{lasted(task.times, task.times.waited?.p50Ms)}</td>
              <td class="number">{lasted(task.times, task.times.worked?.p50Ms)}</td>
              <td class="number">{lasted(task.times, task.times.worked?.p95Ms)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}
