// The address of a page is `#/page/id/tab?name=value`. The parameters hold what the reader has chosen on the page, so
// that it survives a reload and the Back button.

import { useLayoutEffect, useState } from "preact/hooks";

export interface Route {
  readonly page: string;
  readonly id: string;
  readonly tab: string;
  readonly params: URLSearchParams;
}

export function useRoute(): Route {
  const [, setHash] = useState(location.hash);
  useLayoutEffect(() => {
    const onChange = (): void => setHash(location.hash);
    addEventListener("hashchange", onChange);
    return () => removeEventListener("hashchange", onChange);
  }, []);
  const { path, params } = address();
  const [, page = "", id = "", tab = ""] = path.split("/");
  return { page, id, tab, params };
}

/** Sets parameters of the open page, and deletes the empty ones. The Back button undoes a change that is a `step`. */
export function setParams(values: Readonly<Record<string, string>>, kind?: "step"): void {
  const { path, params } = address();
  for (const [name, value] of Object.entries(values)) {
    if (value === "") params.delete(name);
    else params.set(name, value);
  }
  const hash = params.size > 0 ? `${path}?${params.toString()}` : path;
  if (hash === location.hash) return;
  history[kind === "step" ? "pushState" : "replaceState"](null, "", hash);
  dispatchEvent(new HashChangeEvent("hashchange"));
}

function address() {
  const [path = "", ...query] = location.hash.split("?");
  return { path: path || "#/", params: new URLSearchParams(query.join("?")) };
}

export function linkTo(
  page: "node" | "service" | "site" | "volume" | "secret" | "config" | "removed",
  id: string,
): string {
  return page === "volume" ? "#/volumes" : `#/${page}/${id}`;
}
