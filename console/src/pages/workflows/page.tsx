/** The page of one workflow: its picture, its versions and its tasks. */

import { useRef } from "preact/hooks";
import { call } from "../../api/calls";
import { useEveryPage, useLoaded } from "../../api/hooks";
import { useAllowed } from "../../api/permissions";
import { isTask } from "../../api/specs";
import { Empty, Header, Trouble } from "../../components/layout";
import { Time } from "../../components/time";
import type { WfSpecId } from "../../contract";
import { filtered, link, useQuery } from "../../routes";
import { Runs } from "../runs/list";
import { Schedules } from "../schedules";
import { Curl } from "./curl";
import { Diagram } from "./diagram";
import { Differences } from "./differences";
import { LiveVersions } from "./live_versions";
import { Start } from "./start";
import { Tasks } from "./tasks";
import { Times } from "./times";
import { newestFirst, versionOf } from "./versions";

export function Workflow({ name, showsTimes }: { name: string; showsTimes: boolean }) {
  const showsCurl = useAllowed("ACL_WORKFLOW", ["READ", "RUN"], name);
  const versions = useEveryPage("littlehorse.LittleHorse/SearchWfSpec", { name });
  const ids = (versions.answer?.results ?? []).toSorted(newestFirst);
  const [query, change] = useQuery<{ shown: string; compared: string }>({ shown: "", compared: "" });
  // A deploy must not change the version under the eyes of somebody who is about to start it.
  const newest = useRef<WfSpecId>(undefined);
  newest.current ??= ids[0];
  const version = query.shown || versionOf(newest.current);
  const id = ids.find((id) => versionOf(id) === version);
  const spec = useSpec(id);
  const before = useSpec(ids.find((id) => versionOf(id) === query.compared));
  const options = ids.map(versionOf).map((version) => <option key={version}>{version}</option>);
  const tab = (...path: string[]) => {
    const chosen = Object.entries(query).filter(([, value]) => value);
    return chosen.length > 0 ? filtered(link(...path), Object.fromEntries(chosen)) : link(...path);
  };
  if (versions.answer && ids.length === 0)
    return (
      <main>
        <Empty icon="search" title={`There is no workflow or task ${name}.`} />
      </main>
    );
  return (
    <main class={isTask(name) ? "of-task" : undefined}>
      <Header
        title={name}
        path={<a href={link("workflows")}>Workflows</a>}
        description={
          spec.answer && (
            <>
              Registered <Time of={spec.answer.createdAt} />
            </>
          )
        }
      >
        <label>
          Version
          <select value={version} onChange={(event) => change({ shown: event.currentTarget.value })}>
            {options}
          </select>
        </label>
        {ids.length > 1 && (
          <label>
            Compare with
            <select value={query.compared} onChange={(event) => change({ compared: event.currentTarget.value })}>
              <option value="">–</option>
              {options}
            </select>
          </label>
        )}
        {spec.answer && versionOf(spec.answer.id) === version && <Start spec={spec.answer} />}
      </Header>
      <Trouble of={versions.trouble ?? spec.trouble} />
      {versions.answer && !id && <Empty icon="search" title={`${name} has no version ${version}.`} />}
      {ids.length > 1 && spec.answer && !isTask(name) && (
        <LiveVersions ids={ids} hasModule={!!spec.answer.module} choose={(id) => change({ shown: versionOf(id) })} />
      )}
      {spec.answer && before.answer && <Differences before={before.answer} after={spec.answer} />}
      {!isTask(name) && (
        <nav class="tabs" aria-label="Figures">
          <a href={tab("workflows", name)} aria-current={showsTimes ? undefined : "page"}>
            Right now
          </a>
          <a href={tab("workflows", name, "times")} aria-current={showsTimes ? "page" : undefined}>
            Step times
          </a>
        </nav>
      )}
      {spec.answer && showsTimes && <Times key={JSON.stringify(spec.answer.id)} spec={spec.answer} />}
      {spec.answer && !showsTimes && (
        <Diagram key={JSON.stringify(spec.answer.id)} spec={spec.answer} before={before.answer} />
      )}
      {spec.answer && <Tasks key={JSON.stringify(id)} spec={spec.answer} />}
      {spec.answer && showsCurl && <Curl name={name} versions={ids.length} />}
      <Schedules workflow={name} />
      <Runs key={name} workflow={name} />
    </main>
  );
}

function useSpec(id?: WfSpecId) {
  return useLoaded(async () => id && call("littlehorse.LittleHorse/GetWfSpec", id), [JSON.stringify(id)]);
}
