// Several daemons may run on one host, but only one may manage its overlay networks. The daemon that owns an abstract
// socket has this right. Like devices and rules, the socket exists in one network namespace, and it ends with its
// process.

import { connect, createServer } from "node:net";

const name = "\0skep-overlay-networks";
/** A release that serves names in its daemon closes a connection without this greeting. */
const greeting = "skep\n";

/** True when this process manages the networks from now on. */
export function claimNetworks(): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) =>
      socket.on("error", () => undefined).write(greeting, () => socket.destroy()),
    );
    server.once("error", () => resolve(false));
    server.listen(name, () => {
      server.unref();
      resolve(true);
    });
  });
}

/** Whether a release without the process `skep-names` manages the networks. It waits while that daemon is frozen. */
export function isClaimedByOldRelease(): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(name).resume();
    socket.on("error", () => resolve(false));
    socket.on("end", () => resolve(socket.bytesRead === 0));
  });
}
