/** Turns the pages of a list. */

import { PAGE, useQuery } from "../routes";

/** Bookmarks are base64, which does not have it. */
const SEPARATOR = ".";

export interface Pages {
  /** The bookmark of the current page. The first page has none. */
  bookmark?: string;
  number: number;
  back: () => void;
  forward: (bookmark: string) => void;
}

/** The page is in the address, with the bookmarks that lead to it. `list` tells the lists of one page apart. */
export function usePages(list?: string): Pages {
  const name = list ? `${list}-${PAGE}` : PAGE;
  const [query, change] = useQuery({ [name]: "" });
  const bookmarks = query[name]!.split(SEPARATOR).filter(Boolean);
  const turn = (to: string[]) => change({ [name]: to.join(SEPARATOR) });
  return {
    bookmark: bookmarks.at(-1),
    number: bookmarks.length + 1,
    back: () => turn(bookmarks.slice(0, -1)),
    forward: (next) => bookmarks.includes(next) || turn([...bookmarks, next]),
  };
}

/** It shows nothing if the list has only one page. */
export function Pager(props: { of: Pages; next?: string; label: string; isByTime?: boolean }) {
  const { of: pages, next, label, isByTime } = props;
  if (!next && pages.number === 1) return null;
  return (
    <nav class="pages" aria-label={`Pages: ${label}`}>
      <span class="faint">
        {label}, page {pages.number}
      </span>
      <button disabled={pages.number === 1} onClick={pages.back}>
        {isByTime ? "Newer" : "Previous"}
      </button>
      <button disabled={!next} onClick={() => pages.forward(next!)}>
        {isByTime ? "Older" : "Next"}
      </button>
    </nav>
  );
}
