// Parses the place where backups are stored, and the variables that open it.

import { SwarmError } from "../../base/index.ts";

export interface BackupTarget {
  /** As restic writes it, without a last slash. It has no password, so users may see it. */
  readonly url: string;
  /** Secret. */
  readonly env: Readonly<Record<string, string>>;
}

export type BackupTargetKind = "s3" | "sftp" | "rest" | "folder";

/** @limit Backups: characters of a target's address */
const urlLengthMax = 1_000;
/** @limit Backups: characters of one variable of a target */
const valueLengthMax = 32_768;

const httpVariables = ["TLS_CA_CERT", "HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"];
const commonVariables = ["RESTIC_COMPRESSION", "RESTIC_PACK_SIZE"];

/** Other variables could make every node run a program, or read a file. */
const variables: Readonly<Record<BackupTargetKind, { required: readonly string[]; optional: readonly string[] }>> = {
  // Without keys, restic would ask the cloud's metadata address. Only AWS_INSTANCE_ROLE allows that.
  s3: {
    required: ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    optional: ["AWS_DEFAULT_REGION", "AWS_REGION", "AWS_SESSION_TOKEN", "AWS_INSTANCE_ROLE", ...httpVariables],
  },
  sftp: { required: ["SFTP_PRIVATE_KEY", "SFTP_HOST_KEY"], optional: [] },
  rest: { required: [], optional: ["RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD", ...httpVariables] },
  folder: { required: [], optional: [] },
};

const host = String.raw`(?:[a-zA-Z0-9][\w.-]*|\[[0-9a-fA-F:.]+\])`;
const port = String.raw`(?::(?<port>\d{1,5}))?`;
const user = String.raw`\w[\w.-]*@`;
const segment = String.raw`[\w.~+=@-]+`;

const forms: Readonly<Record<BackupTargetKind, { patterns: readonly RegExp[]; example: string }>> = {
  s3: {
    patterns: [new RegExp(`^s3:(?:https?://)?${host}${port}(?:/${segment})+$`)],
    example: "s3:https://s3.example.com/BUCKET",
  },
  sftp: {
    patterns: [
      new RegExp(`^sftp:${user}[a-zA-Z0-9][\\w.-]*:/?${segment}(?:/${segment})*$`),
      new RegExp(`^sftp://${user}${host}${port}/?(?:/${segment})+$`),
    ],
    example: "sftp:USER@HOST:/DIRECTORY or sftp://USER@HOST:PORT//DIRECTORY",
  },
  rest: {
    patterns: [new RegExp(`^rest:https?://${host}${port}(?:/${segment})*$`)],
    example: "rest:https://HOST:8000/FOLDER",
  },
  folder: { patterns: [/^(?:\/[^/\p{Cc}]+)+$/u], example: "/mnt/backups" },
};

/** @throws InvalidArgument. No message repeats a value, because a value may be a secret in the wrong place. */
export function parseBackupTarget(address: string, env: Readonly<Record<string, string>>): BackupTarget {
  if (address.length > urlLengthMax) refuse(`the backup target has more than ${urlLengthMax} characters`);
  const url = address.replace(/^local:/, "").replace(/(?<=[^/:])\/+$/, "");
  const kind = backupTargetKind(url);
  checkUrl(url, kind);
  const given = Object.entries(env).filter(([, value]) => value !== "");
  const { required, optional } = variables[kind];
  const known = [...required, ...optional, ...commonVariables];
  for (const [name, value] of given) {
    if (!known.includes(name)) {
      const shown = /^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$/.test(name) ? `the variable ${name}` : "one of the variables";
      refuse(`${shown} does not apply to this backup target, which accepts ${known.join(", ")}`);
    }
    if (value.length > valueLengthMax || value.includes("\0"))
      refuse(`${name} must be a string of at most ${valueLengthMax} characters`);
  }
  if (usesInstanceRole(env) && [...required, "AWS_SESSION_TOKEN"].some((name) => env[name]))
    refuse("AWS_INSTANCE_ROLE cannot be combined with access keys: remove one or the other");
  const missing = usesInstanceRole(env) ? [] : required.filter((name) => !env[name]);
  if (missing.length > 0) refuse(`this backup target needs ${missing.join(" and ")} in the file passed to --env-file`);
  return { url, env: Object.fromEntries(given.map(([name, value]) => [name, checkedValue(name, value)])) };
}

