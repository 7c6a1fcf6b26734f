// Says what `npm run test:all` will do to this machine. On a terminal, root is asked whether to go on.
import process from "node:process";
import { createInterface } from "node:readline/promises";

const isRoot = process.getuid?.() === 0;
console.log(`npm run test:all runs the tests that npm test leaves out. They take about 50 minutes on two cores.

They start daemons and installed programs on loopback addresses, and build earlier releases into .cache.
${isRoot ? "As root, they also:" : "The tests on real hosts need root, and are skipped. As root, they would:"}
  - start Docker Engines, systemd and sshd in network and mount namespaces of their own
  - make cgroups, bridges and firewall rules for those hosts, and load the kernel's modules for them
  - install and remove Skep's packages behind an overlay, so this machine's /usr, /opt and /etc stay as they are
  - write several GB to the temporary folder, and download restic from conda-forge into .cache
They use no Docker Engine that runs here. They remove their hosts afterwards, also after a failure.
A test that lacks a program is skipped. npm run programs installs about 60 Debian packages for them.
`);

if (isRoot && process.stdin.isTTY) {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  const answer = await terminal.question("Go on? [y/N] ").catch(() => "");
  terminal.close();
  process.exitCode = /^y(es)?$/i.test(answer.trim()) ? 0 : 1;
}
