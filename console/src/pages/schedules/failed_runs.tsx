/** The latest runs of a schedule that have failed, with their causes. */

import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { idText } from "../../api/ids";
import { Panel } from "../../components/layout";
import { RunLink } from "../../components/run_link";
import { runStatus, Status } from "../../components/status";
import { Time } from "../../components/time";
import type { ScheduleState } from "../../contract";
import { Raised } from "../run/failure";

/** A run that holds its failure has not ended, so the schedule still counts it as running. */
const RUNNING_CHECKED = 10;

export function FailedRuns({ of: state }: { of: ScheduleState }) {
  const running = (state.running ?? []).slice(-RUNNING_CHECKED);
  const firings = [...(state.failures ?? []), ...running].toReversed();
  const { answer: found = [] } = useCurrent(
    () =>
      Promise.all(
        firings.map(async (firing) => {
          // Retention may have deleted the run.
          const run = await call("littlehorse.LittleHorse/GetWfRun", firing.wfRunId!).catch(() => undefined);
          return { firing, run };
        }),
      ),
    [JSON.stringify(firings)],
  );
  const answer = found.filter(({ firing, run }) => firing.status === "ERROR" || run?.threadsHeld);
  if (answer.length === 0) return null;
  return (
    <Panel title="Failed runs" note="The latest ones.">
      <table>
        <thead>
          <tr>
            <th>Scheduled for</th>
            <th>Run</th>
            <th>State</th>
            <th class="cause">Cause</th>
          </tr>
        </thead>
        <tbody>
          {answer.map(({ firing, run }) => (
            <tr key={idText(firing.wfRunId)}>
              <td>
                <Time of={firing.time} />
              </td>
              <td>
                <RunLink id={firing.wfRunId} />
              </td>
              <td>{run ? <Status of={runStatus(run)} /> : <span class="status neutral">deleted</span>}</td>
              <td>
                <span class="clamp">
                  {run?.failure ? (
                    <Raised of={run.failure} />
                  ) : run?.threadsHeld ? (
                    "It waits for an operator."
                  ) : (
                    run?.threadRuns?.[0]?.errorMessage
                  )}
                </span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}
