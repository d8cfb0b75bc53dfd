/**
 * The browser's copies of its uploads, by their ids. They outlast a reload, as typed text does.
 *
 * The node serves a file only when a draft or an answer has it, and session storage is too small for files.
 */

const NAME = "uploads";
const KEPT_MS = 24 * 3_600_000;

interface Upload {
  id: string;
  content: Blob;
  time: number;
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** Removes the expired copies first. */
async function openStore(): Promise<IDBObjectStore> {
  const opening = indexedDB.open(NAME);
  opening.onupgradeneeded = () => opening.result.createObjectStore(NAME, { keyPath: "id" });
  const store = (await resultOf(opening)).transaction(NAME, "readwrite").objectStore(NAME);
  for (const { id, time } of await resultOf<Upload[]>(store.getAll()))
    if (time < Date.now() - KEPT_MS) store.delete(id);
  return store;
}

/** A browser may refuse the storage. The file then has no preview until it is saved. */
function attempt<T>(request: (store: IDBObjectStore) => IDBRequest<T>): Promise<T | undefined> {
  return openStore()
    .then((store) => resultOf(request(store)))
    .catch(() => undefined);
}

export async function keepUpload(id: string, content: Blob): Promise<void> {
  await attempt((store) => store.put({ id, content, time: Date.now() } satisfies Upload));
}

export async function keptUpload(id: string): Promise<Blob | undefined> {
  return (await attempt<Upload | undefined>((store) => store.get(id)))?.content;
}

export async function discardUploads(): Promise<void> {
  await attempt((store) => store.clear());
}
