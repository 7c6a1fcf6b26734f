// `skep node update`: role, availability, drain timeout, host access, labels.
import { allowances, type NodeAvailability, type NodeRole, type NodeSpec } from "../../../docker/index.js";
import { oneArgument, verb } from "../../command.js";
import { CliError } from "../../errors.js";
import { list, oneOf } from "../../flags/basic.js";
import { type Flag, flag } from "../../flags/flag.js";
import { keyValues } from "../../flags/pairs.js";
import { positiveDuration } from "../../flags/quantities.js";
import { availabilities } from "../../flags/swarm.js";
import { changeNode } from "./change.js";

const flags = {
  allow: accessKinds(`Allow tasks these kinds of host access (${allowances.join(", ")}, all)`),
  disallow: accessKinds("Withdraw kinds of host access, and stop the tasks that use them"),
  availability: oneOf(availabilities, 'Availability of the node ("active", "pause", "drain")'),
  "drain-timeout": positiveDuration(
    "Time a drain waits for replacements of start-first tasks to run (ns|us|ms|s|m|h) (default 10m)",
  ),
  "label-add": list('Add or update a node label ("key=value")'),
  "label-rm": list("Remove a node label if exists"),
  role: oneOf(["worker", "manager"], 'Role of the node ("worker", "manager")'),
};

export const update = verb({
  name: "update",
  use: "[OPTIONS] NODE",
  about: "Update a node",
  args: oneArgument,
  offers: { names: ["node"] },
  flags,
  async run({ flags: given, args: [name = ""], client, world }) {
    await changeNode(client, name, (spec) => ({
      ...spec,
      Labels: changedLabels(spec, given["label-add"] ?? [], given["label-rm"] ?? []),
      ...(given["drain-timeout"] === undefined ? {} : { DrainTimeout: given["drain-timeout"] }),
      ...((given.allow ?? given.disallow) && { Allow: changedAllow(spec, given.allow ?? [], given.disallow ?? []) }),
      ...(given.role === undefined ? {} : { Role: given.role as NodeRole }),
      ...(given.availability === undefined ? {} : { Availability: given.availability as NodeAvailability }),
    }));
    world.stdout.write(`${name}\n`);
    return undefined;
  },
});

/** A list with commas. The flag may be repeated. */
function accessKinds(usage: string): Flag<readonly string[]> {
  const words = [...allowances, "all"];
  const parse = (text: string, before: readonly string[] = []): readonly string[] => {
    const kinds = text.split(",").map((kind) => kind.trim().replace("_", "-"));
    const unknown = kinds.find((kind) => !words.includes(kind));
    if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${words.join(", ")}`);
    return [...before, ...(kinds.includes("all") ? allowances : kinds)];
  };
  return flag({ label: "list", parse }, usage, { offers: { words } });
}

function changedAllow({ Allow = [] }: NodeSpec, added: readonly string[], removed: readonly string[]): string[] {
  return [...new Set([...Allow, ...added])].filter((kind) => !removed.includes(kind));
}

function changedLabels(spec: NodeSpec, added: readonly string[], removed: readonly string[]): Record<string, string> {
  const labels = { ...spec.Labels, ...keyValues(added) };
  for (const key of removed) {
    if (!Object.hasOwn(labels, key)) throw new CliError(`key ${key} doesn't exist in node's labels`);
    delete labels[key];
  }
  return labels;
}
