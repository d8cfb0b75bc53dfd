/** All bulk jobs of the tenant, with their reports. */

import { call, NEWEST } from "../api/calls";
import { useCurrent } from "../api/hooks";
import { Empty, Header, Panel, Trouble } from "../components/layout";
import { Pager, usePages } from "../components/pager";
import type { BulkJob } from "../contract";
import { link, useQuery } from "../routes";
import { JobItems } from "./jobs";
import { Choice } from "./runs/filters";

const PAGE_JOBS = 10;

const STATES = new Map<string, BulkJob["status"]>([
  ["running", "BULK_JOB_RUNNING"],
  ["finished", "BULK_JOB_COMPLETED"],
  ["failed or cancelled", "BULK_JOB_FAILED"],
]);

export function JobList() {
  const [{ state }, filter] = useQuery({ state: "" });
  const pages = usePages();
  const { answer, trouble, again } = useCurrent(async () => {
    if (state && !STATES.has(state)) throw Error(`No job can have the state ${state}. Choose another.`);
    const request = { status: STATES.get(state), limit: PAGE_JOBS, bookmark: pages.bookmark };
    const { results = [], bookmark } = await call("littlehorse.LittleHorse/SearchBulkJob", request, NEWEST);
    const jobs = await Promise.all(results.map((id) => call("littlehorse.LittleHorse/GetBulkJob", { id })));
    return { jobs, bookmark };
  }, [state, pages.bookmark]);
  return (
    <main>
      <Header title="Bulk jobs" path={<a href={link("runs")}>Runs</a>}>
        <Choice name="State" of={[...STATES.keys()]} value={state} changed={(state) => filter({ state })} />
      </Header>
      <Trouble of={trouble} />
      {answer?.jobs.length === 0 && <Empty icon="search" title="No job matches." />}
      {!!answer?.jobs.length && (
        <Panel title="Jobs">
          <JobItems of={answer.jobs} again={again} />
        </Panel>
      )}
      <Pager of={pages} next={answer?.bookmark} label="Jobs" isByTime />
    </main>
  );
}
