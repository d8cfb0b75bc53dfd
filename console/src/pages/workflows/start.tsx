/** The dialog that starts a run of one version. */

import { useEffect, useMemo } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { idText } from "../../api/ids";
import { useKept } from "../../api/kept";
import { useRunDenial } from "../../api/permissions";
import { isTask, obstacleToInputs, requirePlainInputs } from "../../api/specs";
import { requireVersion } from "../../api/upgrade";
import { Dialog, Opener } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import { secondsOf } from "../../components/time";
import type { WfSpec } from "../../contract";
import type { Values } from "../../fields/documents";
import { FileRoutes, filesAt } from "../../fields/files";
import { useInputs } from "../../fields/inputs";
import { link } from "../../routes";
import { versionOf } from "./versions";

export function Start({ spec }: { spec: WfSpec }) {
  const name = spec.id?.name;
  const parent = spec.parentWfSpec?.wfSpecName;
  const ofInputs = useLoaded(() => obstacleToInputs(name), [name]).answer;
  const obstacle = parent ? `It starts only as the child of a run of ${parent}.` : ofInputs;
  return (
    <Opener name="Start" isPrimary obstacle={useRunDenial(name) ?? obstacle}>
      <StartDialog spec={spec} />
    </Opener>
  );
}

async function delayMsOf(text: string): Promise<string | undefined> {
  if (!text) return undefined;
  const seconds = secondsOf(text);
  if (seconds === undefined) throw Error(`The delay ${text} is not a duration. Write 30s, 10m, 1h30m or 2d.`);
  await requireVersion(4, "delay a start");
  return String(seconds * 1000);
}

function StartDialog({ spec }: { spec: WfSpec }) {
  // JSON omits a zero, and a request without a version starts the newest one.
  const { name = "", majorVersion = 0, revision = 0 } = spec.id!;
  const inputs = useInputs(spec);
  // A file is uploaded for the id of its run, so the id is kept as long as the inputs are.
  const [kept, keep] = useKept<string>(`start/${name}`);
  const runId = useMemo(() => kept ?? crypto.randomUUID().replaceAll("-", ""), [kept]);
  const hasFiles = inputs.hasFiles && !isTask(name);
  useEffect(() => void (hasFiles && keep(runId)), [hasFiles, runId]);
  const start = async (variables: Values, delay: string) => {
    await requirePlainInputs(name);
    const request = { wfSpecName: name, majorVersion, revision, variables, delayMs: await delayMsOf(delay) };
    const run = await call("littlehorse.LittleHorse/RunWf", { ...request, id: hasFiles ? runId : undefined });
    location.hash = link("runs", idText(run.id));
  };
  return (
    <Dialog
      question={`A run of ${name} starts in version ${versionOf(spec.id)}, with these values.`}
      initial={{ delay: "" }}
      isIncomplete={inputs.isLoading}
      act={(_, { values }) => inputs.submit((variables) => start(variables, values.delay))}
    >
      {({ values, set }) => (
        <>
          <Trouble of={inputs.trouble} />
          <FileRoutes.Provider value={{ upload: hasFiles ? filesAt("workflows", name, runId) : undefined }}>
            {inputs.fields}
          </FileRoutes.Provider>
          <label>
            Delay
            <input
              value={values.delay}
              placeholder="none, or such as 1h30m"
              onInput={(event) => set({ delay: event.currentTarget.value })}
            />
          </label>
        </>
      )}
    </Dialog>
  );
}
