// The syntax of `skep.http.redirect-paths`: an exact path and its target on each line.

import { truncate } from "../../base/index.ts";
import { pathCovers, type Route, wildcardOver } from "./routes.ts";

/** @limit Sites: lines in `skep.http.redirect-paths` */
const linesMax = 50;
/** @limit Sites: characters in one line of `skep.http.redirect-paths` */
const lineLengthMax = 500;

/** With two slashes or a backslash at the start, a target would lead to another host. */
const path = String.raw`/(?!/)[\w.~%:@+/-]*`;
/** A path, then a path or an HTTPS URL with an optional query: `/old /new`, or `/docs https://example.com/docs?a=1`. */
const linePattern = new RegExp(
  String.raw`^(${path})[ \t]+((?:https://[A-Za-z0-9.-]+(?::\d+)?(?:${path})?|${path})(?:\?[\w.~%:@+/=&,-]+)?)$`,
);

export interface PathRedirect {
  readonly from: string;
  /** A path or an HTTPS URL. It may have a query. */
  readonly to: string;
}

/** A string in place of the list says what is wrong. It follows the label's name. */
export function parsePathRedirects(text: string): readonly PathRedirect[] | string {
  const lines = text.split(/[\r\n]+/).flatMap((line) => line.trim() || []);
  if (lines.length === 0 || lines.length > linesMax) return `must have 1 to ${linesMax} lines`;
  const redirects: PathRedirect[] = [];
  for (const line of lines) {
    const [, from, to] = (line.length <= lineLengthMax && linePattern.exec(line)) || [];
    if (from === undefined || to === undefined || !URL.canParse(to, "https://site.invalid"))
      return `must have an exact path and a target path or HTTPS URL on each line, such as "/ /admin/", not ${JSON.stringify(truncate(line, 80))}`;
    if (redirects.some((each) => each.from === from)) return `lists ${from} twice`;
    redirects.push({ from, to });
  }
  return redirects;
}

/** Refuses a path that no request would match, and a loop within the service's routes. */
export function pathRedirectFault(redirects: readonly PathRedirect[], routes: readonly Route[]): string | undefined {
  const outside = redirects.find(({ from }) => !routes.some((route) => pathCovers(route.path, from)));
  if (outside) return `has the path ${outside.from}, which is outside the routes of the service`;
  const follow = (url: URL): URL | undefined => {
    const names = [url.hostname, wildcardOver(url.hostname)];
    const isOwn =
      url.port === "" && routes.some((each) => names.includes(each.name) && pathCovers(each.path, url.pathname));
    const to = isOwn ? redirects.find(({ from }) => from === url.pathname)?.to : undefined;
    return to === undefined ? undefined : new URL(to, url);
  };
  // A chain with more steps than there are redirects is a loop. A wildcard route is tried with a sample name.
  for (const name of new Set(routes.map((route) => route.name.replace("*", "any"))))
    for (const { from } of redirects) {
      let url: URL | undefined = new URL(`https://${name}${from}`);
      for (let steps = 0; url && steps <= redirects.length; steps++) url = follow(url);
      if (url) return `redirects ${from} in a loop`;
    }
  return undefined;
}
