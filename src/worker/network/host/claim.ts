// Makes sure that only one daemon on a host manages overlay networks. The lock is an abstract Unix socket, which
// belongs to one network namespace, as devices and rules do, and is released when its process ends.

import { createServer } from "node:net";

const name = "\0skep-overlay-networks";

/** True when this process manages the networks from now on. */
export function claimNetworks(): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(false));
    server.listen(name, () => {
      server.unref();
      resolve(true);
    });
  });
}
