// Reads and writes `ssh://[USER@]HOST[:PORT][/SOCKET]`.
import type { SshTarget } from "./io.ts";

export interface SshUrl {
  readonly target: SshTarget;
  /** The socket on that host. */
  readonly path?: string;
}

/** Throws an Error that says what is wrong. */
export function parseSshUrl(url: string): SshUrl {
  // For example, `ssh://deploy@[2001:db8::1]:2222/run/skep.sock`. Only an IPv6 address is in brackets.
  const [, login, bracketed, plain, port, path = ""] =
    /^ssh:\/\/(?:([^/]*)@)?(?:\[([\da-fA-F:.]+)\]|([^:/]*))(?::(\d{1,5}))?(\/.*)?$/s.exec(url) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined || !isSshHost(host)) throw new Error("expected ssh://[USER@]HOST[:PORT]");
  const user = login?.replaceAll("%40", "@");
  if (user?.includes(":") === true) throw new Error("an address cannot contain a password; ssh will prompt for it");
  if (user !== undefined && !/^\w[\w.@+-]*$/.test(user))
    throw new Error("the user name may contain only letters, digits and . _ - + @");
  if (port !== undefined && (Number(port) < 1 || Number(port) > 65_535))
    throw new Error("the port is not between 1 and 65535");
  if (!/^[\w./@+-]*$/.test(path))
    throw new Error("the path of the socket may contain only letters, digits and / . _ - + @");
  return {
    target: { host, ...(user === undefined ? {} : { user }), ...(port === undefined ? {} : { port: Number(port) }) },
    ...(path.length > 1 ? { path } : {}),
  };
}

/** Refuses every other text, because `ssh` passes the name to a shell in the user's ProxyCommand. */
export function isSshHost(host: string): boolean {
  return /^[\w:][\w.:+-]*$/.test(host);
}

export function sshUrl({ user, host, port }: SshTarget): string {
  const name = host.includes(":") ? `[${host}]` : host;
  return `ssh://${user === undefined ? "" : `${user}@`}${name}${port === undefined ? "" : `:${port}`}`;
}

/** Hides a password, for an error that repeats the address. */
export function withoutPassword(url: string): string {
  return url.replace(/^(ssh:\/\/[^:@]*):.*@/s, "$1:***@");
}
