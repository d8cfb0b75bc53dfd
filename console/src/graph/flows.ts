/** Builds the flow of a WfSpec, whether it was compiled from Python or made with LittleHorse's builder. */

import type { FailureEdge, FailureHandlerDef, Node, WfSpec } from "../contract";
import { caught, condition, expression, threadTitle, what } from "./labels";
import { type Edge, edgeId, type Flow, flowsIn, type Vertex } from "./model";
import { type Part, partsOf, reasonsIn } from "./programs";
import { Source, statementsOf } from "./source";

const HEADING = /^(if|elif|while|for|match) /;
const LOOP = /^(while|for) /;
/** A block's heading says nothing without the block. */
const BARE = /^((async )?(with|def) .*|try:|@.*)$/;

const BY_NUMBER = new Intl.Collator("en", { numeric: true }).compare;

/** What the flows of one WfSpec share. */
interface Context {
  spec: WfSpec;
  source: Source;
  /** The places of steps. A program at such a place only prepares the step or stores its result. */
  stepPlaces: Set<string>;
  /** A statement that calls a helper has code before and after the helper's. It is drawn once. */
  drawnPlaces: Set<string>;
  /** Each ThreadSpec is drawn once, which also ends recursion. */
  drawn: Set<string>;
  /** The key of each `undo` call, by the id of its vertex. */
  undoKeys: Map<string, string>;
}

export function flowOf(spec: WfSpec, source = new Source(spec)): Flow {
  const nodes = Object.values(spec.threadSpecs ?? {}).flatMap((thread) => Object.values(thread.nodes ?? {}));
  const stepPlaces = new Set(nodes.flatMap((node) => (node.nop || node.exit ? [] : (node.places?.[0] ?? []))));
  const root = spec.entrypointThreadName ?? "";
  const context = { spec, source, stepPlaces, drawnPlaces: new Set<string>(), drawn: new Set([root]) };
  return new Builder({ ...context, undoKeys: new Map() }, root).flow(true);
}

class Builder {
  private readonly nodes: Record<string, Node>;
  private readonly reasons: Set<string>;
  /** A failure edge to each node that has one. */
  private readonly catches: Map<string | undefined, FailureEdge>;
  private readonly vertices = new Map<string, Vertex>();
  private edges: Edge[] = [];
  /** Vertices that only join edges. They are removed at the end. */
  private readonly joints = new Set<string>();

  constructor(
    private readonly context: Context,
    private readonly thread: string,
  ) {
    this.nodes = context.spec.threadSpecs?.[thread]?.nodes ?? {};
    const nodes = Object.values(this.nodes);
    this.reasons = reasonsIn(nodes);
    this.catches = new Map(nodes.flatMap((node) => node.failureEdges ?? []).map((edge) => [edge.sinkNodeName, edge]));
  }

  flow(isRoot: boolean): Flow {
    for (const name of this.reachable()) this.addNode(name, this.nodes[name]!);
    for (const { externalEventDefId, handlerSpecName } of this.context.spec.threadSpecs?.[this.thread]?.interruptDefs ??
      [])
      this.addThread(handlerSpecName!, "event", `on ${externalEventDefId?.name}`);
    for (const vertex of [...this.vertices.values()]) {
      if (vertex.shape === "clause" && vertex.title === "finally") this.enterThrough(vertex);
      if (vertex.kind === "workflow") this.mergeWait(vertex);
    }
    this.edges = this.edges.filter((edge) => this.vertices.has(edge.from) && this.vertices.has(edge.to));
    this.removeJoints();
    this.edges = [...new Map(this.edges.map((edge) => [edgeId(edge), edge])).values()];

    if (!isRoot) this.hideTerminals();
    const flow = { thread: this.thread, vertices: [...this.vertices.values()], edges: this.edges };
    this.linkCompensations(flow);
    return flow;
  }

