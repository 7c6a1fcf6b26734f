// Opens the stored swarm of one release, and restores its backups: `RELEASE=02451098 run.sh stored.mjs`. Each part compares
// the API's answers with those that the release gave. The release's own check.mjs then uses its features.
import fs from "node:fs";
import path from "node:path";
import { check, finish, fixture, lost, manifestOf, opened, skips } from "./lib/checks.mjs";
import { addresses, allBytes, filesOf, until } from "./lib/hosts.mjs";
import { differences, without } from "./lib/state.mjs";
import {
  hasImages,
  lackingBlobs,
  otherRights,
  otherSecrets,
  restored,
  restoreFile,
  restoreTarget,
  resumeCredentials,
  startAfter,
  steady,
  steadyWithJobs,
} from "./lib/swarm-checks.mjs";

const password = { password: allBytes };

/**
 * - `swarm`: the name of the main swarm's archive, manifest and backup. `manager`: the node that opens it, by default m2.
 * - `lib`: the release whose lib.mjs reads all that this release had.
 * - `steady`: what a swarm at work keeps. `unsaved`: the parts that have changed between the backup and the manifest.
 * - `secrets`: their contents, by the name of the manifest.
 * - `keys`: the backups of the swarm `locked`, each with its key in that manifest.
 * - `target`: the swarm whose state the backup target has. `volume`: the volume that volume.tar has.
 */
const releases = {
  c909d5f: { swarm: "plain", steady: steadyWithJobs, keys: { locked: "unlockKey" } },
  "68fccad": {
    swarm: "plain",
    steady: steadyWithJobs,
    secrets: {
      plain: { password: "third", bytes: allBytes, pile_token: "second", late: "second" },
      locked: { bytes: allBytes },
    },
    keys: { locked: "unlockKey", keyed: "backupKey" },
  },
  "9bc249d5": {
    swarm: "plain",
    steady: steadyWithJobs,
    secrets: { plain: password, locked: password },
    keys: { keyed: "backupKey" },
    volume: "rows",
  },
  "94ccc474": {
    swarm: "plain",
    steady: steadyWithJobs,
    secrets: { plain: password, locked: password },
    keys: { keyed: "backupKey" },
    target: "plain",
    volume: "shop_rows",
  },
  "02451098": { swarm: "stacks", target: "shop" },
  e4d4c45b: { swarm: "runs", lib: "e4d4c45b", target: "shop" },
  a81e8b05: { swarm: "groups", lib: "a81e8b05", unsaved: ["audit"] },
  e0a68b79: { swarm: "records", lib: "e0a68b79", unsaved: ["audit"] },
  "6a92eab1": { swarm: "records", manifest: "shop", lib: "6a92eab1" },
  de46d8ee: { swarm: "plain", manager: "m1", lib: "de46d8ee" },
};

const release = releases[path.basename(fixture)];
if (release === undefined) throw new Error(`RELEASE must be one of ${Object.keys(releases).join(", ")}`);
const { swarm, manager = "m2", lib = "", steady: steadyOf = steady, unsaved = [], secrets = {}, keys } = release;
const { read } = await import(lib ? `./${lib}/lib.mjs` : "./lib/state.mjs");
const answers = (hosts, node, where) =>
  until("it answers", 60_000, async () => (await hosts.call(node, "GET", `/v1.47/${where}`)).status === 200);

/** All that a restored swarm must have of the manifest. */
async function lostInRestore(hosts, name) {
  const { state, saved = state } = manifestOf(name);
  const is = await read(hosts, "m1");
  // The roles have changed, but not what each node allows.
  const allowed = ({ nodes }) => Object.entries(nodes).map(([node, { Spec }]) => [node, Spec.Allow]);
  return [
    ...lost(without(restored(saved, steadyOf), unsaved), steadyOf(is)),
    ...lost(Object.fromEntries(allowed(saved)), Object.fromEntries(allowed(is))),
    ...(await otherSecrets(hosts, secrets[name])),
  ];
}

