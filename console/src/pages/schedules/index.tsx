/** The list of schedules. */

import { useFollowed } from "../../api/hooks";
import { Empty, Header, Panel, Trouble } from "../../components/layout";
import { Pager, usePages } from "../../components/pager";
import { Zone } from "../../components/time";
import type { UpcomingRun } from "../../contract";
import { link } from "../../routes";
import { Delete, PauseOrResume } from "./actions";
import { EditSchedule, NewSchedule } from "./editor";
import { Cron, latestRun, Next, Outcome, skipped, zoneOf } from "./parts";
import { shownZone } from "./zones";

const PAGE = 100;

/** All schedules as a page, or those of one workflow as a panel. */
export function Schedules({ workflow }: { workflow?: string }) {
  const pages = usePages("schedules");
  const request = { wfSpecName: workflow, limit: PAGE, bookmark: pages.bookmark };
  const found = useFollowed("konik.v1.Overview/ListSchedules", request);
  const rows = found.answer?.results ?? [];
  const pager = <Pager of={pages} next={found.answer?.bookmark} label="Schedules" />;
  if (workflow) {
    return rows.length === 0 && pages.number === 1 ? null : (
      <Panel title="Schedules">
        <Table rows={rows} />
        {pager}
      </Panel>
    );
  }
  return (
    <main aria-label="Schedules">
      <Header title="Schedules" description="Each schedule starts a run at the times of its cron expression.">
        <NewSchedule />
      </Header>
      <Trouble of={found.trouble} />
      {found.answer && rows.length === 0 && (
        <Empty icon="schedules" title="No schedules">
          A program creates one with <code>client.start(report.every("0 8 * * *", id="daily"))</code>.
        </Empty>
      )}
      {rows.length > 0 && <Table rows={rows} />}
      {pager}
    </main>
  );
}

function Table({ rows }: { rows: UpcomingRun[] }) {
  return (
    <table>
      <thead>
        <tr>
          <th>Schedule</th>
          <th>When</th>
          <th>Next</th>
          <th>Latest run</th>
          <th class="number">Started</th>
          <th class="number">Skipped</th>
          <th class="number">Failed</th>
          <th class="number">Failed to start</th>
          <th aria-label="Actions" />
        </tr>
      </thead>
      <tbody>
        {rows.map(({ schedule = {}, nextStart }) => {
          const { state = {}, wfSpecId } = schedule;
          const latest = latestRun(state);
          return (
            <tr key={schedule.id?.id}>
              <td>
                <a class="id" href={link("schedules", schedule.id?.id ?? "")}>
                  {schedule.id?.id}
                </a>
                <div class="detail">{wfSpecId?.name}</div>
              </td>
              <td class="nowrap">
                <Cron of={schedule} />
              </td>
              <td class="nowrap">
                <Zone.Provider value={shownZone(zoneOf(schedule))}>
                  <Next isPaused={state.paused} time={nextStart} />
                </Zone.Provider>
              </td>
              <td>{latest ? <Outcome of={latest} /> : <span class="faint">–</span>}</td>
              <td class="number">{Number(state.started ?? 0).toLocaleString()}</td>
              <td class="number">{skipped(state).toLocaleString()}</td>
              <td class={state.failed ? "number trouble" : "number"}>{Number(state.failed ?? 0).toLocaleString()}</td>
              <td class={state.failedToStart ? "number trouble" : "number"}>
                {Number(state.failedToStart ?? 0).toLocaleString()}
              </td>
              <td>
                <div class="actions">
                  <EditSchedule of={schedule} />
                  <PauseOrResume of={schedule} />
                  <Delete of={schedule} />
                </div>
              </td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
