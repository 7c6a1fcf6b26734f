// Fits a stack to its life as a preview, and follows the removal of a preview.

import { escapeControls } from "../../base/index.js";
import type { Stack } from "../../compose/index.js";
import type { Network, ServiceSpec } from "../../docker/index.js";
import type { Client } from "../client.js";
import type { CommandContext } from "../command.js";
import { CliError } from "../errors.js";
import { validity } from "../flags/quantities.js";
import { pollMs, retryDuringOutage } from "../progress/wait.js";
import { withSlowNotice } from "../slow-notice.js";
import type { StackLock } from "./releases/lock.js";
import { readStackHistory, stackPath } from "./releases/path.js";
import { withContainer, withTemplate } from "./stack/specs.js";

export const expiresFlag = validity(
  "Deploy as a preview: a temporary stack that is deleted, with its volumes, " +
    "this long after its last deploy (e.g. 7d)",
);

/** @limit Stacks: default memory limit of a preview's task */
const memoryBytes = 1024 * 1024 * 1024;
const oomScore = 500;
const hostnameLengthMax = 63;

/** A preview takes no port and no room from production, and dies first when memory runs out. */
export function asPreview<S extends Stack>(stack: S, expires: number | undefined): S {
  if (expires === undefined) return stack;
  const services = stack.services.map((service) => ({
    ...service,
    spec: withOwnHostname(previewSpec(service.spec), stack.name),
  }));
  return { ...stack, services };
}

/**
 * Rejects short names on a shared network that is local to each node, such as a bridge. Docker Engine resolves those,
 * so Skep cannot hide them from production. A service that also joins an overlay network has no aliases there.
 */
export async function checkPreviewNetworks({ name, services, networks }: Stack, client: Client): Promise<void> {
  if (services.every(({ spec }) => sharedNetworksOf(spec, name).length === 0)) return;
  const present = await client.get<readonly Network[]>("/networks");
  const drivers = new Map([
    ...networks.map((each) => [each.name, each.request?.Driver || "overlay"] as const),
    ...present.filter(({ Scope }) => Scope === "swarm").map(({ Name, Driver }) => [Name, Driver] as const),
  ]);
  for (const { spec, origin } of services) {
    const [shared] = sharedNetworksOf(spec, name);
    if (!shared || spec.TaskTemplate.Networks?.some(({ Target = "" }) => drivers.get(Target) === "overlay")) continue;
    throw new CliError(
      `${origin}: other containers on the network ${shared.Target} would resolve ${shared.Aliases?.[0]} to this preview. ` +
        "Also attach the service to an overlay network, such as default.",
    );
  }
}

/** The engine's predefined networks have no aliases, and resolve no names. */
function sharedNetworksOf({ TaskTemplate }: ServiceSpec, stack: string) {
  return (
    TaskTemplate.Networks?.filter(({ Target, Aliases }) => Aliases?.length && !Target?.startsWith(`${stack}_`)) ?? []
  );
}

/** Docker Engine resolves a hostname for all containers of a network. As an alias, it is visible only to the preview. */
function withOwnHostname(spec: ServiceSpec, stack: string): ServiceSpec {
  const name = spec.TaskTemplate.ContainerSpec?.Hostname;
  if (!name || name.startsWith(stack) || sharedNetworksOf(spec, stack).length === 0) return spec;
  const Hostname = `${stack}-${name}`;
  if (name.includes("{{")) return withContainer(spec, { Hostname });
  const Networks = (spec.TaskTemplate.Networks ?? []).map((each) =>
    each.Aliases?.length ? { ...each, Aliases: [...new Set([...each.Aliases, name])] } : each,
  );
  return withTemplate(withContainer(spec, { Hostname: Hostname.slice(0, hostnameLengthMax) }), { Networks });
}

function previewSpec(spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec, Resources } = spec.TaskTemplate;
  const { Reservations: _, Limits, ...others } = Resources ?? {};
  const limited = withTemplate(spec, {
    Resources: { ...others, Limits: { ...Limits, MemoryBytes: Limits?.MemoryBytes || memoryBytes } },
  });
  const labels = Object.entries(spec.Labels ?? {}).filter(([name]) => !name.startsWith("skep.backup."));
  return {
    ...withContainer(limited, { OomScoreAdj: ContainerSpec?.OomScoreAdj || oomScore }),
    Labels: { ...Object.fromEntries(labels), "skep.backup": "off" },
    EndpointSpec: { ...spec.EndpointSpec, Ports: [] },
  };
}

/** The leader does the work, and bounds the wait: it names a blocker that lasts. */
export async function removePreview(
  stack: string,
  lock: StackLock,
  detaches: boolean,
  context: CommandContext,
): Promise<void> {
  const { client, io } = context;
  await lock.client.post(stackPath(stack, "remove"));
  lock.forget();
  io.stdout.write(`Removing preview ${stack} with its volumes\n`);
  const follow = async (): Promise<string | undefined> => {
    for (; ; await io.sleep(pollMs)) {
      const { Preview } = await retryDuringOutage(() => readStackHistory(stack, client), io);
      if (!Preview?.Removing || Preview.Obstacle) return Preview?.Obstacle;
    }
  };
  const blocker = detaches ? undefined : await withSlowNotice(`the removal of ${stack}`, follow(), io);
  if (blocker)
    io.stderr.write(
      "WARNING: " +
        `the removal of ${stack} is incomplete and will continue in the background: ${escapeControls(blocker)}\n`,
    );
}
