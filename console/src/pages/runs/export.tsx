/** Exports all runs that match the list's filter. */

import { useState } from "preact/hooks";
import { useLoaded } from "../../api/hooks";
import { Export } from "../../components/export";
import type { WfSpec } from "../../contract";
import { schemasOf } from "../../fields/inputs";
import { type Field, parseSchema } from "../../fields/schema";
import type { Search } from "./search";

/** A class can contain itself. */
const DEPTH_MAX = 3;

function pathsIn(record: Field, depth: number): string[] {
  return record.parts().flatMap(({ name, field }) => {
    const inner = field.kind === "record" && depth > 1 ? pathsIn(field, depth - 1) : [];
    return inner.length > 0 ? inner.map((path) => `${name}.${path}`) : name;
  });
}

/** `spec` is the latest version of the chosen workflow. Without one, the file has all inputs. */
export function RunsExport({ search, spec }: { search: Search; spec?: WfSpec }) {
  const schemas = useLoaded(async () => spec && schemasOf(spec.id!), [JSON.stringify(spec?.id)]).answer;
  const [leftOut, leaveOut] = useState<string[]>([]);
  const names = spec ? pathsIn(parseSchema(schemas?.inputs), DEPTH_MAX) : [];
  const chosen = names.filter((name) => !leftOut.includes(name));
  return (
    <details>
      <summary>Export all matching runs</summary>
      <div class="filters" role="group" aria-label="Exported inputs">
        {names.map((name) => (
          <label class="check" key={name}>
            <input
              type="checkbox"
              checked={chosen.includes(name)}
              disabled={chosen.length === 1 && chosen.includes(name)}
              onChange={() => leaveOut(names.filter((other) => chosen.includes(other) === (other === name)))}
            />
            {name}
          </label>
        ))}
        <Export list={{ runs: { search, inputs: chosen.length < names.length ? chosen : [] } }} />
      </div>
    </details>
  );
}
