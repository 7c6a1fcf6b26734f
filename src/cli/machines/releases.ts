// Finds the package to send to a host: a file of a release with a matching checksum, a copy of an installed release,
// or a package made from the files of this CLI.

import { basename, dirname, join } from "node:path";
import { decodeLeniently, readAll } from "../../base/index.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { withRepeatedNotice } from "../slow-notice.ts";
import { fileErrorText, fileFailure, readTextFile } from "../text-file.ts";
import { type Build, type Installation, type PackageKind, parseBuild, readInstallation } from "./installation.ts";
import { type Machine, machineAt } from "./machine.ts";
import { type Offer, type Package, packageBytesMax, packageOf, transferMs } from "./package.ts";

export class Releases {
  readonly #path: string | undefined;
  readonly #io: Io;
  readonly #model: Machine | undefined;
  #offers: Promise<readonly Offer[]> | undefined;
  readonly #loaded = new Map<Offer, Promise<Package>>();

  /** `path` is the flag --release. Without it, the Skep installed on the host `model` is copied, or else this CLI's. */
  constructor(path: string | undefined, io: Io, model?: Machine) {
    this.#path = path;
    this.#io = io;
    this.#model = model;
  }

  /** Picks a package. A host keeps its kind of package. A host without one gets the tarball, if there is a choice. */
  async packageFor(host: string, { arch, release }: Installation): Promise<Package> {
    this.#offers ??= this.#path === undefined ? this.#installed() : filesAt(this.#path, this.#io);
    const kinds = release === undefined ? (["tarball", "deb"] as const) : [release.kind];
    const offers = (await this.#offers).filter((each) => each.arch === arch);
    const [offer] = kinds.flatMap((kind) => offers.filter((each) => each.kind === kind));
    if (offer === undefined) {
      const wanted = kinds[0] === "deb" ? `skep_VERSION_${arch}.deb` : `skep-VERSION-linux-${arch}.tar.gz`;
      const remedy =
        this.#path === undefined
          ? ": specify the package or its directory with --release"
          : `, which is not in ${this.#path}`;
      throw new CliError(`${host} needs ${wanted}${remedy}`);
    }
    if (this.#path !== undefined && offers.some((each) => each !== offer && each.kind === offer.kind))
      throw new CliError(`${this.#path} contains several packages for ${arch}: specify one file with --release`);
    const loading = this.#loaded.get(offer) ?? offer.load();
    this.#loaded.set(offer, loading);
    return loading;
  }

  async #installed(): Promise<readonly Offer[]> {
    const model = this.#model;
    const theirs = model && (await readInstallation(model).catch(ignoreCliError))?.release;
    const directory = dirname(dirname(process.execPath));
    const own = parseBuild(await readTextFile(join(directory, "release.json"), this.#io).catch(() => ""));
    const { ownOffers } = await import("./own-package.ts");
    return [
      ...(model === undefined || theirs === undefined ? [] : [copyOf(model, theirs.directory, theirs.build, this.#io)]),
      ...(own === undefined ? [] : [copyOf(machineAt(undefined, this.#io), directory, own, this.#io)]),
      // Only the bundle, dist/cli.js, has a __dirname.
      ...(typeof __dirname === "string" ? await ownOffers(dirname(__dirname), this.#io) : []),
    ];
  }
}

/** Offers a host's installation as a package. An installed directory is a whole release. */
function copyOf(machine: Machine, directory: string, build: Build, io: Io): Offer {
  const name = `${directory} from ${machine.name}`;
  const load = async (): Promise<Package> => {
    const options = { name: `reading ${directory}`, encoding: "latin1", timeoutMs: transferMs } as const;
    // The default level of gzip takes several times as long on a small host.
    const tar = [
      "tar",
      "--use-compress-program=gzip -1",
      "-C",
      dirname(directory),
      "-cf",
      "-",
      "--",
      basename(directory),
    ];
    const reading = machine.run(tar, options);
    const { stdout } = await withRepeatedNotice(`copying ${name}`, reading, io);
    return { ...packageOf(name, "tarball", Buffer.from(stdout, "latin1")), build };
  };
  return { kind: "tarball", arch: build.arch, load };
}

async function filesAt(path: string, io: Io): Promise<readonly Offer[]> {
  const isFile = /\.(tar\.gz|deb)$/.test(path);
  const directory = isFile ? dirname(path) : path;
  const sumsFile = join(directory, "SHA256SUMS");
  const sums = await readTextFile(sumsFile, io, decodeLeniently).catch((error: unknown) => {
    throw new CliError(`--release needs the release's checksums: ${fileErrorText(sumsFile, error)}`);
  });
  const offers: Offer[] = [];
  // A line looks like `CHECKSUM  skep-1.2.0-linux-amd64.tar.gz` or `CHECKSUM  skep_1.2.0_amd64.deb`.
  for (const [, sum = "", name = ""] of sums.matchAll(/^([\da-f]{64}) [ *](?:\.\/)?([\w.~+-]+)[ \t\r]*$/gim)) {
    const [, tarball, deb] = /^skep(?:-.+-linux-(\w+)\.tar\.gz|_.+_(\w+)\.deb)$/.exec(name) ?? [];
    const file = join(directory, name);
    const arch = tarball ?? deb;
    if (arch === undefined || (isFile ? name !== basename(path) : !(await io.exists(file)))) continue;
    const kind = tarball === undefined ? "deb" : "tarball";
    offers.push({ kind, arch, load: () => readPackage(file, kind, sum.toLowerCase(), io) });
  }
  if (isFile && offers.length === 0)
    throw new CliError(`${sumsFile} has no checksum for a package named ${basename(path)}`);
  return offers;
}

async function readPackage(file: string, kind: PackageKind, sha256: string, io: Io): Promise<Package> {
  const tooLong = (): CliError => new CliError(`${file} is longer than ${packageBytesMax} bytes`);
  const bytes = await readAll(await io.openFile(file).catch(fileFailure(file)), packageBytesMax, tooLong);
  const found = packageOf(basename(file), kind, bytes);
  if (found.sha256 !== sha256) throw new CliError(`${file} does not match its checksum: download it again`);
  return found;
}
