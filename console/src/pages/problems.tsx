/** The cluster's current problems: the list that `konik health` shows. */

import { Panel } from "../components/layout";
import type { HealthReport, Problem } from "../contract";

export function moodOf(problems: Problem[]): string {
  return problems.some((each) => each.severity === "CRITICAL") ? "bad" : problems.length ? "still" : "good";
}

export function Problems({ report }: { report?: HealthReport }) {
  if (!report) return <p class="notice neutral">Checking the cluster's health…</p>;
  const { problems = [], restarting = [] } = report;
  // A node that is cut off sees problems that the rest of the cluster does not have.
  const summary = problems.length
    ? `${report.node} sees ${problems.length} problem${problems.length > 1 ? "s" : ""}.`
    : "The cluster has no problems.";
  return (
    <>
      <p class={`notice ${moodOf(problems)}`} role="status">
        {summary} {restarting.length > 0 && `Restarting: ${restarting.join(", ")}.`}
      </p>
      {problems.length > 0 && (
        <Panel title="Problems">
          <table>
            <thead>
              <tr>
                <th>Severity</th>
                <th>Kind</th>
                <th>Problem</th>
                <th>Runbook</th>
              </tr>
            </thead>
            <tbody>
              {problems.map((each) => (
                <tr key={`${each.kind} ${each.partition} ${each.nodes}`}>
                  <td>
                    <span class={`status ${moodOf([each])}`}>
                      {each.severity === "CRITICAL" ? "critical" : "warning"}
                    </span>
                  </td>
                  <td>{each.kind}</td>
                  <td>{each.message}</td>
                  <td>
                    <code>{each.runbook}</code>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Panel>
      )}
    </>
  );
}
