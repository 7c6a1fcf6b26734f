/** Marks a volume that Skep has named for a service, because its spec names none. The value is the container's path. */
export const keptPathLabel = "skep.kept.path";
