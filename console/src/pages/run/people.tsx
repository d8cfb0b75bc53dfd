/** Who started a run, sent it events, acted on its forms, or controlled or repaired it. */

import { fullPage } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import { Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { Time } from "../../components/time";
import type { RunAction, RunAction_Via, WfRun } from "../../contract";
import { link } from "../../routes";
import { actorText, formLink } from "../forms/parts";

const PAGE_ACTIONS = 200;

const ROUTES: Record<Exclude<RunAction_Via, "DIRECT">, { name: string; page?: string }> = {
  BULK_JOB: { name: "bulk job" },
  SCHEDULE: { name: "schedule", page: "schedules" },
  PARENT: { name: "parent run", page: "runs" },
  CHILD: { name: "child run", page: "runs" },
  SWITCH_RULE: { name: "deploy from now on" },
  MIGRATION_PLAN: { name: "migration plan" },
  RUN: { name: "run", page: "runs" },
};

export function People({ run }: { run: WfRun }) {
  const pages = usePages();
  const { answer, trouble } = useCurrent(
    () =>
      fullPage("konik.v1.Runs/ListRunActions", {
        wfRunId: run.id,
        withDetails: true,
        withEvents: true,
        limit: PAGE_ACTIONS,
        bookmark: pages.bookmark,
      }),
    [run.status, run.erasure?.isComplete, pages.bookmark],
  );
  const actions = answer?.results?.toSorted((one, other) => Date.parse(one.time!) - Date.parse(other.time!));
  const notes = [
    (answer?.bookmark ?? pages.bookmark) && "The pages overlap in time.",
    answer?.hasDroppedSteps && "The actions at dropped steps are no longer stored.",
    answer?.hasHiddenForms && "Forms that you may not read are left out.",
  ];
  return (
    <Panel title="Who did what" note={notes.filter(Boolean).join(" ")}>
      <Trouble of={trouble} />
      <table class="people" tabIndex={0}>
        <thead>
          <tr>
            <th>When</th>
            <th>Who</th>
            <th>What</th>
            <th>Why</th>
          </tr>
        </thead>
        <tbody>
          {actions?.map((action) => (
            <Row {...action} />
          ))}
        </tbody>
      </table>
      <Pager of={pages} next={answer?.bookmark} label="Actions" />
    </Panel>
  );
}

function Row({ time, kind = "STARTED", caller, user, reason, detail, via = "DIRECT", viaId = "", form }: RunAction) {
  const route = via === "DIRECT" ? undefined : ROUTES[via];
  return (
    <tr>
      <td>
        <Time of={time} />
      </td>
      <td>
        <b>{user ? actorText(user, caller) : caller}</b>
        {!user && !caller && !route && <span class="faint">–</span>}
        {route && (
          <span class="detail">
            via {route.name} {route.page ? <a href={link(route.page, viaId)}>{viaId}</a> : viaId}
          </span>
        )}
      </td>
      <td>
        {kind.toLowerCase().replace("_", " ")} <span>{form ? <a href={formLink(form)}>{detail}</a> : detail}</span>
      </td>
      <td class="notes">{reason}</td>
    </tr>
  );
}