// 1. A manager without a quorum can change nothing, so all it has is what was stored. 0.10's swarm has only one manager.
await opened(1, `${swarm}.tar.gz`, [], async (hosts) => {
  const manifest = manifestOf(release.manifest ?? swarm);
  await (manifest.endedMs ? startAfter(hosts, manifest, 0) : hosts.start(manager));
  await check("one manager alone reads all that was stored", async () => {
    await answers(hosts, manager, "services");
    // 0.1 and 0.2 recorded the histories later.
    return lost(without(manifest.state, manifest.history ? ["history"] : []), await read(hosts, manager));
  });
  delete process.env.NODE_OPTIONS;
});

if (keys)
  await opened(2, "locked.tar.gz", ["m1"], async (hosts) => {
    const { state, unlockKey, oldUnlockKey } = manifestOf("locked");
    const unlock = (UnlockKey) => hosts.call("m1", "POST", "/v1.47/swarm/unlock", { UnlockKey });
    await check("a locked manager waits for its newest key, and then has all, with its move from Docker", async () => {
      const isLocked = async () => (await hosts.ask("m1", "GET", "/v1.47/info")).Swarm.LocalNodeState === "locked";
      await until("it is locked", 10_000, isLocked);
      if (oldUnlockKey && (await unlock(oldUnlockKey)).status < 400) return ["the old key opened it"];
      await unlock(unlockKey);
      await answers(hosts, "m1", "swarm");
      const is = await read(hosts, "m1");
      const imported = ({ move }) =>
        (move?.Services ?? []).map((row) => without(row, ["Prepared", "Running", "Stopping"]));
      return [
        ...lost(steadyOf(state), steadyOf(is)),
        ...lost(imported(state), imported(is)),
        ...(await otherSecrets(hosts, secrets.locked)),
      ];
    });
  });

const backups = [[swarm, swarm], ...Object.entries(keys ?? {}).map(([file, key]) => [file, "locked", key])];
for (const [file, name, key] of backups.filter(([each]) => fs.existsSync(path.join(fixture, `${each}.backup`))))
  await opened(3, undefined, ["m1"], async (hosts) => {
    const manifest = manifestOf(name);
    await check(`${file}.backup is restored`, async () => {
      await restoreFile(hosts, file, manifest[key]);
      const found = await lostInRestore(hosts, name);
      if (manifest.files) found.push(...(await resumeCredentials(hosts).then(() => otherRights(manifest, "m1"))));
      return found;
    });
  });

if (release.target)
  await opened(4, undefined, ["m1"], async (hosts) => {
    const what = "system restore brings the state and the images back from the target";
    if (skips(what, "restic")) return;
    const { recoveryKey, images } = manifestOf(release.target);
    await check(what, async () => {
      await restoreTarget(hosts, release.target, recoveryKey);
      if (images) await hasImages(hosts);
      return [...(await lostInRestore(hosts, release.target)), ...(images ? await lackingBlobs(hosts, images) : [])];
    });
  });

// 5. Only a real engine has files.
if (release.volume)
  await opened(5, undefined, [], async (hosts) => {
    const what = "volume.tar is restored with its labels, owners, modes, times and links; a damaged copy is refused";
    if (skips(what, "root", "dockerd", "rsync")) return;
    await check(what, async () => {
      await hosts.start("m1", [], await hosts.startEngine());
      await hosts.skep("m1", "swarm", "init", ...addresses);
      const isReady = async () => (await hosts.ask("m1", "GET", "/v1.47/nodes"))[0].Status.State === "ready";
      await until("the node is Ready", 60_000, isReady);
      const restore = (file, name) =>
        hosts.skep("m1", "volume", "restore", "-q", "--yes", "--node", "m1", "-i", file, name);
      await restore(path.join(fixture, "volume.tar"), release.volume);
      const { Mountpoint, Labels } = await hosts.ask("engine", "GET", `/volumes/${release.volume}`);
      const damaged = fs.readFileSync(path.join(fixture, "volume.tar"));
      damaged[damaged.indexOf("kept\n")]++;
      fs.writeFileSync(path.join(hosts.directory, "damaged.tar"), damaged);
      const isTaken = await restore("damaged.tar", "other").then(
        () => true,
        (error) => !error.message.includes("checksum"),
      );
      return [
        ...differences(manifestOf("volume"), { Labels, files: filesOf(Mountpoint) }),
        ...(isTaken ? ["the checksum was not checked"] : []),
      ];
    });
  });

finish();
