/** The rules of time zones, as the browser has them. */

import type { TimeZone } from "../../contract";

const DAY_S = 86_400;
const END_S = Date.UTC(2100, 0) / 1000;

export const ZONES = ["UTC", ...Intl.supportedValuesOf("timeZone").filter((zone) => zone !== "UTC")];

/** A schedule brings its own rules, so the browser need not know its zone. Times are then shown in UTC. */
export function shownZone(name: string): string {
  try {
    new Intl.DateTimeFormat([], { timeZone: name });
    return name;
  } catch {
    return "UTC";
  }
}

/** A function from a time to the zone's offset, both in seconds. */
function offsetsOf(name: string): (seconds: number) => number {
  const format = new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
  return (seconds) => {
    const found = /GMT([-+])(\d+):(\d+)(?::(\d+))?/.exec(format.format(seconds * 1000));
    if (!found) return 0;
    return (found[1] === "-" ? -1 : 1) * (Number(found[2]) * 3600 + Number(found[3]) * 60 + Number(found[4] ?? 0));
  };
}

/** What the zone's clock shows at that time, such as `2027-01-30T02:30`. */
export function wallTime(ms: number, zone: string): string {
  return new Date(ms + offsetsOf(zone)(ms / 1000) * 1000).toISOString().slice(0, 16);
}

/** The inverse of `wallTime`. */
export function timeOf(wall: string, zone: string): number {
  const offsetAt = offsetsOf(zone);
  const seconds = Date.parse(`${wall}Z`) / 1000;
  return (seconds - offsetAt(seconds - offsetAt(seconds))) * 1000;
}

/** The table from 1970 to 2100. Browsers do not tell its version, so any rules from the SDK replace it. */
export function rulesOf(name: string): TimeZone {
  const offsetAt = offsetsOf(name);
  const transitions: string[] = [];
  const offsets = [offsetAt(0)];
  for (let day = 0; day < END_S; day += DAY_S) {
    const before = offsets.at(-1);
    if (offsetAt(day + DAY_S) === before) continue;
    let [unchanged, changed] = [day, day + DAY_S];
    while (changed - unchanged > 1) {
      const middle = Math.floor((unchanged + changed) / 2);
      if (offsetAt(middle) === before) unchanged = middle;
      else changed = middle;
    }
    transitions.push(String(changed));
    offsets.push(offsetAt(changed));
  }
  return { name, transitions, offsets };
}
