// The paths that a server may take a request for.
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
 * Each step as HAProxy's converters, and as a Lua expression of `path`. No step makes a path longer or repeats a group,
 * because HAProxy would silently cut the result, or give up on the pattern.
 */
const steps = {
  decode: {
    // `url_dec` fails for a `%` that begins no escape, and one pass misses every other one in `%%%`. The other converters
    // would stop at a line break or a NUL.
    converters: [
      ...Array.from({ length: 2 }, () => replace(/%([^0-9a-f]|[0-9a-f][^0-9a-f]|[0-9a-f]?$)/gi, String.raw`!\1`)),
      replace(/%0[9ad]/gi, ""),
      replace(/%00/g, "%3f"),
      "url_dec",
    ],
    lua: 'path:gsub("%%(%x%x)", function(hex) return string.char(tonumber(hex, 16)) end)',
  },
  removeParameters: { converters: [replace(/;[^/]*/g, "")], lua: 'path:gsub(";[^/]*", "")' },
  removeHost: { converters: [replace(/^[/][/\\]+[^/\\]*/, "/")], lua: 'path:gsub("^//+[^/]*/?", "/")' },
  removeQuery: { converters: [replace(/[?#].*/, "")], lua: String.raw`path:gsub("[?#\0].*", "")` },
  turnBackslashes: { converters: [replace(/\\/g, "/")], lua: String.raw`path:gsub("\\", "/")` },
  removeWhitespace: {
    converters: [replace(/([^[:cntrl:] ])[[:cntrl:] ]+$/, String.raw`\1`)],
    lua: String.raw`path:match("^.*[^%c ]"):gsub("[\t\n\r]", "")`,
  },
  mergeSlashes: {
    converters: [replace(/[/][./]*[/]|[/][.]$/g, "/")],
    lua: 'path:gsub("/[./]*/", "/"):gsub("/%.$", "/")',
  },
};
type Step = keyof typeof steps;

/** The text is inside single quotes, and HAProxy's parser for arguments takes one level of backslashes. */
function replace({ source, flags }: RegExp, text: string): string {
  return `regsub("${source}","${text}"${flags && `,${flags}`})`.replaceAll("\\", "\\\\");
}

const ofPath = (order: readonly Step[]): string =>
  `'${["path", ...order.flatMap((step) => steps[step].converters)].join()}'`;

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

/**
 * Defines `readingsOf(path)` in Lua. It returns what any steps in any order make of the path, or nothing if that is too
 * much. What a server has not resolved is an ordinary character to it, and so becomes `!`: a router that does not decode
 * sees one segment in `/hooks%2Fx`, and that reading is `/hooks!x`.
 */
export const readingsScript = String.raw`local steps = {
${Object.values(steps)
  .map(({ lua }) => `  function(path) return (${lua}) end,`)
  .join("\n")}
}

local function unambiguous(path)
  return (path:gsub("/%.?/", "/!/"):gsub("[%c;?#\\]", "!")
    :gsub("%%(%x?%x?)", function(hex)
      if #hex < 2 then return "!" .. hex end
      return string.char(tonumber(hex, 16)):find("[%w%c._~/\\;?#%%-]") and "!" or nil
    end)
    :gsub("[^%w/._~!$&'()*+,=:@%%-]", function(byte) return ("%%%02X"):format(byte:byte()) end))
end

local function readingsOf(path)
  local found, isFound, bytes, readings = { path }, { [path] = true }, 0, {}
  for at, each in ipairs(found) do
    bytes = bytes + #each
    if at > ${readingsMax} or bytes > ${readingBytesMax} then return end
    readings[at] = unambiguous(each)
    for _, step in ipairs(steps) do
      local other = step(each)
      if not isFound[other] then table.insert(found, other) end
      isFound[other] = true
    end
  end
  return readings
end`;
