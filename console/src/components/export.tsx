/** Saves a list as a file. The node writes it with the command line's code. Only a complete file is saved. */

import { useEffect, useRef, useState } from "preact/hooks";
import { stream } from "../api/calls";
import { useCommand } from "../api/hooks";
import type { ExportRequest, ExportRequest_Format } from "../contract";
import { counted } from "./run_link";

const FORMATS: Record<ExportRequest_Format, { label: string; suffix: string }> = {
  XLSX: { label: "XLSX", suffix: "xlsx" },
  CSV: { label: "CSV", suffix: "csv" },
  JSON_LINES: { label: "JSON lines", suffix: "jsonl" },
};

/** A change of `list` stops a running export, so that no file has another filter than the page. */
export function Export({ list }: { list: ExportRequest }) {
  return <Buttons key={JSON.stringify(list)} list={list} />;
}

function Buttons({ list }: { list: ExportRequest }) {
  const { run, isBusy, trouble } = useCommand();
  const [progress, report] = useState("");
  const running = useRef<AbortController>(undefined);
  const stop = () => running.current?.abort();
  useEffect(() => stop, []);
  const noun = list.runs ? "run" : "answer";
  const save = async (format: ExportRequest_Format) => {
    const { signal } = (running.current = new AbortController());
    const parts: Blob[] = [];
    report(`${counted(0, noun)} so far…`);
    try {
      for await (const piece of stream("konik.v1.Exports/Export", { ...list, format }, signal)) {
        const rows = counted(piece.rows ?? 0, noun);
        report(piece.isComplete ? `${rows} exported.` : `${rows} so far…`);
        if (piece.content) parts.push(new Blob([Uint8Array.from(atob(piece.content), (byte) => byte.charCodeAt(0))]));
        if (piece.isComplete) return download(new Blob(parts), `${noun}s.${FORMATS[format].suffix}`);
      }
      throw new Error("The node has stopped answering. Try again.");
    } catch (error) {
      report("");
      if (!signal.aborted) throw error;
    }
  };
  return (
    <div class="actions export">
      <span role="status" class={trouble ? "trouble" : "faint"}>
        {trouble ? `Nothing was exported: ${trouble.message}` : progress}
      </span>
      {isBusy && <button onClick={stop}>Stop</button>}
      {Object.entries(FORMATS).map(([format, { label }]) => (
        <button disabled={isBusy} onClick={() => run(() => save(format as ExportRequest_Format))}>
          Export {label}
        </button>
      ))}
    </div>
  );
}

export function download(content: Blob, name: string) {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement("a"), { href, download: name }).click();
  URL.revokeObjectURL(href);
}
