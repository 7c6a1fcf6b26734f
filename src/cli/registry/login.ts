// Finds the login for an image's registry where the docker CLI looks: DOCKER_AUTH_CONFIG, a credential helper, and
// config.json.
import {
  authConfigIn,
  authConfigOf,
  decodeLeniently,
  encodeAuthConfig,
  isStoredImage,
  messageOf,
  registryServer,
} from "../../base/index.ts";
import type { AuthConfig } from "../../docker/index.ts";
import { dockerConfigDirectory } from "../context.ts";
import type { Io } from "../io.ts";
import { fileErrorText, readTextFile } from "../text-file.ts";

interface DockerConfig {
  readonly auths?: Readonly<Record<string, AuthConfig | null>> | null;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

/** The value of X-Registry-Auth for the image's registry. It holds `{}` if there is no login. */
export async function registryAuth(image: string, io: Io): Promise<string> {
  return encodeAuthConfig((await loginFor(registryOf(image), io)) ?? {});
}

/** Finds the logins that a command uses without being asked to. It asks a helper once for each registry. */
export function implicitLogins(io: Io): (image: string) => Promise<string | undefined> {
  // Most images need no login, so a broken helper is no reason for a warning.
  const silent = { ...io, stderr: { ...io.stderr, write: () => {} } };
  const logins = new Map<string, Promise<AuthConfig | undefined>>();
  return async (image) => {
    if (isStoredImage(image)) return undefined;
    const login = await logins.getOrInsertComputed(registryOf(image), () => loginFor(registryOf(image), silent));
    return login && encodeAuthConfig(login);
  };
}

function registryOf(image: string): string {
  const [first = "", ...rest] = image.split("/");
  // As in Docker, the first component is a host only if it has a dot, a port or a capital letter, or is `localhost`.
  return registryServer(rest.length > 0 && /[.:A-Z]|^localhost$/.test(first) ? first : "docker.io");
}

async function loginFor(registry: string, io: Io): Promise<AuthConfig | undefined> {
  return findLogin(configInEnv(io), registry) ?? (await storedLogin(registry, io));
}

/** The user names that GitLab CI, Amazon ECR, Google Cloud and Azure give their temporary tokens. */
const tokenUsers = [
  "gitlab-ci-token",
  "AWS",
  "oauth2accesstoken",
  "_dcgcloud_token",
  "00000000-0000-0000-0000-000000000000",
];
const jobTokenVariables = ["GITHUB_TOKEN", "GITEA_TOKEN", "FORGEJO_TOKEN", "CI_JOB_TOKEN"];

/** Guesses whether a value of X-Registry-Auth expires within hours. GitHub's job tokens start with `ghs_`. */
export function isShortLived(auth: string, env: Io["env"]): boolean {
  const { username, password } = authConfigIn(auth);
  if (typeof password !== "string" || /^(ghp|github_pat)_/.test(password)) return false;
  const isOfJob = Boolean(env["CI"]) && jobTokenVariables.some((name) => env[name] === password);
  return isOfJob || password.startsWith("ghs_") || tokenUsers.includes(String(username));
}

async function storedLogin(registry: string, io: Io): Promise<AuthConfig | undefined> {
  const directory = dockerConfigDirectory(io.env);
  const config = await readConfig(`${directory}/config.json`, io);
  const helper = config.credHelpers?.[registry] ?? config.credsStore;
  if (!helper) return findLogin(config, registry);
  try {
    const credentials = await io.askCredentialHelper(helper, registry);
    return credentials && authConfigOf(credentials, registry);
  } catch (error) {
    io.stderr.write(`WARNING: ${messageOf(error)}; no credentials are sent for ${registry}\n`);
    return undefined;
  }
}

function configInEnv(io: Io): DockerConfig {
  try {
    return parseConfig(io.env["DOCKER_AUTH_CONFIG"] || "{}");
  } catch {
    io.stderr.write("WARNING: DOCKER_AUTH_CONFIG is not valid JSON; its credentials are not sent\n");
    return {};
  }
}

/** Reads Docker's config file. A missing file has no login. An unreadable one also gives a warning. */
async function readConfig(file: string, io: Io): Promise<DockerConfig> {
  try {
    return parseConfig((await readTextFile(file, io, decodeLeniently)).trim() || "{}");
  } catch (error) {
    const isAbsent = error instanceof Error && "code" in error && error.code === "ENOENT";
    // The parser's error quotes the text, which contains passwords.
    const why = error instanceof SyntaxError ? `${file} is not valid JSON` : fileErrorText(file, error);
    if (!isAbsent) io.stderr.write(`WARNING: Error loading config file: ${why}; no credentials are sent\n`);
    return {};
  }
}

function parseConfig(text: string): DockerConfig {
  return (JSON.parse(text) as DockerConfig | null) ?? {};
}

/** Finds a login. The registry's own key comes first. Other keys may be URLs, such as `https://registry.test/v2/`. */
function findLogin({ auths }: DockerConfig, registry: string): AuthConfig | undefined {
  const entries = Object.entries(auths ?? {});
  const own = entries.filter(([key]) => key === registry);
  const others = entries.filter(([key]) => registryServer(registryHost(key)) === registry);
  const login = [...own, ...others].map(([, stored]) => decodeLogin(stored ?? {})).find((each) => each !== undefined);
  return login && { ...login, serveraddress: registry };
}

function registryHost(key: string): string {
  return key.replace(/^https?:\/\//i, "").replace(/\/.*/s, "");
}

/** Undefined for the empty entry that `docker login` leaves when a helper has the login. */
function decodeLogin({ auth, username, password, identitytoken, registrytoken }: AuthConfig): AuthConfig | undefined {
  const [user, ...secret] = auth ? Buffer.from(auth, "base64").toString().split(":") : [username, password];
  const fields = Object.entries({ username: user, password: secret.join(":"), identitytoken, registrytoken });
  const given = fields.filter(([, value]) => value);
  return given.length > 0 ? Object.fromEntries(given) : undefined;
}
