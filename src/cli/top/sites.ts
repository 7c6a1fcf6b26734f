// The page of sites, and their summary on other pages.

import type { SiteRoute } from "../../docker/index.ts";
import type { Board } from "../board/board.ts";
import {
  certificateLeft,
  errorPercent,
  noSitesText,
  pathRedirectsText,
  perSecond,
  routesOf,
  siteHealth,
  siteState,
} from "../board/sites.ts";
import { type Block, type Entry, listBlocks } from "./list.ts";
import { type Column, worstFirst } from "./table.ts";
import { type Line, type Size, wrap } from "./text.ts";

const siteColumns: readonly Column[] = [
  { title: "STATE", width: 11 },
  { title: "REQ", width: 6, isNumber: true },
  { title: "5XX", width: 5, isNumber: true },
  { title: "CERTIFICATE", width: 14 },
];

export function siteBlocks(board: Board, width: number): readonly Block[] {
  const routes = routesOf(board);
  if (routes.length === 0) return [wrap(noSitesText(board), width)];
  return listBlocks(
    "SITE",
    siteColumns,
    routes.map((route) => siteEntry(route, board.atMs)),
    width,
  );
}

/** Returns a header and a line for each route of a service, or of all. If not all fit, the worst are shown. */
export function siteSummary(board: Board, serviceId: string | undefined, { rows, columns }: Size): readonly Line[] {
  const all = routesOf(board, serviceId);
  if (all.length === 0 || rows < 1) return [];
  // The worst route has the lowest rank. Among equals, a redirect comes after the route that serves requests.
  const rank = (route: SiteRoute): number =>
    worstFirst.indexOf(siteState(route) === "maintenance" ? "busy" : siteHealth(route)) + (route.RedirectTo ? 0.5 : 0);
  const chosen = new Set(all.toSorted((a, b) => rank(a) - rank(b)).slice(0, rows));
  const entries = all.filter((route) => chosen.has(route)).map((route) => siteEntry(route, board.atMs));
  const title = chosen.size < all.length ? `SITE (w: all ${all.length})` : "SITE";
  return listBlocks(title, siteColumns, entries, columns).flatMap((block) => block.slice(0, 1));
}

function siteEntry(route: SiteRoute, nowMs: number): Entry {
  const { URL, Requests, Certificate, Fault, RedirectTo, Guards } = route;
  const notes = [
    RedirectTo && `redirects to ${RedirectTo}`,
    pathRedirectsText(route),
    route.TLS && "TLS to tasks",
    Guards?.includes("sign-in") && "single sign-on",
    Certificate?.Wildcard && `certificate ${Certificate.Wildcard}`,
  ];
  return {
    health: siteHealth(route),
    name: URL,
    cells: [
      siteState(route),
      Requests ? perSecond(Requests.PerSecond) : "-",
      Requests ? errorPercent(Requests.ErrorShare) : "-",
      Certificate ? certificateLeft(Certificate, nowMs) : "-",
    ],
    remarks: [notes.filter(Boolean).join(", "), Fault?.Reason, Fault?.Remedy].flatMap((text) => text || []),
  };
}
