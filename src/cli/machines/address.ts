// Finds the address at which ssh reaches a host. Behind a cloud's NAT, the host itself does not know that address.
import { lookup } from "node:dns/promises";
import type { Io, SshTarget } from "../io.ts";

/** Prefers IPv4. Undefined if ssh uses a jump host or a forwarded port, or if the name has several addresses. */
export async function sshAddressOf({ user, host, port }: SshTarget, io: Io): Promise<string | undefined> {
  const login = [...(user === undefined ? [] : ["-l", user]), ...(port === undefined ? [] : ["-p", `${port}`])];
  const { stdout } = await io.runProgram(undefined, ["ssh", "-G", "-T", ...login, "--", host]);
  const name = /^hostname (.+)$/m.exec(stdout)?.[1];
  if (name === undefined || /^proxy(jump|command) /m.test(stdout)) return undefined;
  const all = await lookup(name, { all: true }).catch(() => []);
  const ipv4 = all.filter(({ family }) => family === 4);
  const [first, second] = new Set((ipv4.length > 0 ? ipv4 : all).map(({ address }) => address));
  // A loopback address means a forwarded port, and a link-local one is of no use to other hosts.
  return second !== undefined || /^(127\.|::1$|fe80:)/.test(first ?? "") ? undefined : first;
}
