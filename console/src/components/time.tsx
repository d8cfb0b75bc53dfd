/** Timestamps in the browser's time zone, and durations in words. */

import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { currentOutage } from "../api/connection";

const CLOCK = { hour: "2-digit", minute: "2-digit", hourCycle: "h23", timeZoneName: "short" } as const;

/** The zone of the timestamps inside it, in place of the browser's. */
export const Zone = createContext<string | undefined>(undefined);

function formatsIn(timeZone?: string) {
  const format = (options: Intl.DateTimeFormatOptions) => new Intl.DateTimeFormat([], { ...options, timeZone });
  return {
    day: format({ dateStyle: "medium" }),
    year: format({ year: "numeric" }),
    today: format({ ...CLOCK, second: "2-digit" }),
    thisYear: format({ ...CLOCK, month: "short", day: "numeric" }),
    otherYear: format({ ...CLOCK, year: "numeric", month: "short", day: "numeric" }),
  };
}

/** By zone. A format is slow to make. */
const FORMATS = new Map<string | undefined, ReturnType<typeof formatsIn>>();

const UNITS = [
  { ms: 86_400_000, short: "d", long: "day" },
  { ms: 3_600_000, short: "h", long: "hour" },
  { ms: 60_000, short: "min", long: "minute" },
  { ms: 1000, short: "s", long: "second" },
];

/** A timestamp with its zone. The date is omitted if it is today's. */
export function timeText(of: string | number, zone?: string): string {
  const time = new Date(of);
  if (Number.isNaN(time.getTime())) return String(of);
  if (!FORMATS.has(zone)) FORMATS.set(zone, formatsIn(zone));
  const { day, year, today, thisYear, otherYear } = FORMATS.get(zone)!;
  if (day.format(time) === day.format()) return today.format(time);
  return (year.format(time) === year.format() ? thisYear : otherYear).format(time);
}

export function Time({ of }: { of?: string }) {
  const zone = useContext(Zone);
  if (!of) return <span class="faint">–</span>;
  return (
    <time dateTime={of} title={of}>
      {timeText(of, zone)}
    </time>
  );
}

/** The current time, updated every second. It stops during an outage, like the figures that it is compared with. */
export function useNow(): number {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick((count) => count + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return currentOutage()?.since ?? Date.now();
}

/** "in 3 minutes" or "2 hours ago". */
export function relativeText(of: string, now = Date.now()): string {
  const ahead = Date.parse(of) - now;
  if (Math.abs(ahead) < 1000) return "now";
  const { ms } = UNITS.find((unit) => Math.abs(ahead) >= unit.ms * 1.5) ?? UNITS.at(-1)!;
  const rounded = words(Math.round(Math.abs(ahead) / ms) * ms, 1, ms);
  return ahead > 0 ? `in ${rounded}` : `${rounded} ago`;
}

/** The distance from now, updated live. The tooltip has the timestamp. */
export function Relative({ of }: { of?: string }) {
  const now = useNow();
  if (!of) return <span class="faint">–</span>;
  return (
    <time dateTime={of} title={timeText(of)}>
      {relativeText(of, now)}
    </time>
  );
}

/** A timestamp, followed by its distance from now. */
export function Deadline({ of }: { of?: string }) {
  const now = useNow();
  return (
    <>
      <Time of={of} /> {of && <span class="faint">({relativeText(of, now)})</span>}
    </>
  );
}

/** How long something took, or has taken until now. */
export function took(from?: string, to?: string): string {
  return from ? duration((to ? Date.parse(to) : Date.now()) - Date.parse(from)) : "–";
}

/** Like `took`, but it keeps counting until `to` is set. */
export function Elapsed({ from, to }: { from?: string; to?: string }) {
  return to || !from ? <>{took(from, to)}</> : <Stopwatch from={from} />;
}

function Stopwatch({ from }: { from: string }) {
  return <>{duration(useNow() - Date.parse(from))}</>;
}

/** A measured duration, for tables: "250 ms", "1.5 s", "3 min 20 s". */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 10_000) return `${(ms / 1000).toFixed(1)} s`;
  return parts(ms, 2)
    .map(({ count, short }) => `${count} ${short}`)
    .join(" ");
}

/** A duration in words, in at most `most` units of at most `largestMs`: "30 days", "1 hour 30 minutes". */
export function words(ms: number, most = UNITS.length, largestMs = Infinity): string {
  if (ms < 60_000 && ms % 1000 !== 0) return ms < 1000 ? `${Math.round(ms)} ms` : `${ms / 1000} seconds`;
  const said = parts(ms, most, largestMs).map(({ count, long }) => `${count} ${long}${count === 1 ? "" : "s"}`);
  return said.join(" ") || "0 seconds";
}

/** The nonzero counts of the `most` largest units that fit. */
function parts(ms: number, most: number, largestMs = Infinity) {
  return UNITS.filter((unit) => unit.ms <= Math.min(ms, largestMs))
    .slice(0, most)
    .map((unit, index, all) => ({ ...unit, count: Math.floor((ms % (all[index - 1]?.ms ?? Infinity)) / unit.ms) }))
    .filter(({ count }) => count > 0);
}

const UNIT_SECONDS: Record<string, number> = { d: 86_400, h: 3600, m: 60, min: 60, s: 1 };

/** Parses a duration such as `1h30m`. Undefined if the text is none. */
export function secondsOf(text: string): number | undefined {
  if (!/^\s*(\d+\s*(d|h|min|m|s)\s*)+$/.test(text)) return undefined;
  return [...text.matchAll(/(\d+)\s*([a-z]+)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * UNIT_SECONDS[unit!]!,
    0,
  );
}
