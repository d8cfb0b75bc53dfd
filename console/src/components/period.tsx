/** The choice of a period: the latest days, or a range of dates in the browser's time zone. */

import { useMemo } from "preact/hooks";
import { useQuery } from "../routes";

const DAY_MS = 86_400_000;
const DAYS = { "last 24 hours": 1, "last 7 days": 7, "last 30 days": 30, "at any time": 0, "between dates": 0 };

interface Chosen {
  name: keyof typeof DAYS;
  first?: string;
  last?: string;
}

function midnight(date: string | undefined, daysLater: number): string | undefined {
  if (!date) return undefined;
  const time = new Date(`${date}T00:00`);
  time.setDate(time.getDate() + daysLater);
  return time.toJSON();
}

function boundsOf({ name, first, last }: Chosen): { since?: string; until?: string } {
  if (DAYS[name]) return { since: new Date(Date.now() - DAYS[name] * DAY_MS).toJSON() };
  return { since: midnight(first, 0), until: midnight(last, 1) };
}

/** `until` is exclusive. The bounds do not move with the clock, so that a search's bookmarks stay valid. */
export function usePeriod(label: string, initial: Chosen["name"]) {
  const [{ period, first, last }, choose] = useQuery({ period: initial as string, first: "", last: "" });
  const chosen = { name: Object.hasOwn(DAYS, period) ? (period as Chosen["name"]) : initial, first, last };
  const bounds = useMemo(() => boundsOf(chosen), [JSON.stringify(chosen)]);
  const date = (title: string, key: "first" | "last") => (
    <label>
      {title}
      <input
        type="date"
        max="9999-12-30"
        defaultValue={chosen[key]}
        onChange={(event) => choose({ [key]: event.currentTarget.value })}
      />
    </label>
  );
  const fields = (
    <>
      <label>
        {label}
        <select
          value={chosen.name}
          onChange={(event) => choose({ period: event.currentTarget.value, first: "", last: "" })}
        >
          {Object.keys(DAYS).map((name) => (
            <option>{name}</option>
          ))}
        </select>
      </label>
      {chosen.name === "between dates" && [date("First day", "first"), date("Last day", "last")]}
    </>
  );
  const isReversed = !!chosen.first && !!chosen.last && chosen.first > chosen.last;
  return { ...bounds, fields, trouble: isReversed ? Error("The first day is after the last day.") : undefined };
}
