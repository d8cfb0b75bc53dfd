/** The checkpoints of a task, among them the model and tool calls of an agent. */

import { useRef, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { Value } from "../../components/values";
import type { Checkpoint, TaskRun, VariableValue } from "../../contract";

const AT_ONCE = 50;

/** The key that `sdk/agents/journal.py` gives to a call. */
const AGENT_KEY = /^key (model|tool|graph) \d+ \d (.*)$/s;

interface Row {
  /** `graph` is LangGraph's own state, which is not shown. */
  kind?: string;
  name: string;
  arguments?: string;
  result?: VariableValue;
}

export function Checkpoints({ task }: { task: TaskRun }) {
  const total = task.totalCheckpoints ?? 0;
  const [count, extend] = useState(AT_ONCE);
  const known = useRef(new Map<string, Row>()).current; // A checkpoint never changes.
  // While an attempt runs, the cluster unmasks them for anybody who could be its worker.
  const isMasked = task.masked || task.attempts?.some((each) => each.maskedValue);
  const wanted = isMasked ? 0 : Math.min(count, total);
  const rowAt = async (checkpointNumber: number) => {
    const key = `${task.id!.taskGuid}/${checkpointNumber}`;
    if (!known.has(key))
      known.set(
        key,
        rowOf(await call("littlehorse.LittleHorse/GetCheckpoint", { taskRun: task.id, checkpointNumber })),
      );
    return known.get(key)!;
  };
  const { answer = [], trouble } = useLoaded(
    () => Promise.all(Array.from({ length: wanted }, (_, number) => rowAt(number))),
    [task.id!.taskGuid, wanted],
  );
  if (!total) return null;
  return (
    <section class="checkpoints" aria-label="Checkpoints">
      <p class="summary">
        <b>Checkpoints</b> {isMasked && <Value masked />}
      </p>
      {trouble && <p class="trouble">{trouble.message}</p>}
      {!isMasked && (
        <ol>
          {answer
            .filter((row) => row.kind !== "graph")
            .map((row) => (
              <li>
                <p>
                  <span class="faint">{row.kind}</span> <b>{row.name}</b>{" "}
                  {row.arguments && <Value of={{ str: row.arguments }} />}
                </p>
                <Value of={row.result} />
              </li>
            ))}
        </ol>
      )}
      {!isMasked && total > count && (
        <button class="small" onClick={() => extend(count + AT_ONCE)}>
          Show later checkpoints
        </button>
      )}
    </section>
  );
}

/** Any worker can store any label and value, so each part may be missing or have another type. */
function rowOf({ logs, value }: Checkpoint): Row {
  const name = stringsIn(logs).name ?? logs ?? "";
  const [, kind, called] = AGENT_KEY.exec(name) ?? [];
  if (!kind) return { name: name.replace(/^key | [0-9a-f]{16}$/, ""), result: value };
  const record = stringsIn(value?.str);
  const result = record.shown === undefined ? value : { str: record.shown };
  return { kind, name: called!, arguments: record.arguments, result: kind === "graph" ? undefined : result };
}

/** The string fields of a JSON object. */
function stringsIn(json = ""): Record<string, string | undefined> {
  try {
    return Object.fromEntries(Object.entries<string>(JSON.parse(json)).filter(([, each]) => typeof each === "string"));
  } catch {
    return {};
  }
}
