// `skep registry login` and `logout`. No flag takes the password, because other users can read a command line.
import { TextError } from "../../../base/index.ts";
import type { RegistryLogin } from "../../../docker/index.ts";
import { loginId } from "../../../model/index.ts";
import { oneArgument, verb } from "../../command.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { duration } from "../../flags/quantities.ts";
import { type Input, warn } from "../../io.ts";
import { readText } from "../../text-file.ts";

export const login = verb({
  name: "login",
  use: "[OPTIONS] REGISTRY[/PATH]",
  about: "Log in to a registry and store the credentials in the swarm for all services",
  args: oneArgument,
  flags: {
    helper: text("Get the credentials from docker-credential-<helper> on the leader"),
    "no-verify": toggle("Store the credentials without verifying them with the registry"),
    "password-stdin": toggle("Take the password from stdin"),
    refresh: duration("Interval at which the helper refreshes the credentials (default 5m)"),
    username: text("Username", { short: "u" }),
  },
  async run({ flags, args: [Registry], client, io }) {
    const { helper: Helper, username: Username, refresh: Refresh, "password-stdin": isPiped = false } = flags;
    if (Boolean(Helper) === Boolean(Username)) throw new CliError("use either --username or --helper");
    if (isPiped && !Username) throw new CliError("--password-stdin needs --username");
    if (Refresh !== undefined && !Helper) throw new CliError("--refresh needs --helper");
    const Password = Username && (await readPassword(io.stdin, isPiped));
    const body = { Registry, Username, Password, Helper, Refresh, NoVerify: flags["no-verify"] };
    await client.post("/skep/v1/registries/login", { body });
    io.stdout.write(body.NoVerify ? "Login Stored\n" : "Login Succeeded\n");
  },
});

export const logout = verb({
  name: "logout",
  use: "REGISTRY[/PATH]",
  about: "Remove a registry's credentials from the swarm",
  args: oneArgument,
  flags: {},
  async run({ args: [Registry = ""], client, io }) {
    await client.post("/skep/v1/registries/logout", { body: { Registry } });
    io.stdout.write(`Removing login credentials for ${Registry}\n`);
    const gone = `${loginId(Registry)}/`;
    const logins = await client.get<readonly RegistryLogin[]>("/skep/v1/registries").catch(ignoreCliError);
    const overlapping = (logins ?? [])
      .map((each) => each.Registry)
      .filter((id) => `${id}/`.startsWith(gone) || gone.startsWith(`${id}/`));
    warn(
      overlapping.map((id) => `the swarm is still logged in to ${id}`),
      io,
    );
  },
});

/** Reads the password. A piped one may have several lines, as a JSON key has. Only the last line end goes. */
async function readPassword(stdin: Input, isPiped: boolean): Promise<string> {
  if (stdin.isTerminal && !isPiped) return stdin.readSecret("Password: ");
  if (!isPiped) throw new CliError("cannot ask for the password without a terminal: use --password-stdin");
  const piped = await readText(stdin.bytes()).catch((error: unknown) => {
    throw error instanceof TextError
      ? new CliError("--password-stdin: the input is too long, or is not UTF-8 or UTF-16 text")
      : error;
  });
  return piped.replace(/\r?\n$/, "");
}
