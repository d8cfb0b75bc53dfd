/** The buttons that change a run. */

import { abort, obstacleToRescue, pause, remove, rescue, resume, terminate, wasStopped } from "../../api/control";
import { useEveryPage } from "../../api/hooks";
import { idText } from "../../api/ids";
import { useDenial, useRunDenial } from "../../api/permissions";
import { hasCode } from "../../api/specs";
import { Action } from "../../components/dialog";
import { hasFailed, mood } from "../../components/status";
import type { WfRun, WfSpec } from "../../contract";
import { link } from "../../routes";
import { Consents } from "../repairs/consents";
import { CONSENTS, Migrate } from "../repairs/migration";
import { Retracing, useRunTarget } from "../repairs/target";
import { newestFirst, versionOf } from "../workflows/versions";
import { Erase } from "./erasure";
import { Rerun } from "./rerun";
import { useRetrial } from "./retrial";
import { Interrupt } from "./sending";

export function Actions({ run, spec }: { run: WfRun; spec?: WfSpec }) {
  const id = run.id!;
  const state = mood(run.status ?? "STARTING");
  const isOpen = state === "busy" || state === "still";
  const denial = useRunDenial(run.wfSpecId?.name);
  const needsRetrial =
    !!spec &&
    hasCode(spec) &&
    run.status === "ERROR" &&
    !run.rescuable &&
    !run.erasure &&
    !run.compensations?.length &&
    !wasStopped(run);
  return (
    <>
      {state === "busy" && spec && <Interrupt run={run} spec={spec} />}
      {state === "busy" && (
        <Action
          name="Pause"
          obstacle={denial}
          question={`No further step starts until the run is resumed. ${spec?.module ? "Its child workflows pause too." : "Open forms are cancelled, which fails the run when it resumes."}`}
          hasReason
          act={(reason) => pause(id, reason)}
        />
      )}
      {state === "still" && (
        <Action
          isPrimary
          name="Resume"
          obstacle={denial}
          question="The run continues where it was paused."
          hasReason
          act={(reason) => resume(id, reason)}
        />
      )}
      {hasFailed(run.status) && !needsRetrial && !run.erasure && (
        <Action
          name="Rescue"
          isPrimary
          question="The failed step is repeated, and the run continues. Fix the cause first."
          obstacle={denial ?? obstacleToRescue(run)}
          hasReason
          act={(reason) => rescue(id, reason)}
        />
      )}
      {needsRetrial && <RescueByRetrial run={run} spec={spec} />}
      {(isOpen || run.status === "ERROR") && !run.erasure && spec && hasCode(spec) && (
        <MigrateRun run={run} spec={spec} />
      )}
      {!isOpen && !run.erasure && spec && <Rerun run={run} spec={spec} />}
      {isOpen && spec && (
        <Action
          name="Abort"
          obstacle={spec.module ? denial : "Only a run of a @workflow function can be aborted. Terminate it instead."}
          question="Aborted is raised in the run and its child workflows. Running tasks are told to stop, and finally blocks and compensations run."
          isDangerous
          hasReason
          act={(reason) => abort(id, reason)}
        />
      )}
      {isOpen && (
        <Action
          name="Terminate"
          obstacle={denial}
          question="The run and the child workflows that it waits for end at once. No finally block and no compensation runs."
          isDangerous
          hasReason
          act={(reason) => terminate(id, reason)}
        />
      )}
      <Erase run={run} />
      <Action
        name="Delete"
        question={deletionText(run, isOpen, !!spec?.module)}
        obstacle={useDenial("ACL_WORKFLOW", "WRITE_METADATA", run.wfSpecId?.name)}
        isDangerous
        act={() => remove(id)}
        done={() => (location.hash = link("runs"))}
      />
    </>
  );
}

function deletionText(run: WfRun, isOpen: boolean, ownsChildren: boolean): string {
  return [
    `${idText(run.id)} is deleted with its history${ownsChildren ? " and the children that it awaits" : ""}.`,
    isOpen &&
      ownsChildren &&
      "It has not finished, and no finally block and no compensation runs. Abort it to run them.",
    isOpen && !ownsChildren && "It has not finished, and no failure handler runs.",
    isOpen &&
      (ownsChildren
        ? "A child keeps running if it is not awaited, or has a retention of its own."
        : "Its child workflows keep running."),
    run.compensationsUnresolved && "Its failed compensations can no longer be rescued.",
    "This cannot be undone.",
  ]
    .filter(Boolean)
    .join(" ");
}

/** For a run that has failed in its own code, or has run finally blocks since. */
function RescueByRetrial({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const target = useRunTarget(run, spec);
  const { obstacle, consents, isLoading } = useRetrial(run);
  return (
    <Action
      name="Rescue"
      isPrimary
      question="The run continues from its failure. Any finally block that has run since runs again later."
      obstacle={obstacle ?? target.obstacle}
      initial={{ accept: [] as string[] }}
      isIncomplete={({ accept }) => isLoading || accept.length < consents.size}
      hasReason
      act={(reason, { values }) =>
        target.apply({ migrate: { wfSpecId: run.wfSpecId, failed: true, ...values } }, reason)
      }
    >
      {({ values, set }) => (
        <>
          <Consents offered={consents} texts={CONSENTS} accept={values.accept} changed={(accept) => set({ accept })} />
          <Retracing of={target} />
        </>
      )}
    </Action>
  );
}

/** A healthy run in the current version needs no migration, so it has no button. */
function MigrateRun({ run, spec }: { run: WfRun; spec: WfSpec }) {
  const target = useRunTarget(run, spec);
  const name = run.wfSpecId?.name;
  const versions = useEveryPage("littlehorse.LittleHorse/SearchWfSpec", { name }).answer?.results;
  const current = versions?.toSorted(newestFirst)[0];
  const isCurrent = versionOf(current) === versionOf(run.wfSpecId);
  if (!current || (isCurrent && !run.threadsHeld && !run.endTime)) return null;
  const obstacle = isCurrent ? "The run has the current version. Deploy the fixed code first." : target.obstacle;
  return <Migrate target={{ ...target, obstacle }} to={current} runs={[run.id!]} failed={!!run.endTime} isSingle />;
}
