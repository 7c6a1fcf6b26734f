// The listener for the test of ports 80 and 443. It runs on the host, in the Node.js of whichever Skep is installed there.

/**
 * Stops the previous listener, listens on `ports`, and prints one line: those in use as JSON, or an error. Without ports,
 * it only stops the previous listener. The host gets this function's source, so it may use nothing outside its body.
 */
export async function listenForTest(host: string, ports: readonly number[]): Promise<void> {
  const net = process.getBuiltinModule("node:net");
  const { once } = process.getBuiltinModule("node:events");
  const controlPath = "\0skep-web-ports";
  // The listener of an interrupted test ends by itself.
  setTimeout(() => process.exit(1), 30_000).unref();
  try {
    // A listener exits when its control socket gets a connection, and closes its ports first.
    await once(net.connect(controlPath).resume(), "close").catch(() => undefined);
    const taken: number[] = [];
    const servers = ports.map(() => net.createServer((socket) => socket.destroy()));
    for (const [at, server] of servers.entries()) {
      const port = ports[at] ?? 0;
      await once(server.listen({ host, port }), "listening").catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "EADDRINUSE") throw error;
        taken.push(port);
      });
    }
    // The next listener goes on as soon as its connection ends, so the control socket must be free by then, too.
    const control = net.createServer(() => {
      for (const server of [...servers, control]) server.close();
      process.exit(0);
    });
    if (ports.length > 0) await once(control.listen(controlPath), "listening");
    process.stdout.write(`${JSON.stringify(taken)}\n`);
  } catch (error) {
    process.stdout.write(`${(error as Error).message}\n`, () => process.exit(1));
  }
}
