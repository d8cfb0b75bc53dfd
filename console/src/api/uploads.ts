/**
 * The browser's copies of its uploads, by their ids. Like typed text, they outlast a reload, but no logout or closed tab.
 *
 * The node serves a file only when a draft or an answer has it. Session storage is too small for files, so it has only
 * the key of each copy, and the browser's database has the encrypted bytes.
 */

import { store, stored } from "./session";

const NAME = "uploads";
const KEPT_MS = 24 * 3_600_000;
/** Each key encrypts one file, so the nonce can be fixed. */
const CIPHER = { name: "AES-GCM", length: 256, iv: new Uint8Array(12) };

interface Upload {
  id: string;
  content: ArrayBuffer;
  type: string;
  time: number;
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

async function openUploads(): Promise<IDBObjectStore> {
  const opening = indexedDB.open(NAME);
  opening.onupgradeneeded = () => opening.result.createObjectStore(NAME, { keyPath: "id" }).createIndex("time", "time");
  return (await resultOf(opening)).transaction(NAME, "readwrite").objectStore(NAME);
}

/** Also removes the expired copies. */
export async function keepUpload(id: string, file: Blob): Promise<void> {
  const key = await crypto.subtle.generateKey(CIPHER, true, ["encrypt"]);
  const content = await crypto.subtle.encrypt(CIPHER, key, await file.arrayBuffer());
  const uploads = await openUploads();
  const expired = await resultOf(uploads.index("time").getAllKeys(IDBKeyRange.upperBound(Date.now() - KEPT_MS)));
  for (const old of expired) uploads.delete(old);
  await resultOf(uploads.put({ id, content, type: file.type, time: Date.now() } satisfies Upload));
  store(`${NAME}/${id}`, [...new Uint8Array(await crypto.subtle.exportKey("raw", key))]);
}

export async function keptUpload(id: string): Promise<Blob | undefined> {
  const secret = stored<number[]>(`${NAME}/${id}`);
  const upload = secret && (await resultOf<Upload | undefined>((await openUploads()).get(id)));
  if (!upload) return undefined;
  const key = await crypto.subtle.importKey("raw", new Uint8Array(secret), CIPHER, false, ["decrypt"]);
  return new Blob([await crypto.subtle.decrypt(CIPHER, key, upload.content)], { type: upload.type });
}
