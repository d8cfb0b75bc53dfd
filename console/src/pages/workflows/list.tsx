/** The list of workflows. */

import { call } from "../../api/calls";
import { useLoaded } from "../../api/hooks";
import { useStartable } from "../../api/specs";
import { Empty, Header, Trouble } from "../../components/layout";
import { Time } from "../../components/time";
import type { WfSpecId } from "../../contract";
import { link, useQuery } from "../../routes";
import { newestFirst, versionOf } from "./versions";

/** Up to this number of rows, each reads its WfSpec. */
const DETAILED_MAX = 50;

/** The function `send_report` is registered as `send-report`. */
function folded(name: string): string {
  return name.toLowerCase().replace(/[\s_-]/g, "");
}

export function Workflows() {
  const found = useStartable();
  const [{ name: part }, filter] = useQuery({ name: "" });
  const all = [...Map.groupBy(found.answer?.results ?? [], (id) => id.name!)];
  const shown = all.filter(([name]) => folded(name).includes(folded(part)));
  return (
    <main>
      <Header title="Workflows" description="A name with the prefix task: is a task, which can also start by itself.">
        <input
          type="search"
          aria-label="Filter by name"
          placeholder="Filter by name"
          value={part}
          onInput={(event) => filter({ name: event.currentTarget.value })}
        />
      </Header>
      <Trouble of={found.trouble} />
      {found.answer && all.length === 0 && (
        <Empty icon="workflows" title="No workflow is registered yet.">
          <code>konik deploy app.py</code> registers the workflows of a program, and <code>konik worker app.py</code>{" "}
          its tasks.
        </Empty>
      )}
      {all.length > 0 && shown.length === 0 && <Empty icon="search" title="No workflow matches." />}
      {shown.length > 0 && (
        <table>
          <thead>
            <tr>
              <th>Workflow</th>
              <th>Tasks</th>
              <th>Newest version</th>
              <th>Registered</th>
              <th class="number">Versions</th>
            </tr>
          </thead>
          <tbody>
            {shown.map(([name, versions], index) => (
              <Row key={name} versions={versions.toSorted(newestFirst)} isDetailed={index < DETAILED_MAX} />
            ))}
          </tbody>
        </table>
      )}
    </main>
  );
}

function Row({ versions, isDetailed }: { versions: WfSpecId[]; isDetailed: boolean }) {
  const id = versions[0]!;
  const { answer: spec } = useLoaded(
    async () => (isDetailed ? call("littlehorse.LittleHorse/GetWfSpec", id) : undefined),
    [versionOf(id), isDetailed],
  );
  const nodes = Object.values(spec?.threadSpecs ?? {}).flatMap((thread) => Object.values(thread.nodes ?? {}));
  const tasks = [...new Set(nodes.flatMap((node) => node.task?.taskDefId?.name ?? []))].sort().join(", ");
  return (
    <tr>
      <td class="nowrap">
        <a href={link("workflows", id.name!)}>{id.name}</a>
      </td>
      <td class="faint">
        <span class="clamp" title={tasks}>
          {tasks}
        </span>
      </td>
      <td>
        <span class="tag">{versionOf(id)}</span>
      </td>
      <td>
        <Time of={spec?.createdAt} />
      </td>
      <td class="number">{versions.length}</td>
    </tr>
  );
}
