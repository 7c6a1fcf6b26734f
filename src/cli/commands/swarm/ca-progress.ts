// Waits for the end of a root rotation. It shows the current step on stderr, and names the nodes that hold it up.

import { listSome } from "../../../base/index.ts";
import type { Node, Swarm } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { isTemporary } from "../../progress/wait.ts";

const pollMs = 500;
/** @limit Requests: timeout for `swarm ca --rotate` */
export const rotationMaxMs = 10 * 60_000;
const namedNodesMax = 5;

const backgroundNotice =
  "Operation continuing in background.\nUse `skep node ls --format '{{.Hostname}} {{.TLSStatus}}'` to check progress.";

/** The swarm with its new root; undefined after Ctrl-C. */
export async function waitForRotation(isQuiet: boolean, parts: CommandContext): Promise<Swarm | undefined> {
  const swarm = await untilInterrupted(parts.io, (signal) => watch(isQuiet, parts, signal));
  if (swarm === undefined) parts.io.stderr.write(`${backgroundNotice}\n`);
  return swarm;
}

async function watch(isQuiet: boolean, { client, io }: CommandContext, signal: AbortSignal): Promise<Swarm> {
  const untilMs = io.monotonic() + rotationMaxMs;
  let shown = "";
  while (io.monotonic() <= untilMs) {
    let line: string | undefined;
    try {
      const swarm = await client.get<Swarm>("/swarm", { signal });
      line = rotationProgress(swarm, await client.get<readonly Node[]>("/nodes", { signal }));
      if (line === undefined) return swarm;
    } catch (error) {
      if (!isTemporary(error)) throw error;
      line = `waiting: ${(error as Error).message}`;
    }
    if (!isQuiet && line !== shown) io.stderr.write(`${line}\n`);
    shown = line;
    await io.sleep(pollMs, signal);
  }
  throw new CliError(`the root rotation has not converged within 10 minutes.\n${shown}\n${backgroundNotice}`);
}

/** Undefined: the rotation is over. */
function rotationProgress(swarm: Swarm, nodes: readonly Node[]): string | undefined {
  const { name, isDone } = rotationStep(swarm);
  const late = nodes.filter((node) => !isDone(node));
  if (late.length === 0 && !swarm.RootRotationInProgress) return undefined;
  const count = `${name}: ${nodes.length - late.length}/${nodes.length} nodes`;
  const away = late.filter(({ Status }) => Status.State !== "ready");
  if (away.length > 0)
    return `${count}, waiting for ${nodeNamesText(away)} (down: start the node, or use \`skep node rm\` if it is gone for good)`;
  return late.length > 0 ? `${count}, waiting for ${nodeNamesText(late)}` : count;
}

/** The steps, in order: all nodes trust the new root, they get certificates from it, and they drop the old root. */
function rotationStep({ RootRotationInProgress, TLSInfo: wanted }: Swarm): {
  readonly name: string;
  readonly isDone: (node: Node) => boolean;
} {
  const key = wanted.CertIssuerPublicKey ?? "";
  if (!RootRotationInProgress) {
    return {
      name: "dropped the old root",
      // A node that is down by now drops the old root when it returns.
      isDone: ({ Description, Status }) =>
        Description.TLSInfo.TrustRoot === wanted.TrustRoot || Status.State !== "ready",
    };
  }
  if (hasKey(wanted.TrustRoot, key)) {
    return {
      name: "rotated TLS certificates",
      isDone: ({ Description }) => Description.TLSInfo.CertIssuerPublicKey === key,
    };
  }
  return { name: "trust the new root", isDone: ({ Description }) => hasKey(Description.TLSInfo.TrustRoot, key) };
}

/** Whether a certificate of the PEM bundle has this public key. */
function hasKey(bundle: string | undefined, key: string): boolean {
  const bytes = Buffer.from(key, "base64");
  return (bundle ?? "").split(/-----[A-Z ]+-----/).some((base64) => Buffer.from(base64, "base64").includes(bytes));
}

function nodeNamesText(nodes: readonly Node[]): string {
  return listSome(nodes.map(({ ID, Description }) => Description.Hostname ?? ID).sort(), namedNodesMax);
}
