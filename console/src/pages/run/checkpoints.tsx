/** The checkpoints of a task, among them the model and tool calls of an agent. */

import { useRef, useState } from "preact/hooks";
import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { Value } from "../../components/values";
import type { Checkpoint, TaskRun, VariableValue } from "../../contract";

const AT_ONCE = 50;

/** The key that `sdk/agents/journal.py` gives to a call. */
const AGENT_KEY = /^key (model|tool|graph) \d+ \d (.*)$/s;

export interface CheckpointRow {
  /** `graph` is LangGraph's own state, which is not shown. */
  kind?: string;
  name: string;
  arguments?: string;
  result?: VariableValue;
  /** When it was stored. */
  time?: string;
  /** How long an agent's call took. A sealed or stored value hides it. */
  ms?: number;
}

/** While an attempt runs, the cluster unmasks its checkpoints for anybody who could be its worker. */
export const isMasked = (task: TaskRun) => Boolean(task.masked || task.attempts?.some((each) => each.maskedValue));

/** Returns a function that loads a range of a task's checkpoints, each only once. A checkpoint never changes. */
export function useCheckpoints(): (task: TaskRun, from: number, to: number) => Promise<CheckpointRow[]> {
  const known = useRef(new Map<string, CheckpointRow>()).current;
  const rowAt = async (task: TaskRun, checkpointNumber: number) => {
    const key = `${task.id!.taskGuid}/${checkpointNumber}`;
    if (!known.has(key)) {
      const checkpoint = await call("littlehorse.LittleHorse/GetCheckpoint", { taskRun: task.id, checkpointNumber });
      known.set(key, { ...rowOf(checkpoint), time: checkpoint.createdAt });
    }
    return known.get(key)!;
  };
  return (task, from, to) =>
    Promise.all(Array.from({ length: isMasked(task) ? 0 : to - from }, (_, index) => rowAt(task, from + index)));
}

export function Checkpoints({ task }: { task: TaskRun }) {
  const total = task.totalCheckpoints ?? 0;
  const [count, extend] = useState(AT_ONCE);
  const [load, masked, wanted] = [useCheckpoints(), isMasked(task), Math.min(count, total)];
  const { answer = [], trouble } = useLoaded(() => load(task, 0, wanted), [task.id!.taskGuid, wanted, masked]);
  if (!total) return null;
  return (
    <section class="checkpoints" aria-label="Checkpoints">
      <p class="summary">
        <b>Checkpoints</b> {masked && <Value masked />}
      </p>
      {trouble && <p class="trouble">{trouble.message}</p>}
      {!masked && (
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
      {!masked && total > count && (
        <button class="small" onClick={() => extend(count + AT_ONCE)}>
          Show later checkpoints
        </button>
      )}
    </section>
  );
}

/** Any worker can store any label and value, so each part may be missing or have another type. */
function rowOf({ logs, value }: Checkpoint): CheckpointRow {
  const name = stringsIn(logs).name ?? logs ?? "";
  const [, kind, called] = AGENT_KEY.exec(name) ?? [];
  if (!kind) return { name: name.replace(/^key | [0-9a-f]{16}$/, ""), result: value };
  const record = stringsIn(value?.str);
  const result = record.shown === undefined ? value : { str: record.shown };
  const ms = Number(fieldsIn(value?.str).ms) || undefined;
  return { kind, name: called!, arguments: record.arguments, result: kind === "graph" ? undefined : result, ms };
}

/** The string fields of a JSON object. */
function stringsIn(json?: string): Record<string, string | undefined> {
  const fields = Object.entries(fieldsIn(json));
  return Object.fromEntries(fields.filter((each): each is [string, string] => typeof each[1] === "string"));
}

function fieldsIn(json = ""): Record<string, unknown> {
  try {
    return { ...JSON.parse(json) };
  } catch {
    return {};
  }
}
