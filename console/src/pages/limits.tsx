/** The limits with their backlogs, the keys of one limit, and the permits and waiters of one key. */

import { useState } from "preact/hooks";
import { call } from "../api/calls";
import { useCalled, useCurrent } from "../api/hooks";
import { idOf, idText } from "../api/ids";
import { Action, type Asked, Fields } from "../components/dialog";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../components/layout";
import { RunLink } from "../components/run_link";
import { runStatus, Status } from "../components/status";
import { Deadline, Elapsed, words } from "../components/time";
import type { LimitKey, LimitSettings, Permit } from "../contract";
import { link } from "../routes";

const PAGE = 1000;
const KEYS_SHOWN = 50;

const count = (of?: number | string) => Number(of ?? 0).toLocaleString();

function settingsText({ concurrent, rate, isNoLock }: LimitSettings = {}): string {
  if (concurrent === 0 || (rate && !Number(rate.count ?? 0))) return "paused";
  const kind = rate?.strict ? " (strict)" : rate?.burst ? ` (burst ${count(rate.burst)})` : "";
  const parts = [
    concurrent !== undefined && `${count(concurrent)} at once${isNoLock ? " (no lock)" : ""}`,
    rate && `${count(rate.count)} per ${words(Number(rate.periodMs))}${kind}`,
  ];
  return parts.filter(Boolean).join(", ") || "–";
}