/** Whether each host gets its keys from its cloud. */
function usesInstanceRole(env: BackupTarget["env"]): boolean {
  return Boolean(env["AWS_INSTANCE_ROLE"]);
}

export function backupTargetKind(url: string): BackupTargetKind {
  if (url.startsWith("/")) return "folder";
  const kind = (["s3", "sftp", "rest"] as const).find((each) => url.startsWith(`${each}:`));
  return (
    kind ?? refuse("the backup target must start with s3:, sftp: or rest:, or be the absolute path of a directory")
  );
}

function checkUrl(url: string, kind: BackupTargetKind): void {
  // Matches a login in the address, as in `rest:https://USER:PASSWORD@HOST`.
  if (kind !== "folder" && /^\w+:(?:https?:)?(?:\/\/)?[^/@:]*:[^/@]*@/.test(url)) {
    const names = [...variables[kind].required, ...variables[kind].optional].slice(0, 2).join(" and ");
    refuse(`the backup target must not contain a password: put ${names} into the file passed to --env-file`);
  }
  const { patterns, example } = forms[kind];
  const match = patterns.map((pattern) => pattern.exec(url)).find((each) => each !== null);
  const portNumber = Number(match?.groups?.["port"] ?? 1);
  if (!match || portNumber < 1 || portNumber > 65_535 || /[/:]\.\.?(\/|$)/.test(url))
    refuse(`the backup target must look like ${example}`);
}

function checkedValue(name: string, value: string): string {
  switch (name) {
    case "SFTP_PRIVATE_KEY":
      return pemOf(value, "PRIVATE KEY") ?? refuse(`${name} must be the output of: base64 <KEY_FILE | tr -d '\\n'`);
    case "TLS_CA_CERT":
      return (
        pemOf(value, "CERTIFICATE") ?? refuse(`${name} must be the output of: base64 <CERTIFICATE.pem | tr -d '\\n'`)
      );
    case "SFTP_HOST_KEY":
      return (
        value.match(/\b(?:ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+) AAAA[A-Za-z0-9+/]+=*/g)?.join("\n") ??
        refuse(`${name} must be the server's public key, such as "ssh-ed25519 AAAA…" from ssh-keyscan`)
      );
    case "AWS_INSTANCE_ROLE":
      return value === "true" ? value : refuse(`${name} must be true, or unset`);
    case "RESTIC_COMPRESSION":
      return ["auto", "off", "max"].includes(value) ? value : refuse(`${name} must be auto, off or max`);
    case "RESTIC_PACK_SIZE":
      return /^\d+$/.test(value) && Number(value) >= 4 && Number(value) <= 128
        ? value
        : refuse(`${name} must be a number of MiB from 4 to 128`);
    default:
      return /\p{Cc}/u.test(value) ? refuse(`${name} must be one line`) : value;
  }
}

/** Takes the text of a PEM file, or that text in base64, which fits on one line. */
function pemOf(value: string, label: string): string | undefined {
  const text = value.includes("-----BEGIN") ? value.replaceAll("\\n", "\n") : Buffer.from(value, "base64").toString();
  const hasBoth = ["BEGIN", "END"].every((word) => new RegExp(`-----${word} [A-Z ]{0,20}${label}-----`).test(text));
  return hasBoth && !text.includes("\0") ? `${text.replaceAll("\r", "").trim()}\n` : undefined;
}

function refuse(text: string): never {
  throw new SwarmError("InvalidArgument", text);
}
