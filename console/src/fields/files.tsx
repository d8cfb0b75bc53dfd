/** Shows and uploads the values of the type `File`. */

import { createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import { overNetwork, untilOutage } from "../api/connection";
import { authenticated } from "../api/session";
import { keepUpload, keptUpload } from "../api/uploads";
import { isObject, type Json, type JsonObject, parseJson } from "./documents";

type Send = (headers: Record<string, string>) => Promise<Response>;

interface Routes {
  fetch?: string;
  upload?: string;
  /** A guest's headers, in place of the console's login. */
  headers?: Record<string, string>;
}

/** The routes for the files of a page. The node decides who may use them. */
export const FileRoutes = createContext<Routes>({});

export function filesAt(...parts: string[]): string {
  return `/v1/${parts.map(encodeURIComponent).join("/")}/files`;
}

interface StoredFile {
  name: string;
  size: number;
  mediaType: string;
  /** The last part of its path. */
  id: string;
}

export function fileOf(value: Json | undefined): StoredFile | undefined {
  const path = isObject(value) && isObject(value.content) && value.content.$stored;
  if (typeof path !== "string" || path.split("/")[1] !== "files") return undefined;
  const { name, size, media_type } = value as JsonObject;
  return { name: String(name), size: Number(size), mediaType: String(media_type), id: path.split("/").at(-1)! };
}

export function fileText({ name, size }: StoredFile): string {
  return `${name} (${size < 1e6 ? `${Math.ceil(size / 1e3)} kB` : `${(size / 1e6).toFixed(1)} MB`})`;
}

async function problemOf(response: Response): Promise<Error> {
  const { detail } = (await response.json().catch(() => ({}))) as { detail?: string };
  return Error(detail ?? `the node answers ${response.status}`);
}

const INLINE = /^(image\/(png|jpeg|webp|gif)|application\/pdf)$/;

async function contentOf(
  { fetch: route, headers }: Routes,
  id: string,
  signal: AbortSignal,
): Promise<Blob | undefined> {
  const uploaded = await keptUpload(id).catch(() => undefined);
  if (uploaded || !route) return uploaded;
  const options = { signal: AbortSignal.any([signal, untilOutage()]) };
  const send: Send = (headers) => fetch(`${route}/${encodeURIComponent(id)}`, { ...options, headers });
  const response = await (headers ? send(headers) : overNetwork(() => authenticated(send)));
  if (!response.ok) throw await problemOf(response);
  return headers ? response.blob() : overNetwork(() => response.blob());
}

/** The node gives a type only to the few formats that cannot run a script. Anything else can only be saved. */
export function FileView({ of: file }: { of: StoredFile }) {
  const routes = useContext(FileRoutes);
  const route = routes.fetch;
  const [tries, retry] = useState(0);
  const [isWanted, want] = useState(false);
  const [isLarge, enlarge] = useState(false);
  const [{ url, type = "", trouble }, tell] = useState<{ url?: string; type?: string; trouble?: Error }>({});
  const isLoaded = isWanted || /^image\/|^application\/pdf/.test(file.mediaType);
  const link = useRef<HTMLAnchorElement>(null);
  useEffect(() => {
    if (!isLoaded) return;
    const loading = new AbortController();
    const { signal } = loading;
    contentOf(routes, file.id, signal)
      .then((blob) => {
        if (!blob || signal.aborted) return;
        const url = URL.createObjectURL(blob);
        signal.addEventListener("abort", () => URL.revokeObjectURL(url));
        tell({ url, type: blob.type });
      })
      .catch((trouble: Error) => signal.aborted || tell({ trouble }));
    return () => loading.abort();
  }, [route, file.id, isLoaded, tries]);
  useEffect(() => void (isWanted && link.current?.click()), [url]);
  const isPdf = type === "application/pdf" && navigator.pdfViewerEnabled;
  return (
    <figure class={isLarge || isPdf ? "file large" : "file"}>
      {type.startsWith("image/") && (
        <button type="button" aria-pressed={isLarge} title="Enlarge" onClick={() => enlarge(!isLarge)}>
          <img src={url} alt={file.name} />
        </button>
      )}
      {isPdf && <iframe src={`${url}#navpanes=0`} title={file.name} />}
      <figcaption>
        {url ? (
          <a ref={link} href={url} download={file.name}>
            {fileText(file)}
          </a>
        ) : route && !isLoaded ? (
          <button type="button" class="small" onClick={() => want(true)}>
            Download {fileText(file)}
          </button>
        ) : (
          fileText(file)
        )}
        {trouble && (
          <small class="trouble">
            {" "}
            It cannot be loaded: {trouble.message}{" "}
            <button type="button" class="small" onClick={() => (tell({}), retry(tries + 1))}>
              Try again
            </button>
          </small>
        )}
      </figcaption>
    </figure>
  );
}

/** `fetch` reports no progress of an upload. */
async function upload(
  { upload: route, headers }: Routes,
  file: File,
  progress: (share: number) => void,
): Promise<Json> {
  const send: Send = (headers) =>
    new Promise<Response>((resolve, reject) => {
      const request = new XMLHttpRequest();
      request.open("POST", `${route}?filename=${encodeURIComponent(file.name)}`);
      for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
      request.upload.onprogress = ({ loaded, total }) => progress(loaded / total);
      request.onload = () => resolve(new Response(request.responseText, { status: request.status }));
      request.onerror = () => reject(Error("the connection was lost, or the file is too large"));
      request.onabort = () => reject(Error("the node does not answer"));
      untilOutage().addEventListener("abort", () => request.abort());
      request.send(file);
    });
  const response = await (headers ? send(headers) : authenticated(send));
  if (!response.ok) throw await problemOf(response);
  const value = parseJson(await response.text());
  const { id, mediaType } = fileOf(value)!;
  const copy = file.slice(0, file.size, INLINE.test(mediaType) ? mediaType : "application/octet-stream");
  await keepUpload(id, copy).catch(() => {}); // If the browser refuses it, the file has no preview until it is saved.
  return value;
}

/** While it uploads, its form is not valid, so an answer cannot leave a file behind. */
export function Uploader(props: { attributes: object; isMultiple: boolean; uploaded: (file: Json) => void }) {
  const routes = useContext(FileRoutes);
  const [share, progress] = useState<number>();
  const [troubles, complain] = useState<string[]>([]);
  const latest = useRef(props); // The user can edit other fields meanwhile.
  latest.current = props;
  if (!routes.upload) return <small>No file can be uploaded here. Use the SDK or the JSON routes.</small>;
  const start = async (input: HTMLInputElement) => {
    const failed: string[] = [];
    complain([]);
    input.setCustomValidity("Wait until the upload has finished.");
    for (const file of [...input.files!]) {
      progress(0);
      await upload(routes, file, progress).then(
        (value) => latest.current.uploaded(value),
        (error: Error) => failed.push(`${file.name} was not uploaded: ${error.message}.`),
      );
    }
    input.setCustomValidity("");
    input.value = "";
    progress(undefined);
    complain(failed);
  };
  return (
    <>
      <input
        {...props.attributes}
        type="file"
        multiple={props.isMultiple}
        onClick={(event) => share !== undefined && event.preventDefault()}
        onChange={(event) => start(event.currentTarget)}
      />
      {share !== undefined && <progress value={share} aria-label="Upload" />}
      {troubles.map((text) => (
        <small class="trouble" role="alert">
          {text}
        </small>
      ))}
    </>
  );
}
