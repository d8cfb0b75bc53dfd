/** Bulk actions on runs. Each first counts its runs, and then acts on exactly those. */

import { useRef, useState } from "preact/hooks";
import { abort, type Control, pause, remove, rescue, resume } from "../../api/control";
import { idText } from "../../api/ids";
import { Action } from "../../components/dialog";
import { Trouble } from "../../components/layout";
import { runsText } from "../../components/run_link";
import type { WfRunId } from "../../contract";

const CONCURRENT_CALLS = 5;
const REASONS_SHOWN = 5;

interface Many {
  pages: () => AsyncIterable<WfRunId[]> | Iterable<WfRunId[]>;
  done: () => void;
}

export function ForMany(props: Many) {
  return (
    <>
      <Each {...props} name="Pause" act={pause} effect="start no further step until resumed." />
      <Each {...props} name="Resume" act={resume} effect="continue after the pause." />
      <Each {...props} name="Rescue" act={rescue} effect="repeat the failed step." />
      <Each {...props} name="Abort" act={abort} effect="compensate and end." isDangerous />
      <Each
        {...props}
        name="Delete"
        act={remove}
        effect="be deleted with all history. This cannot be undone."
        isDangerous
      />
    </>
  );
}

function Each(props: Many & { name: string; effect: string; act: Control; isDangerous?: boolean }) {
  const [finished, tell] = useState(0);
  const [found, find] = useState<{ ids: WfRunId[]; isComplete?: boolean; trouble?: Error }>({ ids: [] });
  const dialog = useRef(new AbortController());
  const count = async () => {
    const { signal } = (dialog.current = new AbortController());
    const ids: WfRunId[] = [];
    find({ ids });
    tell(0);
    try {
      for await (const page of props.pages()) {
        if (signal.aborted) return;
        ids.push(...page);
        find({ ids });
      }
      find({ ids, isComplete: true });
    } catch (error) {
      if (!signal.aborted) find({ ids, trouble: error as Error });
    }
  };
  const act = async (reason: string) => {
    const { signal } = dialog.current;
    const refusals: string[] = [];
    const left = found.ids.values();
    let done = 0;
    const work = async () => {
      for (const id of left) {
        if (signal.aborted) return;
        await props.act(id, reason).catch((error: Error) => refusals.push(`${idText(id)}: ${error.message}`));
        tell(++done);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_CALLS }, work));
    if (refusals.length > 0) {
      const more = refusals.length > REASONS_SHOWN ? ` … and ${refusals.length - REASONS_SHOWN} more` : "";
      throw new Error(`${refusals.length} of ${done} failed: ${refusals.slice(0, REASONS_SHOWN).join("; ")}${more}`);
    }
    props.done();
  };
  const runs = runsText(found.ids.length);
  return (
    <Action
      name={props.name}
      question={found.isComplete ? `${runs} will ${props.effect}` : `Counting: ${runs} so far…`}
      isIncomplete={!found.isComplete}
      isDangerous={props.isDangerous}
      hasReason={props.act !== remove}
      act={act}
      opened={count}
      closed={() => dialog.current.abort()}
    >
      <Trouble of={found.trouble} />
      {finished > 0 && (
        <p role="status">
          <progress value={finished} max={found.ids.length} aria-label="Progress" /> {finished} done
        </p>
      )}
    </Action>
  );
}
