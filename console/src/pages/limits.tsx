/** The limits with their backlogs, the keys of one limit, and the permits and waiters of one key. */

import { call } from "../api/calls";
import { useCalled, useCurrent } from "../api/hooks";
import { idOf, idText } from "../api/ids";
import { useDenial } from "../api/permissions";
import { Action, type Asked, type Confirmed, Fields } from "../components/dialog";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../components/layout";
import { Pager, usePages } from "../components/pager";
import { RunLink } from "../components/run_link";
import { runStatus, Status } from "../components/status";
import { Deadline, Elapsed, words } from "../components/time";
import type { LimitKey, LimitKeyDetails, LimitSettings, Permit } from "../contract";
import { link } from "../routes";

const KEYS_READ = 1000;
const PAGE_LIMITS = 50;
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
  const pages = usePages();
  const { answer, trouble } = useCalled("konik.v1.Limits/ListLimits", { limit: PAGE_LIMITS, bookmark: pages.bookmark });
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
        <Panel title="All limits">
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
      <Pager of={pages} next={answer?.bookmark} label="Limits" />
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
  const isSample = Number(holders ?? 0) > (answer?.holders?.length ?? 0);
  const which = keyName ? "" : " without a key";
  return (
    <main>
      <Header title={keyName ?? name} path={path} description={answer && settingsText(answer.settings)}>
        {answer && <Override name={name} keyName={keyName} current={answer} done={again} />}
      </Header>
      <Trouble of={trouble} />
      {held > 0 && (
        <p class="notice bad">
          {isSample && "At least "}
          {held === 1 ? "1 run that uses this limit is" : `${count(held)} runs that use this limit are`} held after a
          failure. See <a href={link("incidents")}>Incidents</a>.
        </p>
      )}
      {(keyName || holders || waiters || closedUntil) && answer && (
        <Facts areTiles>
          <Fact name={`In use${which}`}>{count(holders)}</Fact>
          <Fact name={`Waiting${which}`}>{count(waiters)}</Fact>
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
  const { answer, trouble } = useCalled("konik.v1.Limits/ListLimitKeys", { name, limit: KEYS_READ });
  const load = (of: LimitKey) => Number(of.waiters ?? 0) + (of.holders ?? 0);
  const keys = (answer?.results ?? []).filter((key) => key.id?.key).toSorted((one, two) => load(two) - load(one));
  if (!answer) return <Trouble of={trouble} />;
  if (!keys.length) return isIdle ? <Empty icon="wait" title="Nothing uses this limit or waits for it." /> : null;
  const read = answer.bookmark ? `the first ${count(keys.length)}` : count(keys.length);
  return (
    <Panel title="Keys" note={(keys.length > KEYS_SHOWN || answer.bookmark) && `the busiest of ${read}`}>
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
  { name: "seconds", label: "Period in seconds", type: "DOUBLE", hint: "1 if it is empty." },
  { name: "burst", label: "Burst", type: "INT", hint: "Further starts after an idle time. None if it is empty." },
];

type Texts = Record<"concurrent" | "count" | "seconds" | "burst", string>;

function textsOf({ concurrent, rate }: LimitSettings = {}): Texts {
  return {
    concurrent: String(concurrent ?? ""),
    count: rate ? (rate.count ?? "0") : "",
    seconds: rate ? String(Number(rate.periodMs) / 1000) : "",
    // A rate that is not strict and names no burst has one as large as its count.
    burst: rate?.burst ?? ((!rate?.strict && rate?.count) || ""),
  };
}

function wholeNumber(label: string, text: string): string {
  if (!/^\d{1,9}$/.test(text))
    throw Error(`${label}: write a whole number from 0 to 999999999. Reset removes an override.`);
  return text;
}

function rateOf({ count, seconds, burst }: Texts): LimitSettings["rate"] {
  const periodMs = Math.round(Number(seconds || 1) * 1000);
  if (!(periodMs >= 1)) throw Error("Period in seconds: write a number of at least 0.001, such as 60.");
  return {
    count: wholeNumber("Starts per period", count),
    periodMs: String(periodMs),
    burst: wholeNumber("Burst", burst || "0"),
  };
}

/** A setting that the user has left alone gets no override, so that it still follows the code. */
function overrideOf({ values, changes: { concurrent, ...ofRate } }: Confirmed<Texts>): LimitSettings {
  return {
    concurrent: concurrent === undefined ? undefined : Number(wholeNumber("At once", concurrent)),
    rate: Object.keys(ofRate).length > 0 ? rateOf(values) : undefined,
  };
}

function Override(props: { name: string; keyName?: string; current: LimitKeyDetails; done: () => void }) {
  const { name, keyName: key, current } = props;
  const listed = useCalled("konik.v1.Limits/ListLimits", { name });
  const limit = listed.answer?.results?.[0]?.limit;
  const denial = useDenial("ACL_WORKFLOW", "WRITE_METADATA", name);
  const subject = key ? `the key ${key} of ${name}` : name;
  const canReset = [current.key, key ? undefined : limit].some(
    (part) => Object.keys(part?.override ?? {}).length > 0 || part?.closedUntil,
  );
  const done = () => (props.done(), listed.again());
  const set = async (_: string, confirmed: Confirmed<Texts>) => {
    if (Object.keys(confirmed.changes).length === 0) return;
    await call("konik.v1.Limits/OverrideLimit", { name, key, settings: overrideOf(confirmed) });
  };
  return (
    <>
      <Action
        name="Reset"
        question={`Removes the override of ${subject}, and opens it if a task has closed it.`}
        obstacle={denial ?? (canReset ? undefined : `There is no override of ${subject}, and no task has closed it.`)}
        act={() => call("konik.v1.Limits/OverrideLimit", { name, key, reset: true })}
        done={done}
      />
      <Action
        name="Set"
        question={`What you change overrides the settings of ${subject} until you reset it, also across deploys. No permit is revoked.`}
        isPrimary
        obstacle={denial}
        initial={textsOf(current.settings)}
        act={set}
        done={done}
      >
        {(draft) => <Fields of={SETTINGS} {...draft} />}
      </Action>
    </>
  );
}
