// The labels by which tools recognize the containers of a Compose project.

export const composeProjectLabel = "com.docker.compose.project";
export const composeServiceLabel = "com.docker.compose.service";
export const composeOneOffLabel = "com.docker.compose.oneoff";
/** A container label with the `container_name` of its Compose file, or empty. Those above may come from an image. */
export const containerNameLabel = "skep.stack.container-name";

type Labels = Readonly<Record<string, string>>;

/**
 * Adds the labels that are not part of the spec, so they replace no task. `config-hash` is never set, because Docker
 * Compose would take the container for its own.
 */
export function withReplicaLabels(labels: Labels, slot: number): Labels {
  if (labels[containerNameLabel] === undefined || labels[composeOneOffLabel] !== undefined) return labels;
  return { "com.docker.compose.container-number": String(Math.max(1, slot)), [composeOneOffLabel]: "False", ...labels };
}

/** The name that Docker Compose would give the container. Undefined: it is not in a Compose project. */
export function containerNameOf(
  labels: Readonly<Record<string, string>> | null | undefined,
  slot: number,
): string | undefined {
  const { [composeProjectLabel]: project, [composeServiceLabel]: service, [containerNameLabel]: own } = labels ?? {};
  if (project === undefined || service === undefined || own === undefined) return undefined;
  return own !== "" && slot <= 1 ? own : `${project}-${service}-${Math.max(1, slot)}`;
}
