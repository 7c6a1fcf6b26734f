// The page of `skep.` labels, from the table that also checks them and gives their flags.

import { skepLabels } from "../../src/model/index.ts";
import { code, compareText, page, table } from "./markdown.ts";

type Label = (typeof skepLabels)[number];

export function labelsPage(): string {
  const labels = skepLabels.toSorted((a, b) => compareText(a.name, b.name));
  return page(
    "Labels",
    "A label that starts with `skep.` turns on a feature that Docker Swarm lacks. Each also has a flag of " +
      "`skep service create` and `skep service update`.",
    "## Service labels",
    "Set these with `--label`, or under `deploy.labels` in a Compose file.",
    ...labelBlocks(labels.filter(({ on }) => on !== "container")),
    "## Container labels",
    "Set these with `--container-label`, or under `labels` in a Compose file.",
    ...labelBlocks(labels.filter(({ on }) => on === "container")),
  );
}

/** The labels that stand alone, and then a section for each label that others need. */
function labelBlocks(labels: readonly Label[]): readonly string[] {
  const byNeed = Map.groupBy(labels, ({ needs }) => needs?.name ?? "");
  return [...byNeed]
    .sort(([a], [b]) => compareText(a, b))
    .flatMap(([need, each]) => [
      need && `### With ${code(need)}`,
      table(["label", "flag", "meaning", "values", "default"], each.map(rowOf)),
    ]);
}

function rowOf(label: Label): readonly string[] {
  const modes = label.modes?.map((mode) => code(mode.replace("Job", "-job")));
  const meaning = modes ? `${label.help}. Modes: ${modes.join(", ")}.` : label.help;
  return [code(label.name), code(`--${label.flag}`), meaning, label.values, label.default];
}
