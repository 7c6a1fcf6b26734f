// The paths at which programs look for Docker's socket.

export const dockerSocketPath = "/var/run/docker.sock";
export const dockerSocketPaths: readonly string[] = [dockerSocketPath, "/run/docker.sock"];
