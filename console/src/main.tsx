/** The console's pages and their routes. */

import { render } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { Refusal } from "./api/calls";
import { Outage, useOutage, watchConnection } from "./api/connection";
import { useCalled } from "./api/hooks";
import { finishLogin, followLogouts } from "./api/login";
import { CurrentCaller, hasOnlyForms, IsReadOnly, isReader, isRequester, maySee, OF_CLUSTER } from "./api/permissions";
import { session, store, stored } from "./api/session";
import { Empty, Trouble } from "./components/layout";
import type { Caller } from "./contract";
import { Access } from "./pages/access/page";
import { Cluster } from "./pages/cluster";
import { Events } from "./pages/events";
import { Inbox } from "./pages/forms/inbox";
import { FormPage } from "./pages/forms/page";
import { parseFormId } from "./pages/forms/parts";
import { IncidentPage, Incidents } from "./pages/incidents/page";
import { JobList } from "./pages/job_list";
import { Limit, Limits } from "./pages/limits";
import { QueuePage, Queues } from "./pages/queues/page";
import { Requests } from "./pages/requests/list";
import { RequestPage } from "./pages/requests/page";
import { NewRequest } from "./pages/requests/start";
import { Run } from "./pages/run/page";
import { FindBox, Matches } from "./pages/runs/find";
import { Runs } from "./pages/runs/list";
import { Schedules } from "./pages/schedules";
import { Schedule } from "./pages/schedules/page";
import { Delivery, Webhook, Webhooks } from "./pages/webhooks";
import { WorkerPage, Workers } from "./pages/workers";
import { Workflows } from "./pages/workflows/list";
import { Workflow } from "./pages/workflows/page";
import { useRoute } from "./routes";
import { Account, enter } from "./shell/account";
import { Login } from "./shell/login";
import { OutageNotice } from "./shell/outage";
import { type Entry, Sidebar } from "./shell/sidebar";

const FORMS: Entry = { path: "forms", title: "Forms", icon: "person", shows: ["ACL_USER_TASK"] };

const REQUESTS: Entry[] = [
  { path: "new", title: "New request", icon: "plus" },
  { path: "requests", title: "My requests", icon: "runs" },
];

/** Stands for the page of an address that cannot be decoded. */
const MALFORMED = "%";

const PAGES: Entry[][] = [
  [
    { path: "runs", title: "Runs", icon: "runs", shows: ["ACL_WORKFLOW"] },
    { path: "incidents", title: "Incidents", icon: "incidents", shows: ["ACL_WORKFLOW"] },
    { path: "queues", title: "Queues", icon: "queues", shows: ["ACL_TASK_WORKER_GROUP"] },
    FORMS,
  ],
  [
    { path: "workflows", title: "Workflows", icon: "workflows", shows: ["ACL_WORKFLOW"] },
    { path: "schedules", title: "Schedules", icon: "schedules", shows: ["ACL_WORKFLOW"] },
    { path: "events", title: "Events", icon: "event", shows: ["ACL_EXTERNAL_EVENT", "ACL_WORKFLOW_EVENT"] },
    { path: "webhooks", title: "Webhooks", icon: "event", shows: ["ACL_EXTERNAL_EVENT"] },
  ],
  [
    { path: "workers", title: "Workers", icon: "workers", shows: ["ACL_TASK_WORKER_GROUP"] },
    { path: "limits", title: "Limits", icon: "wait", shows: ["ACL_WORKFLOW"] },
    { path: "cluster", title: "Cluster", icon: "cluster" },
    { path: "access", title: "Access", icon: "access", shows: OF_CLUSTER },
  ],
];

/** After a reload during an outage, it is the last known caller, who keeps the menu and the typed values. */
function useCaller(): { caller?: Caller; trouble?: Error } {
  const { answer, trouble } = useCalled("konik.v1.Overview/GetCaller", {});
  const key = `caller/${session.tenant}`;
  useEffect(() => answer && store(key, answer), [answer]);
  const last = useMemo(() => stored<Caller>(key), []);
  return { caller: answer ?? (trouble instanceof Outage ? last : undefined), trouble };
}

/** A link to a run, or to a form if there is no inbox, takes a requester to the page of the root run. */
function ownRoute(route: string[] | undefined, entries: Entry[]): string[] | undefined {
  const [page, id] = route ?? [];
  const isRedirected = page === "runs" || (page === FORMS.path && !entries.includes(FORMS));
  return isRedirected && id ? ["requests", id.split(/[_~]/)[0]!] : route;
}

