// Adapts a stack's specs for a preview, the temporary copy of a project for a pull request. It also waits for the
// removal of a preview.

import { escapeControls } from "../base/index.ts";
import type { Stack } from "../compose/index.ts";
import { containerNameLabel, type ServiceSpec, withContainer, withTemplate } from "../docker/index.ts";
import type { CommandContext } from "./command.ts";
import { withOwnHostname } from "./deploy/decide/preview-names.ts";
import { pollMs, retryDuringOutage } from "./progress/wait.ts";
import type { StackLock } from "./releases/lock.ts";
import { readStackHistory, stackPath } from "./releases/path.ts";
import { withSlowNotice } from "./slow-notice.ts";

/** The default memory limit of a preview's task. */
const memoryBytes = 1024 * 1024 * 1024;
const oomScore = 500;

/** A preview takes no port and no room from production, and dies first when memory runs out. */
export function asPreview<S extends Stack>(stack: S, expires: number | undefined): S {
  if (expires === undefined) return stack;
  const services = stack.services.map((service) => ({
    ...service,
    spec: withOwnHostname(previewSpec(service.spec), stack.name),
  }));
  return { ...stack, services };
}

function previewSpec(spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec, Resources } = spec.TaskTemplate;
  const { Reservations: _, Limits, ...others } = Resources ?? {};
  const limited = withTemplate(spec, {
    Resources: { ...others, Limits: { ...Limits, MemoryBytes: Limits?.MemoryBytes || memoryBytes } },
  });
  const labels = Object.entries(spec.Labels ?? {}).filter(([name]) => !name.startsWith("skep.backup."));
  return {
    ...withContainer(limited, {
      OomScoreAdj: ContainerSpec?.OomScoreAdj || oomScore,
      // The name belongs to production.
      ...(ContainerSpec?.Labels?.[containerNameLabel] && {
        Labels: { ...ContainerSpec.Labels, [containerNameLabel]: "" },
      }),
    }),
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
