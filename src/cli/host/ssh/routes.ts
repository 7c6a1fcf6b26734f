// Chooses the arguments of `ssh` for a host. The user's own configuration comes first, and Skep only fills its gaps.
import { ConnectionError } from "../../errors.ts";
import type { SshTarget } from "../../io.ts";
import { notFoundCode, runProcess } from "../process.ts";

/** One way to a host. */
export interface Route {
  /** Options, `--` and the host. */
  readonly args: readonly string[];
  /** The user's configuration shares connections, so one may be open already. */
  readonly mayBeOpen: boolean;
}

/** The output of `ssh -G`: the values of each keyword. */
type Settings = ReadonlyMap<string, readonly string[]>;

const connectSeconds = 30;
/** The address of a node is often private, so the direct way gives up soon. */
const directSeconds = 5;
/** With ssh's three tries, a dead connection ends after 45 s. */
const aliveSeconds = 15;

/** The ways to try, in order. `jump` returns a ProxyCommand that leads through another host. */
export async function routesTo(target: SshTarget, jump: (through: SshTarget) => Promise<string>): Promise<Route[]> {
  // `beside` is set for a node that the user has not named. It is the host that the user did name, or "here".
  const { beside } = target;
  if (beside === undefined) return [await routeOf(destination(target))];
  // A name that no configuration mentions shows the defaults. If the node's name or address has other settings, the
  // user has configured it, and that entry is used.
  const unknown = await settingsOf(destination({ host: "unknown.invalid" }));
  for (const host of [...(target.alias === undefined ? [] : [target.alias]), target.host]) {
    const own = await settingsOf(destination({ host }));
    const isConfigured =
      own.get("hostname")?.[0] !== host.toLowerCase() ||
      ["user", "port", "identityfile", "proxyjump", "proxycommand"].some((key) => differs(own, unknown, key));
    if (!isConfigured) continue;
    const user = differs(own, unknown, "user") ? undefined : target.user;
    return [await routeOf(destination({ host, ...(user === undefined ? {} : { user }) }))];
  }
  if (beside === "here") return [await routeOf(destination(target))];
  // Otherwise ssh logs in as it does on the named host: directly, or else through that host. It does not take that
  // detour if the user has a proxy already.
  const first = await settingsOf(destination(beside));
  const inherited = Object.entries({ user: "-l", port: "-p", identityfile: "-i", proxyjump: "-J" }).flatMap(
    ([key, flag]) => (differs(first, unknown, key) ? (first.get(key) ?? []).flatMap((value) => [flag, value]) : []),
  );
  const direct = [...inherited, "--", target.host];
  if (first.has("proxyjump") || unknown.has("proxycommand")) return [await routeOf(direct)];
  return [await routeOf(direct, directSeconds), await routeOf(["-o", `ProxyCommand=${await jump(beside)}`, ...direct])];
}

function differs(a: Settings, b: Settings, key: string): boolean {
  return String(a.get(key)) !== String(b.get(key));
}

function destination({ user, host, port }: SshTarget): readonly string[] {
  return [...(user === undefined ? [] : ["-l", user]), ...(port === undefined ? [] : ["-p", `${port}`]), "--", host];
}

async function routeOf(args: readonly string[], timeoutSeconds = connectSeconds): Promise<Route> {
  const settings = await settingsOf(args);
  const hasTimeout = /^\d/.test(settings.get("connecttimeout")?.[0] ?? "");
  const hasKeepAlive = /^[1-9]/.test(settings.get("serveraliveinterval")?.[0] ?? "");
  const options = [
    ...(hasTimeout ? [] : [`ConnectTimeout=${timeoutSeconds}`]),
    ...(hasKeepAlive ? [] : [`ServerAliveInterval=${aliveSeconds}`]),
    // These settings are meant for the user's own shell sessions.
    ...["ClearAllForwardings=yes", "RemoteCommand=none", "RequestTTY=no", "PermitLocalCommand=no"],
  ];
  return { args: [...options.flatMap((option) => ["-o", option]), ...args], mayBeOpen: settings.has("controlpath") };
}

async function settingsOf(args: readonly string[]): Promise<Settings> {
  const { code, stdout, stderr } = await runProcess(["ssh", "-G", "-T", ...args]);
  if (code === notFoundCode)
    throw new ConnectionError("ssh:// addresses require ssh in PATH: install the OpenSSH client");
  if (code !== 0) throw new ConnectionError(`invalid ssh configuration: ${stderr.trim()}`);
  const settings = new Map<string, string[]>();
  for (const [, key = "", value = ""] of stdout.matchAll(/^(\S+) (.*)$/gm))
    settings.set(key, [...(settings.get(key) ?? []), value]);
  return settings;
}
