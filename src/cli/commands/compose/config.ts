// `skep compose config` and `version`, which need a daemon only to resolve digests.

import { fstatSync, lstatSync, readdirSync } from "node:fs";
import { resolve } from "node:path";
import { singleChunk } from "../../../base/index.ts";
import {
  checkStack,
  convertStack,
  environmentOf,
  type LoadOptions,
  outlineOf,
  plainProject,
  printPlain,
  type Stack,
  variablesOf,
  withOnlyServices,
} from "../../../compose/index.ts";
import { composeVersion } from "../../../model/index.ts";
import { closureOf } from "../../deploy/decide/keys.ts";
import { ImageSources } from "../../deploy/prepare/image-sources.ts";
import { configHash } from "../../deploy/read/metadata.ts";
import { CliError } from "../../errors.ts";
import { hasDigest } from "../../registry/image-names.ts";
import { reasonText } from "../../registry/unchecked-image.ts";
import { alignTable } from "../../table.ts";
import { cliVersion } from "../../version.ts";
import type { ComposeCall, configFlags, versionFlags } from "./flags.ts";
import { loadWith } from "./project.ts";

type ConfigCall = ComposeCall<typeof configFlags>;

export async function config(call: ConfigCall): Promise<void> {
  const { flags, io } = call;
  const text = await (flags.variables ? describeVariables(call) : describeProject(call));
  if (flags.output && text) await io.writeSecretFile(flags.output, singleChunk(Buffer.from(text)));
  else io.stdout.write(text);
}

const linesOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");

function describeProject(call: ConfigCall): Promise<string> {
  const { flags } = call;
  const args = flags.hash && flags.hash !== "*" ? flags.hash.split(",") : call.args;
  const format = flags.format ?? "yaml";
  const list = (["services", "volumes", "networks", "models", "profiles", "images"] as const).find(
    (name) => flags[name],
  );
  const keysIn: LoadOptions["chooseInputs"] = (services) =>
    flags.hash ? args : closureOf(args, (key) => services.get(key)?.dependencies);
  // Chooses the services whose env files, secrets and configs are read: none, the selected ones, or by default all.
  const chooseInputs =
    list || flags.environment || flags["no-env-resolution"] ? () => [] : args.length > 0 ? keysIn : undefined;
  return loadWith(call, { skipsInterpolation: flags["no-interpolate"], targets: args, chooseInputs }, async (whole) => {
    const chosen = flags["no-normalize"] ? { ...whole, tree: whole.merged } : whole;
    const project = args.length > 0 ? withOnlyServices(chosen, keysIn(outlineOf(whole).services)) : chosen;
    if (list) return linesOf(outlineOf(project).names[list]);
    if (flags.environment) return linesOf(await environmentOf(whole, Object.keys(call.io.env)));
    if (!flags["no-interpolate"] && !flags["no-consistency"])
      validate(await convertStack(whole, whole.name ?? "", false, "compose"));
    if (flags.quiet) return "";
    // A build's relative paths are printed as they are wherever they are valid, because scripts compare them.
    const paths = flags.output || !isPrintedIn(whole.reading.directory) ? "absolute" : undefined;
    const plain = plainProject(project, flags["no-path-resolution"] ? "typed" : paths) as Printed;
    const services = Object.entries(plain.services ?? {});
    if (flags.hash) return linesOf(services.map(([key, each]) => `${key} ${configHash(each)}`).sort());
    if (flags["resolve-image-digests"] || flags["lock-image-digests"]) await pinImages(plain, call);
    const images = services.flatMap(([key, { image }]) => (image ? [[key, { image }]] : []));
    return printPlain(flags["lock-image-digests"] ? { services: Object.fromEntries(images) } : plain, format);
  });
}

/** Whether the command runs in the directory, or its output is redirected to a file there. */
function isPrintedIn(directory: string): boolean {
  if (directory === resolve()) return true;
  try {
    const output = fstatSync(1);
    const entries = output.isFile() ? readdirSync(directory).map((name) => lstatSync(resolve(directory, name))) : [];
    return entries.some(({ dev, ino }) => dev === output.dev && ino === output.ino);
  } catch {
    return false;
  }
}

/** Scripts rely on `config` to find a lost variable before they run `down`. */
function validate(stack: Stack): void {
  checkStack(stack);
  for (const { origin, omittedFiles: [omitted] = [] } of stack.services)
    if (omitted)
      throw new CliError(
        `${origin}: the variable ${omitted.variable} is empty, so the service gets no file ${omitted.target}. Set the variable, or pass --no-consistency`,
      );
}

type Printed = {
  readonly name?: string;
  readonly services?: Readonly<Record<string, { image?: string; deploy?: object }>>;
};

async function pinImages({ name = "", services = {} }: Printed, call: ConfigCall): Promise<void> {
  const sources = new ImageSources(name, { usesDockerLogin: true }, call);
  for (const service of Object.values(services)) {
    if (!service.image || hasDigest(service.image)) continue;
    const found = await sources.lookUp(service.image);
    if (found.fault) throw new CliError(`cannot resolve ${service.image}: ${reasonText(found.reason)}`);
    service.image += `@${found.answer.Descriptor?.digest}`;
  }
}

function describeVariables(call: ConfigCall): Promise<string> {
  return loadWith(call, { skipsInterpolation: true }, async (project) => {
    const { format } = call.flags;
    const variables = variablesOf(project);
    const lowerCased = (each: object) =>
      Object.fromEntries(Object.entries(each).map(([key, value]) => [key.toLowerCase(), value]));
    if (format)
      return printPlain(
        Object.fromEntries(variables.map((each) => [each.Name, format === "json" ? each : lowerCased(each)])),
        format,
      );
    const rows = variables.map((each) => [each.Name, each.Required, each.DefaultValue, each.PresenceValue].join("\t"));
    return alignTable(["NAME\tREQUIRED\tDEFAULT VALUE\tALTERNATE VALUE", ...rows]);
  });
}

export function version({ flags, io }: ComposeCall<typeof versionFlags>): void {
  const long =
    flags.format === "json"
      ? JSON.stringify({ version: `v${composeVersion}`, skep: cliVersion })
      : `Skep version ${cliVersion}, with the commands of Docker Compose v${composeVersion}`;
  io.stdout.write(`${flags.short ? composeVersion : long}\n`);
}
