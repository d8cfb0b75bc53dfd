/** The incidents, and how many runs they have. */

import { call } from "../../api/calls";
import { useCurrent } from "../../api/hooks";
import type { BulkJob, Incident, Incident_State, IncidentList, ResolveIncidentRequest } from "../../contract";

const INCIDENTS_MAX = 1000;

/** The incidents, those with the most runs first. They are loaded again as the jobs make progress. */
export function useIncidents(wfSpecName: string, jobs?: BulkJob[]) {
  return useCurrent(async (): Promise<IncidentList & { wfSpecName: string }> => {
    const results: Incident[] = [];
    let page: IncidentList = {};
    do {
      page = await call("konik.v1.Overview/ListIncidents", { wfSpecName, bookmark: page.bookmark });
      results.push(...(page.results ?? []));
    } while (page.bookmark && results.length < INCIDENTS_MAX);
    return { ...page, wfSpecName, results: results.toSorted((one, two) => Number(two.wfRuns) - Number(one.wfRuns)) };
  }, [wfSpecName, jobs]);
}

/** Business errors do not count, because nothing is broken. */
export function runsIn(incidents: IncidentList | undefined, ...states: Incident_State[]): number {
  return (incidents?.results ?? [])
    .filter((incident) => !incident.isBusinessError && states.includes(incident.state ?? "FAILED"))
    .reduce((total, incident) => total + Number(incident.wfRuns ?? 0), 0);
}

/** Names the runs that the page shows for an incident, so that an action spares those that have joined it since. */
export function confirmedRuns({ wfSpecName, id, wfRuns, latest }: Incident): ResolveIncidentRequest {
  return { wfSpecName, id, confirmed: { wfRuns, until: latest?.time } };
}
