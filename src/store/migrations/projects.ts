// Format 7 stored the record of a project as JSON, in a label of the project's config. Pure.

import { isRecord, tryParseJson } from "../../base/index.ts";
import { Project } from "../../gen/skep/v1/projects.ts";
import { deepEqual, projectEntriesMax, projectLabel } from "../../model/index.ts";
import { projectConfigOf, projectOfConfig } from "../projects.ts";
import type { View } from "../view.ts";
import type { Write } from "./writes.ts";

export function* recordsOfLabels(view: View): Iterable<Write> {
  for (const config of view.table("config").all()) {
    const id = projectOfConfig(config);
    if (id === undefined || view.table("project").get(id) || projectConfigOf(view, id) !== config) continue;
    const row = recordOf(id, config.spec?.annotations?.labels[projectLabel] ?? "");
    if (!deepEqual(row, Project.fromPartial({ id }))) yield { kind: "put", table: "project", row };
  }
}

/** Any deployer can write the label, so whatever has the wrong type is left out. */
function recordOf(id: string, label: string): Project {
  const json = tryParseJson(label);
  const { images, sent, accepted, hadDefaults } = isRecord(json) ? json : ({} as Readonly<Record<string, unknown>>);
  const builds = listOf(images)
    .filter(isRecord)
    .map((each) => {
      const platforms = listOf(each["platforms"])
        .filter(isRecord)
        .map((platform) => ({ architecture: textOf(platform["Architecture"]), os: textOf(platform["OS"]) }));
      const build = { tag: textOf(each["tag"]), image: textOf(each["image"]), platforms };
      return { build, replaces: listOf(each["replaces"]).map(textOf) };
    });
  return Project.fromPartial({
    id,
    builds: builds.filter(({ build }) => build.image !== ""),
    sent: listOf(sent).map(textOf).filter(Boolean),
    accepted: listOf(accepted).map(textOf).filter(Boolean),
    hadDefaults: hadDefaults === true,
  });
}

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value.slice(-projectEntriesMax) : []);
// Half of a surrogate pair would not survive the log, so the managers' rows would differ.
const textOf = (value: unknown): string => (typeof value === "string" ? value.replace(/\p{Cs}/gu, "\ufffd") : "");
