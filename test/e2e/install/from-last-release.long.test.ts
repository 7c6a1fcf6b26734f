// Minimal servers with Debian 13 run the packages of the last release, whose Node.js needs no libatomic. An upgrade
// either works, or leaves the daemon and its files as they were. The tests build on each other. @compat 0.10

import { basename } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { BareHost } from "../support/bare-host.ts";
import { startDebian13 } from "../support/debian-13.ts";
import { type Hosts, web } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { hasRelease, lastRelease } from "../support/release.ts";
import { releasedPackage, testDeb, testRelease } from "../support/tarball.ts";

const patiently = { timeout: 90_000, interval: 500 };

/** The new CLI runs as on a laptop, with a libatomic that nothing else on the host sees. */
const placeNewCli = `mkdir new-cli; tar -xzf new/*.tar.gz -C new-cli
  dpkg-deb -x /usr/share/offered/libatomic1_*.deb new-cli
  echo "LD_LIBRARY_PATH=$(echo $PWD/new-cli/usr/lib/*) exec $PWD/new-cli/skep/bin/skep \\"\\$@\\"" > new-skep`;
const startSshd = `mkdir home/.ssh /run/sshd; ssh-keygen -q -t ed25519 -N '' -f home/.ssh/id_ed25519
  cp home/.ssh/id_ed25519.pub home/.ssh/authorized_keys
  echo "127.0.0.1 $(cat /etc/ssh/ssh_host_ed25519_key.pub)" > home/.ssh/known_hosts
  /usr/sbin/sshd -o UsePAM=no -o StrictModes=no`;

const kinds = [
  {
    at: 0,
    name: "the .deb",
    home: "/usr/lib/skep",
    install: "apt-get install -y --no-install-recommends ./skep_*.deb",
  },
  { at: 1, name: "the tarball", home: "/opt/skep", install: "tar -xzf skep-*.tar.gz; skep/install.sh" },
];

describe.skipIf(!hasRelease(lastRelease))("swarm upgrade", { timeout: 400_000 }, () => {
  onRealHosts(...needs(["mmdebstrap", "node-24", "dpkg-deb", "tar"], "on a host without libatomic"), () => {
    let hosts: Hosts;
    let bare: readonly BareHost[];

    beforeAll(async () => {
      const current = [(await testDeb()).deb, (await testRelease()).tarball];
      const old = [await releasedPackage(lastRelease, "deb"), await releasedPackage(lastRelease, "tarball")];
      hosts = await startDebian13(2);
      bare = await Promise.all(
        kinds.map(async ({ at, install }) => {
          const host = await BareHost.start(hosts, hosts.host(at + 1), [web("1")], [...current, old[at] ?? ""]);
          await host.type(`mkdir new; mv ${current.map((path) => basename(path)).join(" ")} new
            (cd new; sha256sum skep* > SHA256SUMS); ${placeNewCli}; ${startSshd}; apt-get update; ${install}
            skep swarm init --advertise-addr ${host.host.address} --dispatcher-heartbeat 10s
            skep service create -d --name web --replicas 2 --publish 8080:80 --stop-signal KILL ${web("1").name}`);
          return host;
        }),
      );
    }, 1_200_000);

    afterAll(() => hosts?.end());

    describe.each(kinds)("with $name", ({ at, home }) => {
      const type = (line: string) => (bare[at] as BareHost).type(line);
      const upgrade = (cli: string) =>
        (bare[at] as BareHost).attempt(`${cli} -H ssh://127.0.0.1 swarm upgrade --yes --release new`);
      const oldCli = "skep";
      const newCli = "sh new-skep";
      const containers = () => type("docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q) | sort");
      const state = () =>
        type(`systemctl show -P MainPID skep; skep --version; cat ${home}/release.json; dpkg --audit`);
      const expectRefusal = async (cli: string, reason: RegExp) => {
        const old = await state();
        const { code, stderr } = await upgrade(cli);
        expect([code, stderr]).toEqual([1, expect.stringMatching(reason)]);
        expect(await state()).toBe(old);
      };
      let before = "";

      test("is refused while apt cannot install libatomic", async () => {
        await expect.poll(() => type("skep service ls --format {{.Replicas}}"), patiently).toBe("2/2\n");
        before = await containers();
        await type("! ldconfig -p | grep libatomic; mv /etc/apt/sources.list /etc/apt/off");
        await expectRefusal(newCli, /was not installed. Run: apt-get install libatomic1\n/);
        await expectRefusal(oldCli, at === 0 ? /pre-depends on libatomic1/ : /Run: apt-get install libatomic1\n/);
        await type("mv /etc/apt/off /etc/apt/sources.list");
      });

      test("is refused while the unit runs an older Node.js of the host's own", async () => {
        const dropIn = "/etc/systemd/system/skep.service.d";
        const restart = "systemctl daemon-reload; systemctl restart skep";
        const isReady = () => type("skep node ls --format {{.Status}} || true");
        await type(`cp ${home}/bin/node /usr/bin/node; mkdir -p ${dropIn}
          printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/node ${home}/bin/skep.js daemon\\n' > ${dropIn}/own.conf; ${restart}`);
        await expect.poll(isReady, patiently).toBe("Ready\n");
        await expectRefusal(newCli, /needs Node.js 26.4 or newer, but skep.service runs it with \/usr\/bin\/node/);
        await type(`rm ${dropIn}/own.conf; dpkg --purge libatomic1; ${restart}`);
        await expect.poll(isReady, patiently).toBe("Ready\n");
      });

      test("installs libatomic, and restarts no container", async () => {
        await type("! ldconfig -p | grep libatomic");
        // With the tarball, the old CLI runs the new install.sh.
        const { code, stdout, stderr } = await upgrade(at === 0 ? newCli : oldCli);
        expect([code, stdout], stderr).toEqual([0, expect.stringContaining("back, 2 of 2 tasks kept running")]);
        expect(await type("/proc/$(systemctl show -P MainPID skep)/exe --version")).toMatch(/^v26\./);
        expect(await type("curl -fsS -m 5 http://127.0.0.1:8080")).toContain("web 1 on");
        expect(await containers()).toBe(before);
      });
    });
  });
});
