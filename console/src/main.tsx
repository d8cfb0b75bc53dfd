/** The console's pages and their routes. */

import { render } from "preact";
import { caller, Refusal } from "./api/calls";
import { useCalled } from "./api/hooks";
import { finishLogin } from "./api/login";
import { CurrentPrincipal } from "./api/permissions";
import { Empty, Trouble } from "./components/layout";
import { Access } from "./pages/access";
import { Cluster } from "./pages/cluster";
import { Events } from "./pages/events";
import { IncidentPage, Incidents } from "./pages/incidents/page";
import { Limit, Limits } from "./pages/limits";
import { QueuePage, Queues } from "./pages/queues/page";
import { Run } from "./pages/run/page";
import { Runs } from "./pages/runs/list";
import { Schedules } from "./pages/schedules";
import { Schedule } from "./pages/schedules/page";
import { People, Task } from "./pages/user_tasks";
import { WorkerPage, Workers } from "./pages/workers";
import { Workflows } from "./pages/workflows/list";
import { Workflow } from "./pages/workflows/page";
import { useRoute } from "./routes";
import { Login } from "./shell/login";
import { type Entry, Sidebar } from "./shell/sidebar";

const PAGES: Entry[][] = [
  [
    { path: "runs", title: "Runs", icon: "runs" },
    { path: "incidents", title: "Incidents", icon: "incidents" },
    { path: "queues", title: "Queues", icon: "queues" },
    { path: "people", title: "Forms", icon: "person" },
  ],
  [
    { path: "workflows", title: "Workflows", icon: "workflows" },
    { path: "schedules", title: "Schedules", icon: "schedules" },
    { path: "events", title: "Events", icon: "event" },
  ],
  [
    { path: "workers", title: "Workers", icon: "workers" },
    { path: "limits", title: "Limits", icon: "wait" },
    { path: "cluster", title: "Cluster", icon: "cluster" },
    { path: "access", title: "Access", icon: "access" },
  ],
];

function Console({ loginError }: { loginError?: Error }) {
  const [page = "runs", ...rest] = useRoute();
  const me = useCalled("littlehorse.LittleHorse/Whoami", {});
  const isUnknown = me.trouble instanceof Refusal && me.trouble.code === "unauthenticated";
  return (
    <CurrentPrincipal.Provider value={me.answer}>
      <Sidebar
        groups={PAGES}
        current={page}
        user={caller.token && !isUnknown ? (me.answer?.id?.id ?? "") : undefined}
      />
      <div>
        <Trouble of={loginError} />
        {isUnknown ? <Login trouble={me.trouble} /> : <Page name={page} rest={rest} />}
      </div>
    </CurrentPrincipal.Provider>
  );
}

function Page({ name, rest }: { name: string; rest: string[] }) {
  const [first, second] = rest;
  if (name === "runs") return first ? <Run key={first} id={first} /> : <Runs />;
  if (name === "incidents" && first && second) return <IncidentPage key={second} workflow={first} id={second} />;
  if (name === "incidents") return <Incidents workflow={first} />;
  if (name === "workflows") return first ? <Workflow key={first} name={first} /> : <Workflows />;
  if (name === "people") return first && second ? <Task key={first + second} run={first} guid={second} /> : <People />;
  if (name === "events") return <Events />;
  if (name === "schedules") return first ? <Schedule key={first} id={first} /> : <Schedules />;
  if (name === "access") return <Access />;
  if (name === "workers") return first ? <WorkerPage key={first} id={first} /> : <Workers />;
  if (name === "queues")
    return first && second ? <QueuePage key={rest.join("/")} task={first} name={second} /> : <Queues />;
  if (name === "limits") return first ? <Limit key={rest.join("/")} name={first} keyName={second} /> : <Limits />;
  if (name === "cluster") return <Cluster />;
  return (
    <main>
      <Empty icon="search" title="There is no such page." />
    </main>
  );
}

const loginError = await finishLogin().then(
  () => undefined,
  (error: Error) => error,
);
render(<Console loginError={loginError} />, document.getElementById("console")!);
