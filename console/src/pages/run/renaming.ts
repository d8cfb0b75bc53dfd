/**
 * Places what a run has done in earlier versions in the picture of its present one. The compiler numbers nodes and
 * threads, so their names change whenever a step is inserted.
 */

import { call } from "../../api/calls";
import type { WfSpec, WfSpecId } from "../../contract";
import type { NodeName } from "../../graph/model";
import { commonNodes } from "../workflows/changes";
import { versionOf } from "../workflows/versions";

/** For one earlier version: the present names by the earlier ones. A node's key is `THREAD/NODE`. */
interface Renaming {
  threads: Map<string, string>;
  nodes: Map<string, NodeName>;
}

/** By the present WfSpec, and then by the earlier version. */
const known = new WeakMap<WfSpec, Map<string, Renaming>>();

/** Returns copies with the present names. A step that the present version lacks gets no thread's name. */
export async function renamed<T extends NodeName & { wfSpecId?: WfSpecId }>(all: T[], spec: WfSpec): Promise<T[]> {
  const isEarlier = ({ wfSpecId }: T) => !!spec.module && !!wfSpecId && versionOf(wfSpecId) !== versionOf(spec.id);
  const renamings = known.get(spec) ?? new Map<string, Renaming>();
  known.set(spec, renamings);
  for (const { wfSpecId } of all.filter(isEarlier)) {
    if (renamings.has(versionOf(wfSpecId))) continue;
    // A version without runs can be deleted.
    const before = await call("littlehorse.LittleHorse/GetWfSpec", wfSpecId!).catch((): WfSpec => ({}));
    renamings.set(versionOf(wfSpecId), renaming(before, spec));
  }
  return all.map((each) => {
    if (!isEarlier(each)) return each;
    const { threads, nodes } = renamings.get(versionOf(each.wfSpecId))!;
    if (!each.nodeName) return { ...each, threadSpecName: threads.get(each.threadSpecName!) };
    return { ...each, threadSpecName: undefined, ...nodes.get(`${each.threadSpecName}/${each.nodeName}`) };
  });
}

function renaming(before: WfSpec, after: WfSpec): Renaming {
  const threads = new Map([[before.entrypointThreadName!, after.entrypointThreadName!]]);
  const nodes = new Map<string, NodeName>();
  for (const [was, is] of commonNodes(before, after)) {
    if (!threads.has(was.thread!)) threads.set(was.thread!, is.thread!);
    nodes.set(`${was.thread}/${was.node}`, { threadSpecName: is.thread, nodeName: is.node });
  }
  // The comparison leaves out the nodes that the author has not written.
  for (const [thread, threadSpecName] of threads) {
    const present = Object.entries(after.threadSpecs?.[threadSpecName]?.nodes ?? {});
    for (const [name, node] of Object.entries(before.threadSpecs?.[thread]?.nodes ?? {})) {
      if (!node.entrypoint && !node.exit && !node.waitForChildWf) continue;
      const start = nodes.get(`${thread}/${node.waitForChildWf?.childWfRunSourceNode}`)?.nodeName;
      const [nodeName] =
        present.find(([, other]) =>
          node.waitForChildWf
            ? start && other.waitForChildWf?.childWfRunSourceNode === start
            : node.entrypoint
              ? other.entrypoint
              : other.exit && !other.exit.restart === !node.exit!.restart,
        ) ?? [];
      if (nodeName) nodes.set(`${thread}/${name}`, { threadSpecName, nodeName });
    }
  }
  return { threads, nodes };
}