export function Limits() {
  const { answer, trouble } = useCalled("konik.v1.Limits/ListLimits", { limit: PAGE });
  return (
    <main>
      <Header title="Limits" description="Each key of a limit has its own count and rate." />
      <Trouble of={trouble} />
      {answer && !answer.results && (
        <Empty icon="wait" title="There is no limit.">
          A <code>Limit</code> appears here when a workflow that uses it is deployed.
        </Empty>
      )}
      {answer?.results && (
        <Panel title="All limits" note={answer.bookmark && `the first ${count(PAGE)}`}>
          <table>
            <thead>
              <tr>
                <th>Limit</th>
                <th>Declared</th>
                <th>Override</th>
                <th class="number">Waiting</th>
                <th>Longest wait</th>
              </tr>
            </thead>
            <tbody>
              {answer.results.map(({ limit = {}, waiters, waitingSince }) => (
                <tr key={limit.name}>
                  <td>
                    <a href={link("limits", limit.name!)}>{limit.name}</a>
                  </td>
                  <td>{settingsText(limit.declared)}</td>
                  <td>
                    {settingsText(limit.override)}
                    {limit.exceptOverridden && ", except overridden keys"}
                  </td>
                  <td class="number">{count(waiters)}</td>
                  <td>{waitingSince ? <Elapsed from={waitingSince} /> : "–"}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Panel>
      )}
    </main>
  );
}

/** Without `keyName`, it shows the calls that have no key, and lists the other keys. */
export function Limit({ name, keyName }: { name: string; keyName?: string }) {
  const { answer, trouble, again } = useCalled("konik.v1.Limits/GetLimitKey", { id: { name, key: keyName } });
  const path = keyName ? <a href={link("limits", name)}>{name}</a> : <a href={link("limits")}>Limits</a>;
  const { holders, waiters, closedUntil } = answer?.key ?? {};
  const states = useRunStates(answer?.holders ?? []);
  const held = [...states.values()].filter((state) => state === "HELD").length;
  return (
    <main>
      <Header title={keyName ?? name} path={path} description={answer && settingsText(answer.settings)}>
        {answer && <Override name={name} keyName={keyName} done={again} />}
      </Header>
      <Trouble of={trouble} />
      {held > 0 && (
        <p class="notice bad">
          {held === 1 ? "1 run that uses this limit is" : `${count(held)} runs that use this limit are`} held after a
          failure. See <a href={link("incidents")}>Incidents</a>.
        </p>
      )}
      {(keyName || holders || waiters || closedUntil) && answer && (
        <Facts areTiles>
          <Fact name="In use">{count(holders)}</Fact>
          <Fact name="Waiting">{count(waiters)}</Fact>
          {closedUntil && (
            <Fact name="Closed by a task until">
              <Deadline of={closedUntil} />
            </Fact>
          )}
        </Facts>
      )}
      {answer?.holders && (
        <Permits title="Permits in use" of={answer.holders} total={Number(holders)} states={states} />
      )}
      {answer?.waiters && <Permits title="Waiters" of={answer.waiters} total={Number(waiters)} />}
      {answer && !keyName && <Keys name={name} isIdle={!holders && !waiters} />}
    </main>
  );
}

function runOf({ task, thread }: Permit): string {
  return idText((task ?? thread)?.wfRunId);
}

/** The state of each permit's run, by its id. A run that is deleted or may not be read has none. */
function useRunStates(permits: Permit[]): Map<string, string> {
  const ids = [...new Set(permits.map(runOf))];
  const { answer } = useCurrent(async () => {
    const runs = await Promise.allSettled(ids.map((id) => call("littlehorse.LittleHorse/GetWfRun", idOf(id))));
    return runs.flatMap((run) =>
      run.status === "fulfilled" ? [[idText(run.value.id), runStatus(run.value)] as const] : [],
    );
  }, [ids.join()]);
  return new Map(answer);
}

function Permits({
  title,
  of,
  total,
  states,
}: {
  title: string;
  of: Permit[];
  total: number;
  states?: Map<string, string>;
}) {
  return (
    <Panel title={title} note={total > of.length && `the first ${of.length}`}>
      <table>
        <thead>
          <tr>
            <th>Run</th>
            {states && <th>State</th>}
            <th>For</th>
            <th>Time</th>
            <th class="number">Priority</th>
            <th>Share</th>
            <th class="number">Cost</th>
          </tr>
        </thead>
        <tbody>
          {of.map(({ id, task, thread, since, priority, share, cost }) => (
            <tr key={id}>
              <td>
                <RunLink id={(task ?? thread)?.wfRunId} />
              </td>
              {states && (
                <td>{states.has(runOf({ task, thread })) && <Status of={states.get(runOf({ task, thread }))} />}</td>
              )}
              <td>{task ? "a task" : "a block"}</td>
              <td>
                <Elapsed from={since} />
              </td>
              <td class="number">{count(priority)}</td>
              <td>{share ?? "–"}</td>
              <td class="number">{count(cost)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function Keys({ name, isIdle }: { name: string; isIdle: boolean }) {
  const { answer, trouble } = useCalled("konik.v1.Limits/ListLimitKeys", { name, limit: PAGE });
  const load = (of: LimitKey) => Number(of.waiters ?? 0) + (of.holders ?? 0);
  const keys = (answer?.results ?? []).filter((each) => each.id?.key).toSorted((one, two) => load(two) - load(one));
  if (!answer) return <Trouble of={trouble} />;
  if (!keys.length) return isIdle ? <Empty icon="wait" title="Nothing uses this limit or waits for it." /> : null;
  const read = answer.bookmark ? `the first ${count(keys.length)}` : count(keys.length);
  return (
    <Panel title="Keys" note={keys.length > KEYS_SHOWN && `the busiest of ${read}`}>
      <table>
        <thead>
          <tr>
            <th>Key</th>
            <th class="number">In use</th>
            <th class="number">Waiting</th>
            <th>Override</th>
          </tr>
        </thead>
        <tbody>
          {keys.slice(0, KEYS_SHOWN).map(({ id, masked, holders, waiters, override }) => (
            <tr>
              <td>{masked ? id!.key : <a href={link("limits", name, id!.key!)}>{id!.key}</a>}</td>
              <td class="number">{count(holders)}</td>
              <td class="number">{count(waiters)}</td>
              <td>{settingsText(override)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

const SETTINGS: Asked[] = [
  { name: "concurrent", label: "At once", type: "INT", hint: "0 pauses it." },
  { name: "count", label: "Starts per period", type: "INT" },
  { name: "seconds", label: "Period in seconds", type: "INT", hint: "1 if it is empty." },
  { name: "burst", label: "Burst", type: "INT", hint: "Further starts after an idle time. None if it is empty." },
];

function settingsOf(texts: Record<string, string>): LimitSettings {
  const [concurrent, count, seconds, burst] = SETTINGS.map(({ name }) => {
    const text = texts[name]?.trim();
    if (text && !/^\d+$/.test(text)) throw Error(`${text} is not a whole number.`);
    return text || undefined;
  });
  if (!count && (seconds || burst)) throw Error("A period or a burst needs the starts per period.");
  if (!count && !concurrent) throw Error("Enter a number of calls at once, a rate, or both.");
  return {
    concurrent: concurrent ? Number(concurrent) : undefined,
    rate: count ? { count, burst, periodMs: `${seconds ?? 1}000` } : undefined,
  };
}

function Override({ name, keyName: key, done }: { name: string; keyName?: string; done: () => void }) {
  const [texts, change] = useState<Record<string, string>>({});
  const subject = key ? `the key ${key} of ${name}` : name;
  return (
    <>
      <Action
        name="Reset"
        question={`Removes the override of ${subject}, and opens it if a task has closed it.`}
        act={() => call("konik.v1.Limits/OverrideLimit", { name, key, reset: true })}
        done={done}
      />
      <Action
        name="Set"
        question={`Overrides the settings of ${subject} until you reset it, also across deploys. No permit is revoked.`}
        isPrimary
        act={async () => call("konik.v1.Limits/OverrideLimit", { name, key, settings: settingsOf(texts) })}
        done={done}
      >
        <Fields of={SETTINGS} values={texts} set={change} />
      </Action>
    </>
  );
}