  /** The thread has a node for each key in its flow, and the compiler numbers both in the same order. */
  private linkCompensations(flow: Flow): void {
    const keyOf = ({ id }: Vertex) => this.context.undoKeys.get(id)!;
    const undos = flowsIn(flow).flatMap(({ vertices }) => vertices.filter(({ kind }) => kind === "undo"));
    const names = Object.keys(this.nodes).sort(BY_NUMBER);
    const compensating = names.map((name) => this.nodes[name]!).filter((node) => node.compensates);
    for (const [task, vertices] of Map.groupBy(undos, ({ title }) => title)) {
      const keys = [...new Set(vertices.map(keyOf))].sort(BY_NUMBER);
      const nodes = compensating.filter((node) => what(node).name === task);
      for (const vertex of vertices) {
        // An `undo` that no way reaches has a node, but no vertex.
        const own = nodes.filter(({ places }, index) =>
          nodes.length === keys.length ? keys[index] === keyOf(vertex) : places?.[0] === vertex.lines[0]!.place,
        );
        vertex.compensations = [...(vertex.compensations ?? []), ...own];
      }
    }
  }

  /** In the order of the source. The loop that unwinds compensations is left out: each is drawn at its `undo`. */
  private reachable(): string[] {
    const found = new Set(Object.keys(this.nodes).filter((name) => this.nodes[name]!.entrypoint));
    for (const name of found) {
      const { outgoingEdges = [], failureEdges = [] } = this.nodes[name]!;
      for (const edge of [...outgoingEdges, ...failureEdges.filter((edge) => !edge.onlyIf)])
        if (edge.sinkNodeName! in this.nodes) found.add(edge.sinkNodeName!);
    }
    const number = (name: string) => (this.nodes[name]!.entrypoint ? -1 : Number.parseInt(name) || 0);
    return [...found].sort((one, other) => number(one) - number(other));
  }

  private id(name: string): string {
    return JSON.stringify([this.thread, name]);
  }

  private add(id: string, vertex: Partial<Vertex>): string {
    const defaults = { shape: "junction", kind: "code", title: "", thread: this.thread } as const;
    this.vertices.set(id, { ...defaults, id, lines: [], nodes: [], flows: [], ...vertex });
    if (!vertex.shape) this.joints.add(id);
    return id;
  }

  private join(from: string, to: string | undefined, label = "", kind: Edge["kind"] = "next"): void {
    if (to !== undefined) this.edges.push({ from, to, label, kind });
  }

  private addNode(name: string, node: Node): void {
    if (node.nop?.program !== undefined) return this.addProgram(name, node);
    const id = this.id(name);
    if (node.nop) this.add(id, { nodes: [name] });
    else this.addStep(name, node);
    const hasChoice = (node.outgoingEdges?.length ?? 0) > 1;
    for (const edge of node.outgoingEdges ?? []) {
      const { left, right, comparator } = edge.legacyCondition ?? {};
      const test = condition(edge.condition ?? (left && { expression: { lhs: left, rhs: right, comparator } }));
      this.join(id, this.id(edge.sinkNodeName!), test || (hasChoice ? "else" : ""));
    }
    this.addFailureEdges(id, node);
    for (const handler of node.failureHandlers ?? []) this.addHandler(id, handler);
    for (const handler of node.waitForThreads?.perThreadFailureHandlers ?? []) this.addHandler(id, handler);
  }

  private addStep(name: string, node: Node): void {
    const { kind, name: title } = what(node);
    const place = node.exit ? undefined : node.places?.[0];
    const lines = place ? [this.context.source.statement(place)] : [];
    const step = { kind, title, lines, nodes: [name] };
    const id = this.id(name);
    const group = node.startMultipleThreads?.group;
    if (group) {
      const branches = group.branches ?? [node.startMultipleThreads!.threadSpecName!];
      this.add(id, { ...step, shape: "frame", flows: branches.flatMap((each) => this.inner(each) ?? []) });
      return;
    }
    if (node.task && !place) {
      const call = `${title}(${(node.task.variables ?? []).map(expression).join(", ")})`;
      if (node.task.variables?.length) lines.push({ place: "", text: call });
    }
    this.add(id, { ...step, shape: node.entrypoint || node.exit ? "terminal" : "step" });
    const started = (node.startThread ?? node.startMultipleThreads)?.threadSpecName;
    if (started) this.join(id, this.addThread(started, "thread", threadTitle(started)), "", "start");
  }

