// The leader's own check that a name leads to the swarm. It reports only what an authority would see too.

import { listSome } from "../../base/index.js";
import { letsEncryptDirectory } from "../../model/index.js";
import type { Acme } from "./acme.js";
import type { Fault } from "./failures.js";

export interface CheckFacts {
  readonly name: string;
  readonly token: string;
  readonly thumbprint: string;
  readonly nodeAddresses: ReadonlySet<string>;
}

/** @limit Sites: addresses of a name that the leader checks before an order */
const checkedAddressesMax = 16;

/** Undefined: the order may succeed. Silence is no proof, because many routers let no host reach their outer address. */
export async function checkName(acme: Acme, facts: CheckFacts, signal: AbortSignal): Promise<Fault | undefined> {
  const { name, token, thumbprint, nodeAddresses } = facts;
  const addresses = (await acme.resolve(name, signal))?.slice(0, checkedAddressesMax);
  if (addresses === undefined) return undefined;
  if (addresses.length === 0) return seen("dns", `DNS has no address for ${name}`);
  const local = addresses.filter((address) => isLocal(address) && !nodeAddresses.has(address));
  if (local.length > 0) return seen("dns", `${name} points at ${listSome(local, 3)}, which no other host can reach`);
  const answers = await Promise.all(addresses.map((address) => acme.askChallenge(address, name, token, signal)));
  const foreign = addresses.filter((_, at) => {
    const answer = answers[at];
    return answer !== undefined && (answer.status !== 200 || answer.body.trim() !== `${token}.${thumbprint}`);
  });
  if (foreign.length > 0) return seen("dns", `${name} points at ${listSome(foreign, 3)}, where another server answers`);
  const isClosed = addresses.every((address, at) => answers[at] === undefined && nodeAddresses.has(address));
  return isClosed ? seen("port", `port 80 does not answer at ${listSome(addresses, 3)}`) : undefined;
}

/** The fault that needs no request at all. */
export function directoryFault(name: string, directory: string): Fault | undefined {
  if (directory === "")
    return seen("unreachable", "SKEP_ACME_DIRECTORY is empty on the leader, and the swarm has no --acme-directory");
  if (directory !== letsEncryptDirectory || (name.includes(".") && !reservedName.test(name))) return undefined;
  return seen("refused", `Let's Encrypt certifies only names of the public DNS, and ${name} is reserved or private`);
}

const reservedName = /(^|\.)(example\.(com|net|org)|arpa|corp|example|home|internal|invalid|lan|local|localhost|test)$/;

/** Loopback and link-local addresses. The leader sends nothing there, because a deployer may control the name. */
function isLocal(address: string): boolean {
  return /^(0\.|127\.|169\.254\.|::|fe[89ab].:)/i.test(address);
}

function seen(fault: Fault["fault"], message: string): Fault {
  return { fault, message, isCheck: true };
}
