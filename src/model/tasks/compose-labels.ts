// The labels by which tools recognize the containers of a Compose project.

export const composeProjectLabel = "com.docker.compose.project";
export const composeServiceLabel = "com.docker.compose.service";
export const composeOneOffLabel = "com.docker.compose.oneoff";
/**
 * A container label with the `container_name` of the Compose file, or "". It also marks a container as part of a
 * Compose project, which the labels above cannot, because an image may have them.
 */
export const containerNameLabel = "skep.stack.container-name";

type Labels = Readonly<Record<string, string>>;

/** Install scripts compare this with the oldest Docker Compose that they support. */
export const composeVersion = "2.40.0";

/** Docker Compose takes every container with this label for its own, so only Skep's responses use this name. */
export const composeHashLabel = "com.docker.compose.config-hash";

/** Service labels that describe the Compose file. They are outside the task template, so they replace no task. */
export const metadataLabels = {
  hash: "skep.stack.config-hash",
  dependencies: "com.docker.compose.depends_on",
  files: "com.docker.compose.project.config_files",
  directory: "com.docker.compose.project.working_dir",
  version: "com.docker.compose.version",
  /** Such as `80,53/udp,7000-7005`. */
  expose: "skep.stack.expose",
} as const;

export const isMetadataLabel = (name: string): boolean => Object.values<string>(metadataLabels).includes(name);

/** Picks the metadata labels. Only a deploy adds the hash, so without it any such labels are the user's own. */
export function metadataIn(labels: Labels | null | undefined): Labels {
  if (labels?.[metadataLabels.hash] === undefined) return {};
  return Object.fromEntries(Object.entries(labels).filter(([name]) => isMetadataLabel(name)));
}

/** Adds the container labels that are not part of the task template. */
export function withReplicaLabels(labels: Labels, slot: number, serviceLabels: Labels): Labels {
  // Only the replicas of a Compose project get them. A one-off container has its own.
  if (labels[containerNameLabel] === undefined || labels[composeOneOffLabel] !== undefined) return labels;
  const { [metadataLabels.expose]: _, ...metadata } = metadataIn(serviceLabels);
  return {
    ...metadata,
    "com.docker.compose.container-number": String(Math.max(1, slot)),
    [composeOneOffLabel]: "False",
    ...labels,
  };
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
