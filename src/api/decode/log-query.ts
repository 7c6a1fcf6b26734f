// Reads the query of a request for logs. Docker's parameters are refused with its texts and its status 500.

import { SwarmError } from "../../base/index.ts";
import type { LogFilter, LogReadOptions } from "../../gen/skep/v1/logs.ts";
import type { AccessLogFilter } from "../../gen/skep/v1/sites.ts";
import { isStatusPattern } from "../../model/index.ts";
import { invalid } from "../texts.ts";
import type { Query } from "./query.ts";

/** @limit Logs and dashboards: `--grep` search strings */
const textsMax = 10;
/** @limit Logs and dashboards: characters in each `--grep` search string */
const textLengthMax = 200;
/** @limit Sites: values of `skep site logs --status` */
const statusesMax = 20;

export function decodeLogQuery(query: Query): LogReadOptions {
  const stdout = query.looseFlag("stdout");
  const stderr = query.looseFlag("stderr");
  if (!stdout && !stderr) throw invalidArgument("Bad parameters: you must choose at least one stream");
  return {
    follow: query.looseFlag("follow"),
    tail: parseTail(query.get("tail")),
    since: parseSince(query.get("since")),
    stdout,
    stderr,
    filter: parseFilter(query),
  };
}

/** Reads the filter of a request for the access log. Undefined: it has none. */
export function decodeRequestFilter(query: Query): AccessLogFilter | undefined {
  const [sinceMs = 0, untilMs = 0] = ["since", "until"].map((name) => {
    const text = query.get(name);
    if (!/^(\d{1,11}(\.\d{1,9})?)?$/.test(text)) throw invalid(`${name} must be a time in seconds since 1970`);
    return text === "" ? 0 : Math.max(1, Math.round(Number(text) * 1000));
  });
  const statuses = [...query.all("status")];
  if (statuses.length > statusesMax) throw invalid(`status accepts at most ${statusesMax} values`);
  if (!statuses.every(isStatusPattern))
    throw invalid("status must be a code such as 404, a class such as 5xx, or 0 for requests without a response");
  const slow = query.flag("slow");
  return sinceMs || untilMs || slow || statuses.length > 0 ? { sinceMs, untilMs, statuses, slow } : undefined;
}

function parseFilter(query: Query): LogFilter | undefined {
  const until = parseUntil(query);
  const texts = query.all("grep");
  const failed = query.flag("failed");
  if (texts.length > textsMax) throw invalid(`grep accepts at most ${textsMax} patterns`);
  if (texts.some((text) => text === "" || text.length > textLengthMax || text.includes("\n")))
    throw invalid(`grep must be one line of 1 to ${textLengthMax} characters`);
  if (query.looseFlag("follow") && failed) throw invalid("failed and follow are mutually exclusive");
  if (until === "" && texts.length === 0 && !failed) return undefined;
  return { until, texts: [...texts], ignoresCase: query.flag("ignoreCase"), failed };
}

/**
 * Seconds since 1970 with a fraction; "": no bound. Docker ignores `until` for services, so its clients may send any
 * value, also with `follow`. Those requests get no bound instead of an error.
 */
function parseUntil(query: Query): string {
  const text = query.get("until");
  const isTime = /^\d{1,18}(\.\d{1,9})?$/.test(text) && Number(text) > 0;
  return isTime && !query.looseFlag("follow") ? text : "";
}

function parseTail(text: string): number | undefined {
  if (text === "" || text === "all") return undefined;
  if (/^-\d+$/.test(text)) throw invalidArgument("negative tail values not supported");
  if (!/^\+?\d+$/.test(text)) throw invalidArgument('tail value must be a positive integer or "all"');
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER);
}

/** Seconds since 1970 with a fraction; "": from the beginning. */
function parseSince(text: string): string {
  if (/^-?0*(\.0*)?$/.test(text)) return "";
  if (/^-?\d{1,18}(\.\d{1,9})?$/.test(text)) return text.startsWith("-") ? "" : text;
  const quoted = JSON.stringify(text.slice(0, 100));
  throw invalidArgument(`could not parse since timestamp: ${quoted} is not a number of seconds`);
}

function invalidArgument(text: string): SwarmError {
  return new SwarmError("Unknown", text);
}
