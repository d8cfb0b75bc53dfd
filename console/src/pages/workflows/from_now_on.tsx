/** The dialog that makes a workflow's live runs switch to its current version. It starts with the dry run. */

import { useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { Dialog, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import { runsText } from "../../components/run_link";
import type { BulkJob, SwitchRule, VersionSwitch, VersionSwitch_Loop, WfSpecId } from "../../contract";
import { Consents } from "../repairs/consents";
import { Findings } from "../repairs/report";
import { versionOf } from "./versions";

const CONSENTS = new Map<string, (name: string) => string>([
  ["again", (step) => `Take the step ${step} twice in the period of the switch`],
  ["skip", (step) => `Leave out the step ${step} in the period of the switch`],
  ["reset", (name) => `Let ${name} start at its first value`],
]);

function preview({ wfSpecId, accept }: SwitchRule) {
  return call("konik.v1.Runs/PreviewMigration", { migrate: { wfSpecId, accept, fromNowOn: true } });
}

/** The workflow's rule, and what it does to the live runs. `id` is any version of the workflow. */
export async function outlookOf(id: WfSpecId): Promise<{ rule?: SwitchRule; switches: VersionSwitch[] }> {
  const { rule, switches = [] } = await preview({ wfSpecId: id });
  if (!rule) return { switches: [] };
  const isAnswered = versionOf(rule.wfSpecId) === versionOf(id) && !rule.accept?.length;
  return { rule, switches: isAnswered ? switches : ((await preview(rule)).switches ?? []) };
}

/** Says what becomes of runs that have no round at which they could switch. */
export function withoutSwitch({ verdict, loops, refusals }: VersionSwitch): string | undefined {
  if (verdict?.moves || loops?.length || refusals?.length) return undefined;
  return verdict?.kind === "STAYS" ? "will finish without a switch" : "will need no switch";
}

function findingsOf({ verdict, loops = [] }: VersionSwitch) {
  return [verdict, ...loops.map((loop) => loop.verdict)].flatMap((each) => each?.findings ?? []);
}

interface Props {
  to: WfSpecId;
  rule?: SwitchRule;
  started: (job: BulkJob) => void;
}

export function FromNowOn(props: Props & { obstacle?: string }) {
  return (
    <Opener name="Migrate from now on" obstacle={props.obstacle} isWide>
      <SwitchDialog {...props} />
    </Opener>
  );
}

function SwitchDialog(props: Props) {
  const { rule } = props;
  const [wfSpecId] = useState(props.to);
  const [accept, consent] = useState(
    rule && versionOf(rule.wfSpecId) === versionOf(wfSpecId) ? (rule.accept ?? []) : [],
  );
  const asked = JSON.stringify(accept);
  const { answer, trouble } = useLoaded(async () => ({ asked, ...(await preview({ wfSpecId, accept })) }), [asked]);
  const switches = answer?.switches ?? [];
  const act = async (reason: string) => {
    await call("konik.v1.Runs/PutSwitchRule", { wfSpecId, accept, reason });
    const migrate = { wfSpecId, accept, ifCurrent: true, fromNowOn: true };
    props.started(await call("konik.v1.Runs/MigrateWfRuns", { migrate, reason }));
  };
  return (
    <Dialog
      question={`Each live run will take version ${versionOf(wfSpecId)} at the next round of its loop, and its past stays as it is. Below is the dry run, which has changed nothing.`}
      hasReason
      act={act}
      isIncomplete={
        answer?.asked !== asked ||
        switches.some((each) => each.refusals?.length) ||
        !switches.some((each) => each.verdict?.moves)
      }
    >
      {!answer && !trouble && <progress aria-label="Dry run" />}
      {answer && switches.length === 0 && <p role="status">No live run has other code.</p>}
      {switches.map((each) => (
        <Version key={versionOf(each.wfSpecId)} of={each} />
      ))}
      <Consents
        offered={new Set(switches.flatMap(findingsOf).flatMap((each) => each.consent ?? []))}
        texts={CONSENTS}
        accept={accept}
        changed={consent}
      />
      <Trouble of={trouble} />
    </Dialog>
  );
}

function Version({ of }: { of: VersionSwitch }) {
  const { wfSpecId, wfRuns = "0", hasMore, verdict, loops = [] } = of;
  const ofLoops = new Set(loops.flatMap((loop) => loop.verdict?.findings ?? []).map((each) => each.text));
  return (
    <div class="version-switch">
      <p role="status">
        <span class="tag">{versionOf(wfSpecId)}</span>{" "}
        <b>
          {hasMore && "More than "}
          {runsText(Number(wfRuns))}
        </b>{" "}
        <span class={`status ${verdict?.moves ? "good" : "still"}`}>
          {verdict?.moves ? "will switch" : (withoutSwitch(of) ?? "cannot switch")}
        </span>
      </p>
      {loops.map((loop) => (
        <Loop of={loop} />
      ))}
      <Findings of={verdict?.findings?.filter((each) => !ofLoops.has(each.text))} />
    </div>
  );
}

function Loop({ of: { source, place, variables = [], verdict, switchesAtWait } }: { of: VersionSwitch_Loop }) {
  const byKind = Map.groupBy(variables, (each) => each.kind ?? "KEPT");
  return (
    <>
      <p>
        {verdict?.moves ? "At the next round of" : "Not at"} <code>{source}</code>
        {verdict?.moves && switchesAtWait && ", or at its first wait"} <span class="faint nowrap">{place}</span>
      </p>
      {variables.length > 0 && (
        <table class="report variables" aria-label={`Variables at ${source}`}>
          <tbody>
            {(["KEPT", "RECOMPUTED", "NEW", "DROPPED"] as const)
              .filter((kind) => byKind.has(kind))
              .map((kind) => (
                <tr>
                  <th scope="row">{kind.toLowerCase()}</th>
                  <td>
                    <code>
                      {byKind
                        .get(kind)!
                        .map((each) => (kind === "NEW" && each.source) || each.name)
                        .join(", ")}
                    </code>
                  </td>
                </tr>
              ))}
          </tbody>
        </table>
      )}
      <Findings of={verdict?.findings} />
    </>
  );
}