  private addFailureEdges(from: string, node: Node): void {
    for (const edge of node.failureEdges ?? []) this.join(from, this.id(edge.sinkNodeName!), "", "failure");
  }

  private addHandler(from: string, handler: FailureHandlerDef): void {
    this.join(from, this.addThread(handler.handlerSpecName!, "fail", caught(handler)), "", "failure");
  }

  private inner(thread: string): Flow | undefined {
    if (this.context.drawn.has(thread)) return undefined;
    this.context.drawn.add(thread);
    return new Builder(this.context, thread).flow(false);
  }

  /** Adds a frame for a thread that no node of this flow stands for. */
  private addThread(thread: string, kind: Vertex["kind"], title: string): string {
    const [id, flow] = [JSON.stringify([thread]), this.inner(thread)];
    return flow ? this.add(id, { shape: "frame", kind, title, flows: [flow] }) : id;
  }

  private addProgram(name: string, node: Node): void {
    const { source, stepPlaces, drawnPlaces } = this.context;
    let count = 0;
    const add = (vertex: Partial<Vertex>) => this.add(`${this.id(name)}${count++}`, { nodes: [name], ...vertex });
    const addPart = (part?: Part): string | undefined => {
      if (!part) return undefined;
      if (part.type === "exit") return this.id(node.outgoingEdges?.[part.edge]?.sinkNodeName ?? "");
      if (part.type === "fork") {
        const line = source.statement(part.place);
        if (line.text.startsWith("match ")) return addMatch(part);
        const isLoop = LOOP.test(line.text) && name.includes("-loop-");
        const isShown = HEADING.test(line.text) && part.isOwn;
        const id = add(isShown ? { shape: "decision", lines: [line] } : {});
        this.join(id, addPart(part.branch), isLoop ? "done" : isShown ? "yes" : "");
        this.join(id, addPart(part.next), isShown && !isLoop ? "no" : "");
        return id;
      }
      const id = add(part.type === "undo" ? this.compensation(part.key, part.place) : code(part));
      if (part.type === "undo") this.context.undoKeys.set(id, part.key);
      if (part.type === "code" && (!part.next || !this.joints.has(id))) this.addFailureEdges(id, node);
      this.join(id, addPart(part.next));
      return id;
    };
    // Each `case` is a fork at the place of its `match` statement.
    const addMatch = (first: Part & { type: "fork" }): string => {
      const id = add({ shape: "decision", lines: [source.statement(first.place)] });
      const cases = source.casesOf(first.place);
      let [part, label]: [Part | undefined, string] = [first, ""];
      for (; part?.type === "fork" && part.place === first.place; part = part.next)
        this.join(id, addPart(part.branch), (label = cases.shift() ?? ""));
      if (label !== "case _") this.join(id, addPart(part), "else");
      return id;
    };
    const code = ({ places, next }: Part & { type: "code" }): Partial<Vertex> => {
      // The heading of a decision or a loop is drawn there, and an `undo` call as a step.
      const following =
        next?.type === "exit" ? this.nodes[node.outgoingEdges?.[next.edge]?.sinkNodeName ?? ""] : undefined;
      const elsewhere = next && "place" in next ? next.place : following?.nop ? following.places?.[0] : undefined;
      const isOwn = (place: string) => {
        const { text } = source.statement(place);
        const isDrawnNext = place === elsewhere && (next?.type === "undo" || HEADING.test(text));
        return !!place && !stepPlaces.has(place) && !drawnPlaces.has(place) && !isDrawnNext && !BARE.test(text);
      };
      const lines = source.block([...new Set(places)].filter(isOwn));
      for (const { place } of lines) if (source.isInWorkflow(place)) drawnPlaces.add(place);
      return lines.length > 0 ? { shape: "code", lines } : {};
    };
    const first = partsOf(node, this.reasons);
    this.join(this.add(this.id(name), { nodes: [name], ...this.heading(name, node) }), addPart(first));
  }

