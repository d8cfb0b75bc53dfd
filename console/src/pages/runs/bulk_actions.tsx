/** Bulk actions on runs, with their progress. */

import { useRef, useState } from "preact/hooks";
import { abort, type Control, pause, remove, rescue, resume } from "../../api/control";
import { idText } from "../../api/ids";
import { Action } from "../../components/dialog";
import type { WfRunId } from "../../contract";

const SIDE_BY_SIDE = 5;
const REASONS_SHOWN = 5;

interface Many {
  /** Undefined if the runs have not been counted. */
  count?: number;
  runs: () => AsyncIterable<WfRunId> | Iterable<WfRunId>;
  done: () => void;
}

export function ForMany(props: Many) {
  const named = props.count === undefined ? "All runs that match" : `${props.count} run${props.count === 1 ? "" : "s"}`;
  return (
    <>
      <Each {...props} name="Pause" act={pause} question={`${named} start no further step until they are resumed.`} />
      <Each {...props} name="Resume" act={resume} question={`${named} continue where they were paused.`} />
      <Each {...props} name="Rescue" act={rescue} question={`${named} repeat their failed step.`} />
      <Each {...props} name="Abort" act={abort} question={`${named} run their compensations and end.`} isDangerous />
      <Each
        {...props}
        name="Delete"
        act={remove}
        question={`${named} are deleted with their history. This cannot be undone.`}
        isDangerous
      />
    </>
  );
}

function Each(props: Many & { name: string; question: string; act: Control; isDangerous?: boolean }) {
  const [finished, tell] = useState(0);
  const isOver = useRef(false);
  const act = async () => {
    const refusals: string[] = [];
    const left = iterator(props.runs());
    let done = 0;
    isOver.current = false;
    const work = async () => {
      for (let next = await left.next(); !next.done && !isOver.current; next = await left.next()) {
        const id = next.value;
        await props.act(id).catch((error: Error) => refusals.push(`${idText(id)}: ${error.message}`));
        tell(++done);
      }
    };
    await Promise.all(Array.from({ length: SIDE_BY_SIDE }, work));
    if (refusals.length > 0) {
      const more = refusals.length > REASONS_SHOWN ? ` … and ${refusals.length - REASONS_SHOWN} more` : "";
      throw new Error(`${refusals.length} of ${done} failed: ${refusals.slice(0, REASONS_SHOWN).join("; ")}${more}`);
    }
    props.done();
  };
  return (
    <Action
      name={props.name}
      question={props.question}
      isDangerous={props.isDangerous}
      act={act}
      closed={() => {
        isOver.current = true;
        tell(0);
      }}
    >
      {finished > 0 && (
        <p role="status">
          <progress value={props.count && finished} max={props.count} aria-label="Progress" /> {finished} done
        </p>
      )}
    </Action>
  );
}

/** One that several may ask at the same time. */
function iterator<T>(of: AsyncIterable<T> | Iterable<T>): AsyncIterator<T> {
  const given = (async function* () {
    yield* of;
  })();
  return { next: () => given.next() };
}
