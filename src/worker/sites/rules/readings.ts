// Lists the readings of a request's path: all the paths that different servers may understand it as. Access rules must
// hold for each of them.
//
// The proxy passes a path on as the client wrote it, and servers disagree about what it means:
//
//   request           reading    by
//   /%61dmin          /admin     any server that decodes; behind another that did, also /%2561dmin
//   //admin, /\admin  /admin     one that merges slashes, or accepts backslashes
//   /;x/admin         /admin     a servlet container, which removes parameters
//   //x/admin         /admin     a URL parser, for which x is the host
//   /admin%3Fx        /admin     one that parses what it has decoded
//
// A server applies some of these steps, in an order of its own. `/;%2Fx/admin` is `/admin` only if the parameter goes
// before the path is decoded.

/**
 * Each step as HAProxy's converters. ../lua/readings.lua has the same steps. No step makes a path longer or repeats a
 * group, because HAProxy would silently cut the result, or give up on the pattern.
 */
const steps = {
  // `url_dec` fails for a `%` that begins no escape, and one pass misses every other one in `%%%`. The other converters
  // would stop at a line break or a NUL.
  decode: [
    ...Array.from({ length: 2 }, () => replace(/%([^0-9a-f]|[0-9a-f][^0-9a-f]|[0-9a-f]?$)/gi, String.raw`!\1`)),
    replace(/%0[9ad]/gi, ""),
    replace(/%00/g, "%3f"),
    "url_dec",
  ],
  removeParameters: [replace(/;[^/]*/g, "")],
  removeHost: [replace(/^[/][/\\]+[^/\\]*/, "/")],
  removeQuery: [replace(/[?#].*/, "")],
  turnBackslashes: [replace(/\\/g, "/")],
  removeWhitespace: [replace(/([^[:cntrl:] ])[[:cntrl:] ]+$/, String.raw`\1`)],
  mergeSlashes: [replace(/[/][./]*[/]|[/][.]$/g, "/")],
};
type Step = keyof typeof steps;

/** The text is inside single quotes, and HAProxy's parser for arguments takes one level of backslashes. */
function replace({ source, flags }: RegExp, text: string): string {
  return `regsub("${source}","${text}"${flags && `,${flags}`})`.replaceAll("\\", "\\\\");
}

const ofPath = (order: readonly Step[]): string => `'${["path", ...order.flatMap((step) => steps[step])].join()}'`;

const atEachStage = (step: Step, rest: readonly Step[]): readonly string[] => [
  ofPath([step, "decode", "decode", ...rest, "removeWhitespace", "mergeSlashes"]),
  ofPath(["decode", step, "decode", ...rest, "removeWhitespace", "mergeSlashes"]),
  ofPath(["decode", "decode", step, ...rest, "removeWhitespace", "mergeSlashes"]),
];

/**
 * The readings of servers that apply every step, as sample expressions. If any reading is below a path of plain
 * characters, one of these is too. They are all the same unless the path `isAmbiguous`.
 */
export const fullReadings = [
  ...atEachStage("removeParameters", ["removeParameters", "turnBackslashes", "removeQuery"]),
  ...atEachStage("removeHost", ["removeQuery", "turnBackslashes", "removeParameters"]),
];

export const isAmbiguous = String.raw`{ path_reg '[%;#\\]|/[/.]' }`;

export const decodedPath = ofPath(["decode", "decode"]);

/**
 * Matches a decoded path whose readings cannot be listed. Each server resolves `..` at another stage, and URL parsers
 * disagree about whether a backslash ends a host.
 */
export const unreadablePattern = String.raw`'[/\\][.][.]([/\\;?#]|[[:cntrl:] ]*$)|^//.*[\\]'`;

/** @limit Sites: different readings of one path behind single sign-on; a request with more gets 400 */
const readingsMax = 64;
/** @limit Sites: size of all readings of one path behind single sign-on; a request with more gets 400 */
const readingBytesMax = 256 * 1024;

/** For ../lua/readings.lua. */
export const readingSettings = { readingsMax, readingBytesMax };
