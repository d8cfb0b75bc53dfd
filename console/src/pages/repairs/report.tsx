/** What a migration does to runs, with a line for each verdict. */

import { idText } from "../../api/ids";
import { RunLinkById } from "../../components/run_link";
import type { Finding, MigrationReport_Line, Verdict } from "../../contract";

export type Line = MigrationReport_Line;

const SAMPLES_MAX = 3;

export function runsIn(lines: Line[]): number {
  return lines.reduce((sum, line) => sum + Number(line.wfRuns ?? 0), 0);
}

/** Adds up the lines with equal verdicts. */
export function merged(lines: Line[]): Line[] {
  return [...Map.groupBy(lines, (line) => JSON.stringify(line.verdict)).values()].map((equal) => ({
    verdict: equal[0]!.verdict,
    wfRuns: String(runsIn(equal)),
    samples: equal.flatMap((line) => line.samples ?? []).slice(0, SAMPLES_MAX),
  }));
}

export function findingsText(verdict?: Verdict): string {
  return (verdict?.findings ?? []).map((finding) => finding.text).join("; ");
}

export function Findings({ of = [] }: { of?: Finding[] }) {
  const distinct = new Map(of.map((each) => [`${each.place} ${each.text}`, each]));
  return (
    <>
      {[...distinct.values()].map(({ text = "", place }) => (
        <div>
          {text.split("`").map((part, index) => (index % 2 ? <code>{part}</code> : part))}{" "}
          <span class="faint nowrap">{place}</span>
        </div>
      ))}
    </>
  );
}

/** `workflow` is set to list each line's sample runs. With `isPast`, the migration has happened. */
export function Report({ lines, workflow, isPast }: { lines: Line[]; workflow?: string; isPast?: boolean }) {
  if (lines.length === 0) return null;
  const ordered = lines.toSorted(
    (one, other) => Number(!one.verdict?.moves) - Number(!other.verdict?.moves) || runsIn([other]) - runsIn([one]),
  );
  const [moves, stays] = isPast ? ["moved", "stayed"] : workflow ? ["move", "stay"] : ["moves", "stays"];
  return (
    <table class="report" aria-label={isPast ? "Result" : "Dry run"}>
      <thead>
        <tr>
          {workflow && <th class="number">Runs</th>}
          <th>Verdict</th>
          <th class="cause">Effect or reason</th>
          {workflow && <th>For example</th>}
        </tr>
      </thead>
      <tbody>
        {ordered.map(({ verdict = {}, wfRuns, samples = [] }) => (
          <tr key={JSON.stringify(verdict)}>
            {workflow && <td class="number count">{Number(wfRuns).toLocaleString()}</td>}
            <td>
              <span class={`status ${verdict.moves ? "good" : "still"}`}>{verdict.moves ? moves : stays}</span>
            </td>
            <td>
              {!verdict.findings && ((verdict.kind ?? "SAME") === "SAME" ? "unchanged" : "for other reasons")}
              <Findings of={verdict.findings} />
            </td>
            {workflow && (
              <td>
                <div class="samples">
                  {samples.map((id) => (
                    <RunLinkById key={idText(id)} id={id} workflow={workflow} />
                  ))}
                </div>
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
