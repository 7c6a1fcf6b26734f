// Several daemons may run on one host, but only one may manage its overlay networks. The daemon that owns an abstract
// socket has this right. Like devices and rules, the socket exists in one network namespace, and it ends with its
// process.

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
