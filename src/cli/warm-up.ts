// Runs a typical command without a daemon. bin/code-cache.js then caches the functions that V8 compiled for it.
import { Readable } from "node:stream";
import { realWorld } from "./host/world.js";
import { runCli } from "./run.js";
import type { HttpTransport } from "./world.js";

const services = ["web1", "web2"].map((Name) => ({
  ID: Name,
  Spec: { Name, Mode: { Replicated: {} }, TaskTemplate: { ContainerSpec: { Image: "nginx" } } },
  Endpoint: {},
}));

const transport: HttpTransport = async () => ({
  status: 200,
  headers: { "skep-version": "" },
  body: Readable.from([Buffer.from(JSON.stringify(services))]),
});

export function warmUp(): Promise<number> {
  const world = realWorld(() => Promise.reject(new Error("the warm-up starts no daemon")));
  return runCli(["service", "ls"], { ...world, env: {}, stdout: { ...world.stdout, write: () => {} }, transport });
}
