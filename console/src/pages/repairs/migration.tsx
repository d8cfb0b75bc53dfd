/** The dialog that migrates runs. It starts with the dry run, and repeats it whenever a choice changes. */

import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { Dialog, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import { runsText } from "../../components/run_link";
import type { RepairAction_Migrate, WfRunId, WfSpecId } from "../../contract";
import { versionOf } from "../workflows/versions";
import { Consents } from "./consents";
import { type Line, merged, Report, runsIn } from "./report";
import { Retracing, type Target } from "./target";

/** What the consent "KIND:STEP" accepts. */
export const CONSENTS = new Map<string, (step: string) => string>([
  ["skip", (step) => `Continue without the step ${step}, which the new code would already have taken`],
  ["extra", (step) => `Ignore the past step ${step}, which the new code does not have`],
  ["arguments", (step) => `Keep the result of ${step}, although the new code passes other arguments`],
  ["again", (step) => `Start ${step} again, although it may already have had its effect`],
  ["timing", (step) => `Keep the outcome of ${step}, although the new code waits for another time`],
  ["rescued", (step) => `Keep the outcome of the rescued step ${step}`],
  ["value", (name) => `Leave the value of ${name} under that name, although the new code may read it differently`],
  ["cleanup", (step) => `Continue from the failure, although a finally block has taken the step ${step}`],
  ["overwrite", (name) => `Let the new code ignore the value that was set for ${name}`],
  ["unchecked", () => "Hand over the variables without checking the run's past"],
]);

interface DryRun {
  lines: Line[];
  state: "running" | "stopped" | "finished";
  trouble?: Error;
}

/** Judges `runs`, or all runs of the workflow. It starts again when `migrate` or `occasion` changes. */
export function useDryRun(migrate: RepairAction_Migrate, runs?: WfRunId[], occasion?: unknown) {
  const [known, tell] = useState<DryRun & { asked?: string }>({ lines: [], state: "running" });
  const stop = useRef(() => {});
  const asked = JSON.stringify([migrate, occasion]);
  useEffect(() => {
    let [lines, isOver]: [Line[], boolean] = [[], false];
    const report = (state: DryRun["state"], trouble?: Error) => isOver || tell({ asked, lines, state, trouble });
    const judge = async () => {
      for (const wfRunId of runs ?? [undefined]) {
        let bookmark: string | undefined;
        do {
          if (isOver) return;
          const page = await call("konik.v1.Runs/PreviewMigration", { migrate, wfRunId, bookmark });
          [lines, bookmark] = [merged([...lines, ...(page.report?.lines ?? [])]), page.bookmark];
          report("running");
        } while (bookmark);
      }
    };
    judge().then(
      () => report("finished"),
      (trouble: Error) => report("stopped", trouble),
    );
    stop.current = () => (report("stopped"), (isOver = true));
    return () => void (isOver = true);
  }, [asked]);
  const current: DryRun = known.asked === asked ? known : { lines: [], state: "running" };
  return { ...current, stop: () => stop.current() };
}

interface Props {
  target: Target;
  to: WfSpecId;
  /** The runs that the dry run judges. Without them, it judges all of the workflow. */
  runs?: WfRunId[];
  /** Whether `runs` are only some of the target's. */
  isSample?: boolean;
  /** Whether the target is one run, whose page this is. */
  isSingle?: boolean;
  /** Whether runs that have ended with ERROR move too. Without it, the user chooses. */
  failed?: boolean;
  isPrimary?: boolean;
}

export function Migrate(props: Props) {
  return (
    <Opener name="Migrate" obstacle={props.target.obstacle} isPrimary={props.isPrimary} isWide={!props.isSingle}>
      <MigrationDialog {...props} />
    </Opener>
  );
}

function MigrationDialog(props: Props) {
  const { target, isSingle } = props;
  const [to] = useState(props.to);
  const [accept, consent] = useState<string[]>([]);
  const [withFailed, include] = useState(false);
  const migrate = { wfSpecId: to, accept, failed: props.failed ?? withFailed, ifCurrent: true };
  const { lines, state, trouble, stop } = useDryRun(migrate, props.runs);
  // The choices stay in place while the dry run is repeated.
  const offered = useRef(new Set<string>()).current;
  for (const { verdict } of lines)
    for (const finding of verdict?.findings ?? []) if (finding.consent) offered.add(finding.consent);
  const [judged, moving] = [runsIn(lines), runsIn(lines.filter((line) => line.verdict?.moves))];
  const isWhole = state === "finished" && !props.isSample;
  return (
    <Dialog
      question={`${target.name} will move to version ${versionOf(to)} if the new code would have taken the same steps. Below is the dry run, which has changed nothing.`}
      hasReason
      act={(reason) => target.apply({ migrate }, reason)}
      isIncomplete={isWhole ? moving === 0 : judged === 0}
    >
      {props.failed === undefined && (
        <label class="check">
          <input type="checkbox" checked={withFailed} onChange={() => include(!withFailed)} /> Include runs that have
          failed. They continue if the new code gets past their error.
        </label>
      )}
      <Report lines={lines} workflow={isSingle ? undefined : to.name} />
      {state === "running" && (
        <p class="working">
          <progress aria-label="Dry run" /> {!isSingle && <span>{runsText(judged)} checked</span>}
          <button type="button" class="small" onClick={stop}>
            Stop
          </button>
        </p>
      )}
      {state !== "running" && !isSingle && (
        <p role="status">
          {judged === 0 && isWhole
            ? "No run is left in another version."
            : `${moving.toLocaleString()} of ${runsText(judged)} can move.`}
          {!isWhole && " The other runs have not been checked."}
        </p>
      )}
      <Consents offered={offered} texts={CONSENTS} accept={accept} changed={consent} />
      <Trouble of={trouble} />
      <Retracing of={target} />
    </Dialog>
  );
}