function Console({ loginError }: { loginError?: Error }) {
  const linked = useRoute();
  const { caller, trouble } = useCaller();
  const outage = useOutage();
  const isUnknown = trouble instanceof Refusal && trouble.code === "unauthenticated";
  const isReady = !isUnknown && !!(caller ?? trouble);
  const isReviewer = !!caller && hasOnlyForms(caller);
  const requests = caller && isRequester(caller) ? REQUESTS : [];
  const personal = requests.length > 0 && !maySee(caller, ["ACL_USER_TASK"]) ? requests : [FORMS, ...requests];
  const route = isReviewer && requests.length > 0 ? ownRoute(linked, personal) : linked;
  const isPersonal = personal.some(({ path }) => path === route?.[0]);
  const [page = "runs", ...rest] = isReviewer && !isPersonal ? [personal[0]!.path] : (route ?? [MALFORMED]);
  const menu = isReviewer ? [personal] : requests.length > 0 ? [requests, ...PAGES] : PAGES;
  const isOld = !!outage && (outage.isSilent || page !== "cluster");
  const [searches, count] = useState(0);
  const search = isReady && !isReviewer && (
    <FindBox current={page === "find" ? rest[0] : ""} repeat={() => count(searches + 1)} />
  );
  return (
    <CurrentCaller.Provider value={caller}>
      <Sidebar groups={isReady ? menu : []} current={page} search={search}>
        {(isReady || (isUnknown && (session.tokens ?? session.visitor))) && <Account />}
      </Sidebar>
      <div class={isOld ? "is-old" : ""}>
        {outage && <OutageNotice of={outage} isPageOld={isOld} />}
        <Trouble of={loginError} />
        {isUnknown && <Login trouble={trouble} hasExpired={!!caller} />}
        <IsReadOnly.Provider value={!!caller && isReader(caller) && page !== FORMS.path && !isPersonal}>
          {isReady &&
            (caller && !caller.acls?.acls ? (
              <NoAccess caller={caller} />
            ) : (
              <Page key={searches} name={page} rest={rest} />
            ))}
        </IsReadOnly.Provider>
      </div>
    </CurrentCaller.Provider>
  );
}

/** A caller who has permissions in just one other tenant is taken there. */
function NoAccess({ caller: { name, groups, tenants } }: { caller: Caller }) {
  const only = tenants?.length === 1 ? tenants[0] : undefined;
  useEffect(() => {
    if (only && only !== session.tenant) enter(only);
  }, [only]);
  return (
    <main>
      <Empty icon="access" title={`${name} has no permissions in the tenant ${session.tenant}.`}>
        An administrator can grant a role to you{groups && `, or to one of your groups: ${groups.join(", ")}`}.
      </Empty>
    </main>
  );
}

function Page({ name, rest }: { name: string; rest: string[] }) {
  const [first, second] = rest;
  if (name === "runs") return first ? <Run key={first} id={first} view={second} /> : <Runs />;
  if (name === "find" && first) return <Matches key={first} text={first} workflow={second} />;
  if (name === "bulk-jobs") return <JobList />;
  if (name === "incidents" && first && second) return <IncidentPage key={second} workflow={first} id={second} />;
  if (name === "incidents") return <Incidents workflow={first} />;
  if (name === "workflows")
    return first ? <Workflow key={first} name={first} showsTimes={second === "times"} /> : <Workflows />;
  if (name === "forms") {
    const id = parseFormId(rest.join("/")); // A run's id can have slashes, which a link need not escape.
    if (id) return <FormPage key={rest.join("/")} id={id} />;
    if (!first?.includes("~")) return <Inbox tab={first} />;
  }
  if (name === "new") return <NewRequest workflow={first} />;
  if (name === "requests") return first ? <RequestPage key={first} id={first} /> : <Requests />;
  if (name === "events") return <Events />;
  if (name === "webhooks" && first && second) return <Delivery key={second} id={second} />;
  if (name === "webhooks") return first ? <Webhook key={first} name={first} /> : <Webhooks />;
  if (name === "schedules") return first ? <Schedule key={first} id={first} /> : <Schedules />;
  if (name === "access") return <Access />;
  if (name === "workers") return first ? <WorkerPage key={first} id={first} /> : <Workers />;
  if (name === "queues")
    return first && second ? <QueuePage key={rest.join("/")} task={first} name={second} /> : <Queues />;
  if (name === "limits") return first ? <Limit key={rest.join("/")} name={first} keyName={second} /> : <Limits />;
  if (name === "cluster") return <Cluster />;
  return (
    <main>
      <Empty icon="search" title="There is no such page.">
        {name === MALFORMED && "The address has a stray %. Check that it is complete, and write a percent sign as %25."}
      </Empty>
    </main>
  );
}

followLogouts();
watchConnection();
const loginError = await finishLogin().then(
  () => undefined,
  (error: Error) => error,
);
// The address names the tenant, so that a copy of it leads to the same objects.
history.replaceState(null, "", `/?tenant=${session.tenant}${location.hash}`);
for (const storage of [sessionStorage, localStorage]) storage.setItem("tenant", session.tenant);
render(<Console loginError={loginError} />, document.getElementById("console")!);
