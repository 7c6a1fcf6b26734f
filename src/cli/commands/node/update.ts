// `skep node update`: role, availability, drain timeout, host access, labels.
import {
  allowances,
  type DrainPlan,
  differences,
  type Node,
  type NodeAvailability,
  type NodeRole,
  type NodeSpec,
} from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { plain } from "../../colour.ts";
import { oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { changeLines } from "../../explain/change-lines.ts";
import { dataNotes, fetchNodePlan, nodePlanLines } from "../../explain/node-plan.ts";
import { list, oneOf, toggle } from "../../flags/basic.ts";
import { type Flag, type FlagValues, flag } from "../../flags/flag.ts";
import { keyValues } from "../../flags/pairs.ts";
import { positiveDuration } from "../../flags/quantities.ts";
import { availabilities } from "../../flags/swarm.ts";
import { warn } from "../../io.ts";
import { checkDrain, waitForDrain } from "./drain-wait.ts";

const flags = {
  allow: accessKinds(`Allow tasks on the node to use these kinds of host access (${allowances.join(", ")}, all)`),
  disallow: accessKinds("Revoke these kinds of host access, and stop the tasks that use them"),
  availability: oneOf(availabilities, 'Availability of the node ("active", "pause", "drain")'),
  "drain-timeout": positiveDuration(
    "Maximum time that a drain keeps start-first tasks running while their replacements start " +
      "(ns|us|ms|s|m|h) (default 10m)",
  ),
  "label-add": list('Add or update a node label ("key=value")'),
  "label-rm": list("Remove a node label if exists"),
  "move-directories": toggle("Let the drain also move the directories of bind mounts, and rename their old copies"),
  plan: toggle("Show what would happen to tasks and data, without doing it"),
  role: oneOf(["worker", "manager"], 'Role of the node ("worker", "manager")'),
  wait: toggle("Wait until the drained node's host can be switched off, or fail with the reason"),
};

export const update = verb({
  name: "update",
  use: "[OPTIONS] NODE",
  about: "Update a node",
  examples: [
    {
      about: "Move all tasks and volumes off a node before you switch it off",
      command: "skep node update --availability drain --wait node2",
    },
    {
      about: "Replace a host: also move directories such as ./data",
      command: "skep node update --availability drain --move-directories node2",
    },
    { about: "Let the node accept tasks again", command: "skep node update --availability active node2" },
    { about: "Add a label for placement constraints", command: "skep node update --label-add disk=ssd node2" },
  ],
  args: oneArgument,
  offers: { names: ["node"] },
  flags,
  async run({ flags: given, args: [name = ""], client, io }) {
    const context = { client, io };
    const node = await client.get<Node>(`/nodes/${segment(name)}`);
    const spec = changedSpec(node.Spec, given);
    if (given["move-directories"] && spec.Availability !== "drain")
      throw new CliError("--move-directories needs --availability drain");
    if (given.wait && spec.Availability !== "drain") throw new CliError("--wait needs --availability drain");
    if (given.plan === true) {
      const plan = await fetchNodePlan(client, node, spec);
      io.stdout.write(planText(node, spec, plan));
      return;
    }
    if (given.wait) await checkDrain(name, node, spec, context);
    const notes = await dataNotes(client, node, spec);
    await client.post(`/nodes/${node.ID}/update`, { query: { version: node.Version.Index }, body: spec });
    for (const note of notes) io.stderr.write(`${note}\n`);
    if (spec.Allow?.includes("privileged") && given.disallow?.some((kind) => kind === "devices" || kind === "gpus"))
      warn([`${name} still allows privileged tasks, which have every device: use --disallow privileged`], io);
    io.stdout.write(`${name}\n`);
    if (given.wait) await waitForDrain(name, node, context);
  },
});

function changedSpec(spec: NodeSpec, given: FlagValues<typeof flags>): NodeSpec {
  return {
    ...spec,
    Labels: changedLabels(spec, given["label-add"] ?? [], given["label-rm"] ?? []),
    ...(given["drain-timeout"] === undefined ? {} : { DrainTimeout: given["drain-timeout"] }),
    ...((given.allow ?? given.disallow) && { Allow: changedAllow(spec, given.allow ?? [], given.disallow ?? []) }),
    ...(given["move-directories"] === undefined ? {} : { MoveDirectories: given["move-directories"] }),
    ...(given.role === undefined ? {} : { Role: given.role as NodeRole }),
    ...(given.availability === undefined ? {} : { Availability: given.availability as NodeAvailability }),
  };
}

function planText({ Spec }: Node, spec: NodeSpec, plan: DrainPlan): string {
  const changes = changeLines(differences(Spec, spec), plain);
  const effects = nodePlanLines(plan);
  const end =
    changes.length === 0
      ? "Nothing would change."
      : "Nothing was changed. Run the command without --plan to apply the changes.";
  return `${[...changes, ...(effects.length === 0 ? ["No task would leave the node."] : effects), end].join("\n")}\n`;
}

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
