// To a credential with stacks, an external object of others looks missing. It needs a grant, and cannot create one.

import type { Identity } from "../../../docker/index.ts";
import type { Client } from "../../client.ts";
import { CliError, ignoreCliError } from "../../errors.ts";

interface MissingObject {
  readonly kind: "network" | "secret" | "config";
  readonly name: string;
  /** Its place in the file. */
  readonly origin: string;
}

/** Returns if the caller would see the object, which then is really missing. */
export async function refuseUnseen(
  { kind, name, origin }: MissingObject,
  stack: string,
  client: Client,
): Promise<void> {
  if (name.startsWith(`${stack}_`)) return;
  const { Stacks = [], Grants = [] } =
    (await client.get<Identity>("/skep/v1/access/whoami").catch(ignoreCliError)) ?? {};
  const grant = `${kind}=${name}`;
  if (Stacks.length === 0 || Grants.includes(grant) || Stacks.some((each) => name.startsWith(`${each}_`))) return;
  throw new CliError(`${origin}: permission denied: the ${kind} ${name} outside your stacks needs the grant ${grant}`);
}
