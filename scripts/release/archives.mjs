// Packs the directory of a release with tar and dpkg-deb. Each function writes one file into `directory`, and returns
// its name.
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import process from "node:process";
import { manifest, root } from "./tree.mjs";

/** The time of each packed file. It is that of the last commit, so the same inputs give the same checksums. */
const epoch =
  process.env.SOURCE_DATE_EPOCH ||
  spawnSync("git", ["log", "-1", "--format=%ct"], { cwd: root, encoding: "utf8" }).stdout?.trim() ||
  String(Math.floor(Date.now() / 1000));

export function packTarball({ tree, node, directory, isQuick }) {
  const name = `skep-${manifest.version}-linux-${node.arch}.tar.gz`;
  const fixed = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", `--mtime=@${epoch}`];
  const gzip = `--use-compress-program=gzip -n -${isQuick ? 1 : 9}`;
  run("tar", [
    "--create",
    "--force-local",
    "--file",
    join(directory, name),
    ...fixed,
    gzip,
    "-C",
    dirname(tree),
    "skep",
  ]);
  return name;
}

const home = "usr/lib/skep";
const debLinks = {
  "usr/bin/skep": "bin/skep",
  "usr/share/bash-completion/completions/skep": "completions/skep",
  "usr/share/zsh/vendor-completions/_skep": "completions/_skep",
  "usr/share/fish/vendor_completions.d/skep.fish": "completions/skep.fish",
};

export function packDeb({ tree, node, directory, isQuick }) {
  // A tilde sorts a pre-release before its release.
  const version = manifest.version.replace("-", "~");
  const name = `skep_${version}_${node.arch}.deb`;
  const stage = join(dirname(tree), "deb");
  const place = (path) => {
    mkdirSync(dirname(join(stage, path)), { recursive: true });
    return join(stage, path);
  };
  cpSync(tree, place(home), { recursive: true });
  for (const [path, file] of Object.entries(debLinks))
    symlinkSync(relative(dirname(path), join(home, file)), place(path));
  for (const unit of ["skep.service", "skep.socket"])
    cpSync(join(tree, "packaging", unit), place(`usr/lib/systemd/system/${unit}`));
  const restics = existsSync(join(tree, "bin/restic")) ? ["RESTIC-LICENSE"] : [];
  const licences = ["LICENSE", "NODE-LICENSE", ...restics, "THIRD-PARTY-NOTICES.txt"].map((file) =>
    readFileSync(join(tree, file)),
  );
  writeFileSync(place("usr/share/doc/skep/copyright"), licences.join(`\n${"=".repeat(80)}\n`));

  const sums = run("sh", ["-c", "find usr -type f | LC_ALL=C sort | xargs md5sum"], stage);
  const kib = Number.parseInt(run("du", ["-sk", "--apparent-size", "usr"], stage), 10);
  cpSync(join(root, "scripts/release/deb"), place("DEBIAN"), { recursive: true });
  const units = readFileSync(join(tree, "packaging/units.sh"), "utf8");
  const preinst = readFileSync(place("DEBIAN/preinst"), "utf8").replace(". packaging/units.sh\n", () => units);
  writeFileSync(place("DEBIAN/preinst"), preinst);
  run("chmod", ["-R", "+x", "DEBIAN"], stage);
  writeFileSync(place("DEBIAN/md5sums"), sums);
  writeFileSync(place("DEBIAN/control"), control(version, node, kib, restics.length > 0));
  run("chmod", ["-R", "u=rwX,go=rX,g-s", stage]);
  // Older releases of dpkg read no zstd.
  const compression = isQuick ? ["-Zgzip", "-z1"] : ["-Zxz"];
  run("dpkg-deb", ["--root-owner-group", ...compression, "--build", stage, join(directory, name)]);
  return name;
}

/**
 * dpkg checks Pre-Depends before it replaces a file, so a host that lacks a library keeps a Node that starts. The engine
 * is only suggested, because apt would otherwise install one beside an engine that it does not know. A new entry
 * in Depends would leave Skep unconfigured after `dpkg --install`, so what only one feature needs is recommended.
 */
function control(version, node, kib, hasRestic) {
  const atomic = node.libraries.some((name) => name.startsWith("libatomic.")) ? ["libatomic1"] : [];
  const libraries = [`libc6 (>= ${node.glibc})`, "libstdc++6", ...atomic];
  return `Package: skep
Version: ${version}
Architecture: ${node.arch}
Maintainer: The Skep project
Installed-Size: ${kib}
Pre-Depends: ${libraries.join(", ")}
Depends: iproute2, nftables, iptables, conntrack, haproxy, rsync, wireguard-tools
Recommends: btrfs-progs${hasRestic ? "" : ", restic (>= 0.17)"}
Suggests: docker-ce | docker.io, wireguard-go
Section: admin
Priority: optional
Description: swarm-mode cluster orchestrator for plain Docker Engines
 Skep joins Docker Engines into a cluster, and speaks Docker's own API.
 The package contains its own Node.js ${node.version}.
`;
}

function run(program, args, cwd) {
  try {
    return execFileSync(program, args, { cwd, encoding: "utf8", env: { ...process.env, SOURCE_DATE_EPOCH: epoch } });
  } catch (error) {
    if (error.code !== "ENOENT") throw error;
    const other = program === "dpkg-deb" ? ": install dpkg, or pass --only tarball" : "";
    throw new Error(`the program ${program} is missing${other}`, { cause: error });
  }
}
