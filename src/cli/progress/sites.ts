// Waits for the sites of services whose tasks run, and prints their URLs.

import { escapeControls, listSome } from "../../base/index.ts";
import { type Convergence, type SiteRoute, stallLimitMs } from "../../docker/index.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";
import type { ProgressView } from "./render.ts";

const pollMs = 500;
/** The causes that an error names, and the routes that it names for each. */
const causesMax = 2;
const urlsMax = 3;
/** A shorter wait is not worth a line. */
const tellAfterMs = 2_000;
/**
 * The time that a command waits for a proxy that reports an error. A program that the deploy has removed may still hold
 * the proxy's ports while it stops, and a node may still be adapting to its firewall.
 */
const proxyFaultWaitMs = 30_000;

export interface SiteWait {
  /** The last convergence statuses for the services. */
  readonly convergences: readonly Convergence[];
  /** Asks for the convergence statuses for the same services again. */
  readonly poll: () => Promise<readonly Convergence[]>;
  /** Absent: the limit of a stalled service. */
  readonly withinMs?: number | undefined;
  /** The lines that `printEarlyUrls` has printed. */
  readonly printed?: ReadonlySet<string>;
  /** The caller prints the lines of the sites that work. */
  readonly holdsUrls?: boolean | undefined;
  readonly view: ProgressView;
  readonly io: Io;
  readonly signal: AbortSignal;
}

/** @throws CliError that names the routes that do not work, with their remedies */
export async function waitForSites(wait: SiteWait): Promise<void> {
  const { poll, view, io, signal, withinMs = stallLimitMs } = wait;
  const routesIn = (convergences: readonly Convergence[]) => convergences.flatMap(({ Sites = [] }) => Sites);
  const startMs = io.monotonic();
  const told = new Set<string>();
  let routes = routesIn(wait.convergences);
  // Whether the route is still worth waiting for.
  const isUnsettled = ({ State, Fault }: SiteRoute): boolean =>
    State === "pending" ||
    ((Fault?.Kind === "proxy" || Fault?.Kind === "unreachable") && io.monotonic() - startMs < proxyFaultWaitMs);
  while (routes.some(isUnsettled) && io.monotonic() - startMs < withinMs) {
    const waiting = io.monotonic() - startMs < tellAfterMs ? [] : routes.filter(isUnsettled);
    for (const line of waiting.map(faultLine).filter((each) => !told.has(each))) {
      told.add(line);
      view.note(line);
    }
    await io.sleep(pollMs, signal);
    routes = routesIn(await poll());
  }
  // `unconfirmed` means that some node has not reported on the route, or cannot run the proxy. That is no failure,
  // because a swarm must stay usable while a host is off.
  const broken = routes.filter(
    ({ State, Fault }) => State !== "ready" && State !== "stopped" && Fault?.Kind !== "unconfirmed",
  );
  for (const line of routes.filter((each) => !broken.includes(each)).map(readyLine))
    if (!wait.holdsUrls && !wait.printed?.has(line)) view.note(line);
  for (const line of routes.flatMap((route) => exceptionLine(route, routes))) io.stderr.write(`${line}\n`);
  if (broken.length === 0) return;
  const groups = [...Map.groupBy(broken, ({ Fault }) => Fault?.Reason).values()];
  const lines = groups.slice(0, causesMax).flatMap((group) => {
    const urls = group.map(({ URL }) => URL);
    const fault = group[0]?.Fault;
    const remedy = fault?.Remedy ? [`    ${escapeControls(fault.Remedy)}`] : [];
    return [`  ${listSome(urls, urlsMax)}: ${escapeControls(fault?.Reason ?? "")}`, ...remedy];
  });
  const subject = broken.length === 1 ? "a site does" : "sites do";
  const others = groups.length > causesMax ? " ('skep site ls' lists them all)" : "";
  throw new CliError([`the services are deployed, but ${subject} not work${others}:`, ...lines].join("\n"));
}

/** Prints the URLs that a service's new tasks serve already, while the command still watches for a crash. */
export function printEarlyUrls({ State, Sites = [] }: Convergence, view: ProgressView, printed: Set<string>): void {
  if (State !== "verifying" && State !== "converged") return;
  for (const line of Sites.filter((route) => route.State === "ready").map(readyLine)) {
    if (printed.has(line)) continue;
    printed.add(line);
    view.erase();
    view.note(line);
  }
}

export function readyLine(route: SiteRoute): string {
  const { URL, RedirectTo, ServiceName, Nodes, Fault } = route;
  const line = RedirectTo ? `${URL} redirects to ${RedirectTo}` : `${URL} is served by ${ServiceName}`;
  if (Fault?.Kind !== "unconfirmed") return Fault ? faultLine(route) : line;
  const share = Nodes.Serving < Nodes.Wanted ? ` on only ${Nodes.Serving} of ${Nodes.Wanted} nodes` : "";
  return `${line}${share}: ${escapeControls(Fault.Reason)}`;
}

/** Names the parts of a route that go elsewhere, unless the command has printed a line for them anyway. */
function exceptionLine(
  { URL, Exceptions = [], ExceptionsLeftOut = 0 }: SiteRoute,
  all: readonly SiteRoute[],
): string | [] {
  const parts = Exceptions.filter((part) => !all.some((each) => each.URL === part.URL)).map(
    (part) => `${part.URL} ${part.ServiceName ? `goes to ${part.ServiceName}` : "returns 404"}`,
  );
  return parts.length > 0
    ? `${URL} does not get all of its requests: ${listSome(parts, urlsMax, parts.length + ExceptionsLeftOut)}`
    : [];
}

function faultLine({ URL, Fault }: SiteRoute): string {
  return `${URL}: ${escapeControls(Fault?.Reason ?? "")}`;
}
