/** The page of one workflow: its picture, its versions, its tasks, and a form to start it. */

import { useEffect, useMemo, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useEveryPage, useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { useKept } from "../../api/kept";
import { useAllowed } from "../../api/permissions";
import { isTask, requirePlainInputs } from "../../api/specs";
import { Action } from "../../components/dialog";
import { Empty, Header, Trouble } from "../../components/layout";
import { secondsOf, Time } from "../../components/time";
import type { WfSpec, WfSpecId } from "../../contract";
import type { Values } from "../../fields/documents";
import { FileRoutes, filesAt } from "../../fields/files";
import { useInputs } from "../../fields/inputs";
import { link } from "../../routes";
import { Runs } from "../runs/list";
import { Schedules } from "../schedules";
import { Curl } from "./curl";
import { Diagram } from "./diagram";
import { Differences } from "./differences";
import { LiveVersions } from "./live_versions";
import { Tasks } from "./tasks";
import { Times } from "./times";
import { newestFirst, versionOf } from "./versions";

export function Workflow({ name, showsTimes }: { name: string; showsTimes: boolean }) {
  const showsCurl = useAllowed("ACL_WORKFLOW", ["READ", "RUN"], name);
  const versions = useEveryPage("littlehorse.LittleHorse/SearchWfSpec", { name });
  const ids = (versions.answer?.results ?? []).toSorted(newestFirst);
  const [chosen, choose] = useState(0);
  const [other, compare] = useState<number>();
  const id = ids[chosen];
  const spec = useLoaded(
    async () => (id ? call("littlehorse.LittleHorse/GetWfSpec", id) : undefined),
    [JSON.stringify(id)],
  );
  const before = useLoaded(
    async () => (other === undefined ? undefined : call("littlehorse.LittleHorse/GetWfSpec", ids[other]!)),
    [other],
  );
  const option = (each: WfSpecId, index: number) => <option value={index}>{versionOf(each)}</option>;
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
          <select value={chosen} onChange={(event) => choose(Number(event.currentTarget.value))}>
            {ids.map(option)}
          </select>
        </label>
        {ids.length > 1 && (
          <label>
            Compare with
            <select
              value={other ?? ""}
              onChange={({ currentTarget: { value } }) => compare(value ? Number(value) : undefined)}
            >
              <option value="">–</option>
              {ids.map(option)}
            </select>
          </label>
        )}
        {spec.answer && <Start spec={spec.answer} />}
      </Header>
      <Trouble of={versions.trouble ?? spec.trouble} />
      {ids.length > 1 && spec.answer && !isTask(name) && (
        <LiveVersions
          ids={ids}
          hasModule={!!spec.answer.module}
          choose={(id) => choose(ids.findIndex((each) => versionOf(each) === versionOf(id)))}
        />
      )}
      {spec.answer && before.answer && <Differences before={before.answer} after={spec.answer} />}
      {!isTask(name) && (
        <nav class="tabs" aria-label="Figures">
          <a href={link("workflows", name)} aria-current={showsTimes ? undefined : "page"}>
            Right now
          </a>
          <a href={link("workflows", name, "times")} aria-current={showsTimes ? "page" : undefined}>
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

async function delayMsOf(text: string): Promise<string | undefined> {
  if (!text.trim()) return undefined;
  const seconds = secondsOf(text);
  if (seconds === undefined) throw Error(`The delay ${text} is not a duration. Write 30s, 10m, 1h30m or 2d.`);
  // An older state machine would drop the delay, and begin at once.
  if (((await call("konik.v1.Overview/GetMachineVersion", {})).active ?? 0) < 4)
    throw Error("Finish the upgrade of the cluster before you delay a start.");
  return String(seconds * 1000);
}

function Start({ spec }: { spec: WfSpec }) {
  const inputs = useInputs(spec);
  const [delay, postpone] = useState("");
  // A file is uploaded for the id of its run, so the id is kept as long as the inputs are.
  const [kept, keep] = useKept<string>(`start/${spec.id?.name}`);
  const runId = useMemo(() => kept ?? crypto.randomUUID().replaceAll("-", ""), [kept]);
  const hasFiles = inputs.hasFiles && !isTask(spec.id?.name);
  useEffect(() => void (hasFiles && keep(runId)), [hasFiles, runId]);
  const start = async (variables: Values) => {
    const { name, majorVersion, revision } = spec.id!;
    await requirePlainInputs(name);
    const request = { wfSpecName: name, majorVersion, revision, variables, delayMs: await delayMsOf(delay) };
    const run = await call("littlehorse.LittleHorse/RunWf", { ...request, id: hasFiles ? runId : undefined });
    keep();
    location.hash = link("runs", idText(run.id));
  };
  return (
    <Action
      isPrimary
      name="Start"
      question={`A run of ${spec.id?.name} starts with these values.`}
      isIncomplete={inputs.isLoading}
      act={() => inputs.submit(start)}
      done={inputs.reset}
    >
      <Trouble of={inputs.trouble} />
      <FileRoutes.Provider value={{ upload: hasFiles ? filesAt("workflows", spec.id!.name!, runId) : undefined }}>
        {inputs.fields}
      </FileRoutes.Provider>
      <label>
        Delay
        <input
          value={delay}
          placeholder="none, or such as 1h30m"
          onInput={(event) => postpone(event.currentTarget.value)}
        />
      </label>
    </Action>
  );
}
