// Sends the packets of the path probe. Node opens no socket in another namespace, so a short-lived process sends them.

import { inBalancer } from "../batch.js";
import type { Answered, SendProbes } from "../path-probe.js";
import { output } from "./programs.js";

/**
 * A balancer answers a datagram with "port unreachable", which a connected socket reports as ECONNREFUSED. Each size
 * gets three tries, because a kernel sends at most six such answers at once. IP and UDP add 28 bytes.
 */
const program = `
const arrives = (ip, bytes) => new Promise((resolve) => {
  const socket = require("node:dgram").createSocket("udp4");
  const answer = (error) => error?.code === "ECONNREFUSED" && resolve(true);
  socket.on("error", answer);
  const send = (left) => {
    if (left === 0) return resolve(false);
    socket.send(Buffer.alloc(bytes), answer);
    setTimeout(send, 400, left - 1);
  };
  socket.connect(9, ip, (error) => send(error ? 0 : 3));
});
const probe = async ({ ip, mtu }) => (await arrives(ip, mtu - 28)) ? "all" : (await arrives(ip, 1)) ? "small" : "none";
Promise.all(JSON.parse(process.argv[1]).map(probe)).then((answers) => {
  process.stdout.write(JSON.stringify(answers), () => process.exit());
});
`;

export const sendProbes: SendProbes = async (targets) => {
  const text = await output(inBalancer({ command: [process.execPath, "--eval", program, JSON.stringify(targets)] }));
  return JSON.parse(text) as readonly Answered[];
};
