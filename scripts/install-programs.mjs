// Installs the missing programs of programs.mjs: Debian's packages with apt-get, and the others into .cache.
//   npm run programs [-- --apps --bench --machine]      each flag adds a group of programs.mjs
// Tests start their own servers. So the servers in Debian's packages do not start, now or at the next boot.
import { spawnSync } from "node:child_process";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { condaDirectory, missingPrograms, programs, whichAll } from "./programs.mjs";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const flags = process.argv.slice(2);
if (flags.some((flag) => !["--apps", "--bench", "--machine", "--debian"].includes(flag))) {
  console.error("usage: npm run programs [-- --apps --bench --machine]");
  process.exit(2);
}
const wanted = flags.map((flag) => flag.slice(2));
const missing = missingPrograms(wanted);
const from = (source) => missing.filter((name) => programs[name][source] !== undefined);

if (from("debian").length > 0) installFromDebian(from("debian"));
if (!flags.includes("--debian")) {
  if (from("conda").length > 0) installFromConda(from("conda"));
  for (const name of from("fetch")) spawnSync("bash", programs[name].fetch, { stdio: "inherit" });
  const left = missingPrograms(wanted);
  console.log(left.length === 0 ? "All programs are installed." : `Still missing: ${left.join(", ")}`);
  process.exitCode = left.length === 0 ? 0 : 1;
}

function installFromDebian(names) {
  const packages = [...new Set(names.map((name) => programs[name].debian))];
  if (whichAll("apt-get").length === 0) {
    console.error(`This machine has no apt-get. Install its counterparts of: ${packages.join(" ")}`);
    return;
  }
  if (process.getuid() !== 0) {
    console.error(`Only root can install ${packages.join(" ")}`);
    // Only this part runs as root, so that .cache stays the user's.
    if (whichAll("sudo").length > 0)
      run("sudo", process.execPath, "scripts/install-programs.mjs", "--debian", ...flags);
    return;
  }
  console.log(`Installing ${packages.join(" ")}`);
  // A server that was installed before is the user's, and stays as it is.
  const newUnits = Object.values(programs)
    .flatMap(({ units = [] }) => units)
    .filter((unit) => !hasUnit(unit));
  // Debian's packages ask this file whether they may start a server. 101 means no.
  const policy = "/usr/sbin/policy-rc.d";
  const hasOwnPolicy = existsSync(policy);
  // Ctrl-C then ends only apt-get, and the policy is removed.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  if (!hasOwnPolicy) writeFileSync(policy, "#!/bin/sh\nexit 101\n", { mode: 0o755 });
  run("apt-get", "update", "-qq");
  run("apt-get", "install", "-y", "-qq", "--no-install-recommends", ...packages);
  if (!hasOwnPolicy) rmSync(policy);
  const installed = newUnits.filter(hasUnit);
  const now = existsSync("/run/systemd/system") ? ["--now"] : [];
  if (installed.length > 0 && whichAll("systemctl").length > 0) run("systemctl", "disable", "-q", ...now, ...installed);
}

function installFromConda(names) {
  if (whichAll("micromamba").length === 0) {
    console.error(
      `${names.join(", ")} come from conda-forge, and this machine has no micromamba. Install micromamba ` +
        "(https://mamba.readthedocs.io) and run this command again. Until then, the tests that need them are skipped.",
    );
    return;
  }
  for (const name of names) {
    console.log(`Installing ${programs[name].conda} into ${condaDirectory(name)}`);
    const channel = ["--override-channels", "--channel", "conda-forge"];
    run("micromamba", "create", "--yes", "--quiet", "--prefix", condaDirectory(name), ...channel, programs[name].conda);
  }
}

function hasUnit(unit) {
  return ["/lib", "/etc"].some((directory) => existsSync(`${directory}/systemd/system/${unit}`));
}

/** A failure shows on stderr, and in the list of the programs that are still missing. */
function run(program, ...args) {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  spawnSync(whichAll(program)[0], args, { stdio: ["ignore", "ignore", "inherit"], env });
}
