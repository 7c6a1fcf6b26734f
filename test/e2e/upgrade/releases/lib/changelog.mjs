// A public name may go only if the changelog names it: as code, in one entry of a version after the recorded one.
//
//   gone                                            the entry needs
//   skep swarm init: --defaults VALUE               `swarm init` and `--defaults`
//   GET /skep/v1/cluster: Cluster.Spec.Name:string  `Spec.Name`, or `/cluster` and `Cluster`
//   skep_tasks: label node                          `skep_tasks` and `node`
//   log lines: writing failed                       `writing failed`
import fs from "node:fs";
import path from "node:path";

/** The version whose names are recorded. */
const version = "0.10.0";

/** Returns a function that tells whether the checkout may lack a name, or one of its details. */
export function removalsIn(checkout) {
  const text = fs.readFileSync(path.join(checkout, "CHANGELOG.md"), "utf8");
  const end = text.indexOf(`\n## ${version}`);
  if (end < 0) throw new Error(`CHANGELOG.md has no heading for ${version}`);
  const entries = text
    .slice(0, end)
    .split("\n")
    .map((line) => line.match(/`[^`]+`/g)?.join(" ") ?? "");
  const hasAll = (words) => entries.some((entry) => words.every((word) => wholeWord(word).test(entry)));
  return (name, detail) => waysToName(name, detail).some(hasAll);
}

/** Each way is a list of words. */
function waysToName(name, detail) {
  const subject = name.replace(/^(skep |compose: |[A-Z]+ \/skep\/v1)/, "");
  if (detail === undefined) return [[subject]];
  if (["Compose keys", "log lines", "kinds of problems"].includes(name)) return [[detail]];
  if (name.endsWith("Spec")) return [[`Spec.${detail}`.split(".").slice(-2).join(".")]];
  const field = /^(?:answer|body)?([\w.*[\]]*):\w+$/.exec(detail)?.[1].match(/\w+/g);
  if (field) return [[subject, field[0]], ...(field.length > 1 ? [[field.slice(-2).join(".")]] : [])];
  return [[subject, detail.replace(/^(alias|column \d+|default|label|permission|query|status) | VALUE$|=--.*/, "")]];
}

/** A path may have its prefix. */
const wholeWord = (word) =>
  new RegExp(`${word.startsWith("/") ? "(?<=[` ]|/v1)" : "(?<![\\w-])"}${RegExp.escape(word)}(?![\\w/-]|\\.\\w)`);
