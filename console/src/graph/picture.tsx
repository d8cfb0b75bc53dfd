/** Draws a flow: boxes as HTML, so that they are ordinary buttons, and edges as SVG. */

import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { Icon, type IconName } from "../components/icons";
import { type Kind, phrase } from "./labels";
import { CODE_LINES_MAX, labelOf, type Layout, layOut, type Route } from "./layout";
import { edgeId, type Flow, type Vertex } from "./model";
import type { Box } from "./routing";
import { type Line, lineNumber } from "./source";
import { Viewport } from "./viewport";

export const KIND_ICONS: Record<Kind, IconName> = {
  task: "task",
  undo: "undo",
  event: "event",
  form: "person",
  sleep: "clock",
  wait: "wait",
  workflow: "workflows",
  publish: "publish",
  send: "publish",
  parallel: "parallel",
  thread: "parallel",
  code: "code",
  start: "runs",
  end: "check",
  restart: "retry",
  fail: "incidents",
};

/** The kinds whose names do not explain themselves. */
const PREFIXED = new Set<Kind>(["undo", "sleep", "wait", "publish", "send", "thread"]);

/** How a page decorates a vertex. */
export interface Mark {
  mood?: string;
  /** For screen readers, which do not get the colour. */
  status?: string;
  /** A few words in the box, such as a duration. */
  note?: ComponentChildren;
  /** Replaces the source line in the box. */
  caption?: string;
  /** The place of the line that has failed. */
  failedAt?: string;
  /** Drawn on the corner of the box. */
  badges?: ComponentChildren;
}

interface Decoration {
  marks: Map<string, Mark>;
  /** The edges that a run has taken, by `edgeId`. With it, everything else is drawn as not reached. */
  taken?: Set<string>;
  selected?: string;
  select: (vertex: Vertex) => void;
}

/** The view follows the vertex `current`, until the user moves it. */
export function Picture({ flow, current, ...decoration }: Decoration & { flow: Flow; current?: string }) {
  const layout = useMemo(() => layOut(flow), [flow]);
  const focus = useMemo(() => (current ? locate(layout, current) : undefined), [layout, current]);
  return (
    <Viewport width={layout.width} height={layout.height} focus={focus}>
      <Drawing layout={layout} x={0} y={0} {...decoration} />
    </Viewport>
  );
}

function locate(layout: Layout, id: string): Box | undefined {
  for (const { vertex, box, inner } of layout.placed) {
    if (vertex.id === id) return box;
    for (const each of inner) {
      const found = locate(each, id);
      if (found) return { ...found, x: found.x + box.x + each.x, y: found.y + box.y + each.y };
    }
  }
  return undefined;
}

/** A vertex in words: "task charge", "except KeyError". */
export function nameOf({ shape, kind, title, lines }: Vertex): string {
  if (kind === "code") return title || lines[0]?.text.trim() || "choice";
  return shape === "frame" ? title : phrase(kind, title);
}

function Drawing({ layout, x, y, ...decoration }: Decoration & { layout: Layout; x: number; y: number }) {
  const { taken, selected } = decoration;
  const isTaken = (route: Route) => !!taken?.has(edgeId(route.edge));
  const moodAt = (route: Route) => decoration.marks.get(route.edge.from)?.mood ?? "";
  const optional = layout.optional.filter((route) => isTaken(route) || route.edge.from === selected);
  // Edges share segments, so those that were taken are drawn last.
  const routes = [...layout.routes, ...optional].sort((one, other) => Number(isTaken(one)) - Number(isTaken(other)));
  return (
    <div class={taken ? "flow of-run" : "flow"} style={{ left: `${x}px`, top: `${y}px` }}>
      <svg width={layout.width} height={layout.height} aria-hidden="true">
        {routes.map((route) => (
          <g class={`edge ${route.edge.kind} ${isTaken(route) ? `taken ${moodAt(route)}` : ""}`}>
            <path d={route.path} />
            <path class="arrow" d={route.arrow} />
          </g>
        ))}
      </svg>
      {routes.map(
        ({ edge, labelAt }) =>
          labelAt && (
            <span class="edge-label" title={edge.label} style={{ left: `${labelAt.x}px`, top: `${labelAt.y}px` }}>
              {labelOf(edge)}
            </span>
          ),
      )}
      {layout.placed.map(({ vertex, box, inner }) => {
        const mark = decoration.marks.get(vertex.id) ?? {};
        const style = { left: `${box.x}px`, top: `${box.y}px`, width: `${box.width}px`, height: `${box.height}px` };
        return (
          <div
            key={vertex.id}
            class={`vertex is-${vertex.shape} kind-${vertex.kind} ${mark.mood ?? "neutral"}`}
            style={style}
          >
            <button
              aria-pressed={vertex.id === selected}
              title={vertex.lines.map((line) => line.text).join("\n")}
              onClick={() => decoration.select(vertex)}
            >
              <span class="unseen">{[nameOf(vertex), mark.status].filter(Boolean).join(", ")}</span>
              <Content vertex={vertex} mark={mark} />
            </button>
            {mark.badges && <span class="badges">{mark.badges}</span>}
            {inner.map((each) => (
              <Drawing layout={each} x={each.x} y={each.y} {...decoration} />
            ))}
          </div>
        );
      })}
    </div>
  );
}

function Content({ vertex, mark }: { vertex: Vertex; mark: Mark }) {
  const { shape, kind, title, lines } = vertex;
  if (shape === "junction") return null;
  if (shape === "terminal" || shape === "clause") return <b>{nameOf(vertex)}</b>;
  if (shape === "code" || shape === "decision") {
    const shown =
      lines.length > CODE_LINES_MAX ? [...lines.slice(0, CODE_LINES_MAX - 1), { place: "", text: "…" }] : lines;
    return shown.map((line) => <SourceLine of={line} hasFailed={line.place === mark.failedAt} />);
  }
  return (
    <>
      <span class="symbol">
        <Icon name={KIND_ICONS[kind]} />
      </span>
      <b>{PREFIXED.has(kind) ? nameOf(vertex) : title}</b>
      <span class="note">{mark.note}</span>
      {mark.caption ? (
        <span class="caption">{mark.caption}</span>
      ) : (
        lines[0] && <SourceLine of={lines[0].text ? lines[0] : { place: "", text: lines[0].place }} />
      )}
    </>
  );
}

function SourceLine({ of, hasFailed }: { of: Line; hasFailed?: boolean }) {
  return (
    <code class={hasFailed ? "failed" : ""}>
      {of.place && <i>{lineNumber(of.place)}</i>}
      {of.text}
    </code>
  );
}
