/**
 * Request ids, by which the cluster runs a command once, however often it is sent.
 *
 * A command whose outcome is unknown keeps its id until a different command is sent, also through a reload. After
 * Pause and Resume, a second Pause is no repeat of the first.
 */

import { store, stored } from "./session";

export interface RequestId {
  /** A checksum of the command. The command itself is not stored, because it can have masked values. */
  command: number;
  id: string;
  /** The cluster's time when the id was made. The browser's clock may be wrong. */
  time: string;
  /** While some partitions are down, the id for a new run in one that is not. */
  runId?: string;
}

const STORAGE_KEY = "unsettled command";

function checksum(text: string): number {
  let sum = 0;
  for (const character of text) sum = (Math.imul(sum, 31) + character.codePointAt(0)!) | 0;
  return sum;
}

/** The id of the last command, if that is the same one and its outcome is unknown. */
export function unsettled(command: string): RequestId | undefined {
  const last = stored<RequestId>(STORAGE_KEY);
  return last?.command === checksum(command) ? last : undefined;
}

/** `recent` has the headers of a recent answer of the cluster. */
export function newRequestId(command: string, recent: Headers): RequestId {
  const made = {
    command: checksum(command),
    id: crypto.getRandomValues(new BigUint64Array(2)).join("-"),
    time: recent.get("trailer-konik-time") ?? "",
    runId: recent.get("trailer-konik-run-id") ?? undefined,
  };
  store(STORAGE_KEY, made);
  return made;
}

/** Records that the command's outcome is known, so that sending it again is a second command. */
export function settle({ id }: RequestId): void {
  if (stored<RequestId>(STORAGE_KEY)?.id === id) store(STORAGE_KEY, undefined);
}