  /** The vertex at which a program starts: a clause, a loop without a test, or only a joint. */
  private heading(name: string, node: Node): Partial<Vertex> {
    const entering = this.catches.get(name);
    if (entering) {
      const classes = entering.classes?.join(", ") ?? "";
      const title = classes === "DeadlineReached" ? "on timeout" : `except ${classes}`.trim();
      return { shape: "clause", title: name.includes("-finally-") ? "finally" : title };
    }
    const [text, place = ""] = [statementsOf(node)[0], node.places?.[0]];
    return name.includes("-loop-") && text === "while True:" ? { shape: "decision", lines: [{ place, text }] } : {};
  }

  /** A compensation's key is its task's name, with a number from the task's second `undo` on. */
  private compensation(key: string, place: string): Partial<Vertex> {
    const nodes = Object.values(this.nodes).filter((node) => node.compensates);
    const title = nodes.some((node) => what(node).name === key) ? key : key.replace(/-\d+$/, "");
    return { shape: "step", kind: "undo", title, lines: [this.context.source.statement(place)], nodes: [] };
  }

  /** Only failures enter the program that starts a `finally` block. In the picture, every way leads through it. */
  private enterThrough(clause: Vertex): void {
    const next = (id: string) => this.edges.filter((edge) => edge.from === id && edge.kind === "next");
    let [last, body] = [clause.id, next(clause.id)[0]?.to];
    while (body && this.vertices.get(body)?.nodes[0] === clause.nodes[0] && next(body).length === 1)
      [last, body] = [body, next(body)[0]!.to];
    if (this.vertices.get(body ?? "")?.nodes[0]?.includes("-loop-")) return;
    for (const edge of this.edges) if (edge.to === body && edge.from !== last) edge.to = clause.id;
  }

  /** Starting a child workflow and waiting for it directly afterwards is one step. */
  private mergeWait(start: Vertex): void {
    const [only, ...others] = this.nodes[start.nodes[0]!]!.outgoingEdges ?? [];
    const name = only?.sinkNodeName ?? "";
    if (others.length > 0 || this.nodes[name]?.waitForChildWf?.childWfRunSourceNode !== start.nodes[0]) return;
    start.nodes.push(name);
    this.vertices.delete(this.id(name));
    for (const edge of this.edges) if (edge.from === this.id(name)) edge.from = start.id;
  }

  /** Connects the neighbours of each joint directly. A joint at which the flow forks stays. */
  private removeJoints(): void {
    const live = new Set(this.edges);
    const [entering, leaving] = [Map.groupBy(live, (edge) => edge.to), Map.groupBy(live, (edge) => edge.from)];
    for (const id of this.joints) {
      const [ins, outs] = [entering, leaving].map((edges) =>
        (edges.get(id) ?? []).filter((edge) => live.has(edge)),
      ) as [Edge[], Edge[]];
      const forward = outs.filter((edge) => edge.kind === "next");
      if (new Set(forward.map((edge) => edge.to)).size > 1 || forward[0]?.to === id) continue;
      for (const edge of [...ins, ...outs]) live.delete(edge);
      this.vertices.delete(id);
      // A joint that only raises an exception passes the flow on to its handlers.
      for (const { to, label, kind } of forward.length > 0 ? forward.slice(0, 1) : outs)
        for (const edge of ins) {
          const direct = { from: edge.from, to, label: edge.label || label, kind: kind === "next" ? edge.kind : kind };
          live.add(direct);
          entering.get(to)!.push(direct);
          leaving.get(edge.from)!.push(direct);
        }
    }
    this.edges = [...live];
  }

  /** A frame already shows where its thread starts and ends. An end stays if several ways lead to it. */
  private hideTerminals(): void {
    const vertices = [...this.vertices.values()];
    for (const vertex of vertices) {
      const entering = vertex.kind === "end" ? this.edges.filter((edge) => edge.to === vertex.id) : [];
      const isChosen = entering.length > 1 || entering.some((edge) => edge.label);
      if (vertex.kind === "start" || (vertex.kind === "end" && !isChosen && vertices.length > 2))
        vertex.shape = "hidden";
    }
  }
}
