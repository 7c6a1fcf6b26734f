// Refuses `compose up` if Docker Compose still runs the same project on the same volumes, or if another project already
// has one of its container names. Pure.

import { escapeControls, listSome } from "../../../base/index.ts";
import type { Stack } from "../../../compose/index.ts";
import {
  composeServiceLabel,
  containerNameOf,
  type Service,
  type ServiceSpec,
  stackLabel,
  startsWithStack,
} from "../../../docker/index.ts";
import { type Snapshot } from "./facts.ts";
import type { Findings } from "./operations.ts";

/** Refuses to start a second copy of a project on the same volumes. */
export function handoverFindings(project: string, containers: Snapshot["composeContainers"]): Findings {
  const anonymous = containers.flatMap(({ Labels, Mounts = [] }) =>
    Mounts.filter(({ Name = "" }) => /^[0-9a-f]{64}$/.test(Name)).map(({ Name, Destination }) =>
      escapeControls(`  ${Labels[composeServiceLabel]}: ${Name}:${Destination}`),
    ),
  );
  const head = "Docker Compose's anonymous volumes are not taken over. To keep one, mount it as an external volume:";
  const notes = anonymous.length === 0 ? [] : [[head, ...anonymous].join("\n")];
  const running = containers
    .filter(({ State }) => ["running", "paused", "restarting"].includes(State))
    .map(({ Labels }) => Labels[composeServiceLabel] ?? "");
  if (running.length === 0) return { warnings: notes, refusals: [] };
  const lines = [
    `Docker Compose is running the project ${project} on this node (${escapeControls(listSome(running, 5))}). Nothing was changed.`,
    `To hand it over, run 'docker compose -p ${project} down' there, without -v. Then repeat this command in the project's directory on that node, ` +
      "so that the services find their named volumes and bind mounts.",
    ...notes,
  ];
  return { warnings: [], refusals: [lines.join("\n")] };
}

/** `docker exec NAME` must keep reaching the project that had the name first. */
export function takenNameRefusal(
  stack: Stack,
  members: readonly Service[],
  all: readonly Service[],
): string | undefined {
  const added = addedContainerNames(stack, members);
  const other = all
    .filter(holdsName)
    .find(({ Spec }) => Spec.Labels?.[stackLabel] !== stack.name && added.includes(nameOf(Spec)))?.Spec;
  return (
    other &&
    `Conflict. The container name "/${nameOf(other)}" is already in use by service ${other.Name}. ` +
      "Nothing was changed. Set another container_name, or remove that key."
  );
}

export function addedContainerNames({ services }: Stack, members: readonly Service[]): readonly (string | undefined)[] {
  const held = new Set(members.map(({ Spec }) => nameOf(Spec)));
  return services.map(({ spec }) => nameOf(spec)).filter((name) => name && !held.has(name));
}

/**
 * Whether the service really has its `container_name`. If a deployer who is limited to some stacks has set it
 * (`Confined`), it counts only if it starts with the stack's name.
 */
function holdsName({ Confined, Spec }: Service): boolean {
  return !Confined || startsWithStack(nameOf(Spec) ?? "", Spec.Labels?.[stackLabel]);
}

const nameOf = ({ TaskTemplate }: ServiceSpec) => containerNameOf(TaskTemplate.ContainerSpec?.Labels, 1);
