/** The panel beside the picture, which describes the selected vertex. */

import type { ComponentChildren } from "preact";
import { Icon } from "../components/icons";
import type { Vertex } from "./model";
import { KIND_ICONS, type Mark, nameOf } from "./picture";
import { type Line, lineNumber, type Source } from "./source";

const CONTEXT_LINES = 3;

/** `mark` has the line that has failed, which is then the only one that is highlighted. */
export function Inspector(props: { vertex: Vertex; source: Source; mark?: Mark; children?: ComponentChildren }) {
  const { vertex, source, mark } = props;
  const failed = vertex.lines.find(({ place }) => place === mark?.failedAt);
  const place = (failed ?? vertex.lines[0])?.place;
  return (
    <section class="inspector" aria-label="Step" tabIndex={0}>
      <h2>
        <Icon name={KIND_ICONS[vertex.kind]} />{" "}
        <span>{vertex.kind === "code" && !vertex.title ? "code" : nameOf(vertex)}</span>
        <span class="faint">{place}</span>
      </h2>
      {vertex.lines.some((line) => line.text) && (
        <Listing
          lines={excerpt(vertex.lines, source)}
          marked={failed ? [failed] : vertex.lines}
          mood={failed && mark?.mood}
        />
      )}
      {props.children}
    </section>
  );
}

/** The lines with their neighbours as they were written, if the WfSpec has them. */
function excerpt(lines: Line[], source: Source): Line[] {
  const written = source.functionAt(lines[0]!.place);
  if (!written || !lines.every(({ place }) => written.some((line) => line.place === place))) return lines;
  const numbers = lines.map(({ place }) => lineNumber(place));
  const [first, last] = [Math.min(...numbers) - CONTEXT_LINES, Math.max(...numbers) + CONTEXT_LINES];
  const near = written.filter(({ place }) => lineNumber(place) >= first && lineNumber(place) <= last);
  const indent = Math.min(...near.map(({ text }) => text.search(/\S/)).filter((column) => column >= 0));
  return near.map(({ place, text }) => ({ place, text: text.slice(indent) }));
}

/** Source code with line numbers. `mood` colours the marked lines. */
export function Listing({ lines, marked = [], mood = "" }: { lines: Line[]; marked?: Line[]; mood?: string }) {
  return (
    <div class="listing">
      {lines.map(({ place, text }) => (
        <code class={marked.some((line) => line.place === place) ? `marked ${mood && `failed ${mood}`}` : ""}>
          <i>{lineNumber(place) || ""}</i>
          <span style={{ "--indent": `${Math.max(0, text.search(/\S/))}ch` }}>{text}</span>
        </code>
      ))}
    </div>
  );
}
