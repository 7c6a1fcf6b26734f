// Connects to a port inside a container, for `service port-forward`. A helper carries each connection. It is Perl,
// because Node cannot enter a namespace.

import { spawn } from "node:child_process";
import { withUsualPriority } from "../../base/host/index.js";
import { deferred, onAbort, SwarmError } from "../../base/index.js";
import type { ExecProcess } from "../../engine/index.js";
import type { DialPort } from "../exec.js";
import { setnsNumbers } from "../probe/host/prober.js";

/** It writes "connected" or its fault to stderr, and ends when the daemon closes that socket. A reset gives the code 1. */
const program = String.raw`
use strict;
use Socket qw(:DEFAULT inet_pton pack_sockaddr_in6 AF_INET6 IPPROTO_TCP TCP_NODELAY MSG_DONTWAIT);
my ($setns, $pid, $container, $port, @addresses) = @ARGV;
$0 = "skep-port-forward";
$SIG{PIPE} = "IGNORE";
$SIG{ALRM} = sub { die "port $port gives no answer\n" };
open(my $namespace, "<", "/proc/$pid/ns/net") or die "the container cannot be read: $!\n";
open(my $groups, "<", "/proc/$pid/cgroup") or die "the container cannot be read: $!\n";
index(join("", <$groups>), $container) >= 0 or die "the container has ended\n";
syscall(0 + $setns, fileno $namespace, 0x40000000) == 0 or die "the container's network cannot be entered: $!\n";
alarm 10;
my $s;
for my $address (@addresses) {
  my $family = $address =~ /:/ ? AF_INET6 : AF_INET;
  my $ip = inet_pton($family, $address) or next;
  my ($from, $to) = map { $family == AF_INET ? pack_sockaddr_in($_, $ip) : pack_sockaddr_in6($_, $ip) } 0, $port;
  # Only an address of the container can be bound, so no connection leaves the container.
  last if socket($s, $family, SOCK_STREAM, 0) && bind($s, $from) && getsockname($s) ne $to && connect($s, $to);
  undef $s;
}
alarm 0;
$s or die "port $port refuses connections\n";
setsockopt($s, IPPROTO_TCP, TCP_NODELAY, 1);
syswrite(STDERR, "connected");
my @ways = ({ from => \*STDIN, to => $s, data => "" }, { from => $s, to => \*STDOUT, data => "" });
while (my @open = grep { !$_->{done} } @ways) {
  my ($reads, $writes) = ("", "");
  vec($reads, 2, 1) = 1;
  for (@open) { if (length $_->{data}) { vec($writes, fileno $_->{to}, 1) = 1 } else { vec($reads, fileno $_->{from}, 1) = 1 } }
  next if select($reads, $writes, undef, undef) < 0;
  if (vec($reads, 2, 1)) { setsockopt($s, SOL_SOCKET, SO_LINGER, pack("ii", 1, 0)); exit 1; }
  for (@open) {
    if (vec($writes, fileno $_->{to}, 1)) {
      my $count = send($_->{to}, $_->{data}, MSG_DONTWAIT);
      if (defined $count) { substr($_->{data}, 0, $count, "") } elsif (!$!{EAGAIN}) { $_->{done} = $_->{broken} = 1 }
    } elsif (vec($reads, fileno $_->{from}, 1)) {
      my $count = sysread($_->{from}, $_->{data}, 262144) // exit 1;
      next if $count;
      syswrite(STDERR, "end") if $_->{from} == $s && !$ways[0]{broken};
      shutdown($_->{to}, 1);
      $_->{done} = 1;
    }
  }
}
exit($ways[0]{broken} ? 1 : 0);
`;

export const dialPort: DialPort = async ({ pid, containerId, port, addresses }, signal) => {
  const setns = setnsNumbers[process.arch];
  if (setns === undefined) throw new SwarmError("Unimplemented", `port-forward does not support ${process.arch}`);
  const words = ["perl", "-e", program, ...[setns, pid, containerId, port].map(String), ...addresses];
  const [shell = "", ...args] = withUsualPriority(words);
  const helper = spawn(shell, args, { cwd: "/", env: { PATH: process.env["PATH"] } });
  const [connected, endedWell, exit] = [deferred(), deferred<boolean>(), deferred<number>()];
  const refuse = (text: string): void => connected.reject(new SwarmError("FailedPrecondition", text));
  helper.on("error", ({ message }) => refuse(`perl did not start: ${message}`));
  helper.on("exit", (code) => exit.resolve(code ?? 1));
  const { stdin, stdout, stderr } = helper;
  for (const stream of [stdin, stdout, stderr]) stream.on("error", () => undefined);
  // Without a reader, Node drops the output of a process that has ended.
  stdout.on("readable", () => undefined);
  stderr.setEncoding("utf8").on("data", (text: string) => {
    if (text.endsWith("end")) endedWell.resolve(true);
    if (text.startsWith("connected")) connected.resolve();
    else refuse(text.trim());
  });
  stderr.on("close", () => {
    refuse("the port-forward helper process has exited");
    endedWell.resolve(false);
  });
  onAbort(signal, () => [stderr, stdout, stdin].forEach((stream) => stream.destroy()));
  await connected.promise;
  async function* output(): ExecProcess["output"] {
    for await (const payload of stdout) yield { stream: "stdout", payload: payload as Buffer };
    if (await endedWell.promise) yield { stream: "stderr", payload: Buffer.from("end") };
  }
  return {
    output: output(),
    write: (bytes) => new Promise((resolve) => stdin.write(bytes, () => resolve())),
    endInput: () => void stdin.end(),
    resize: () => Promise.resolve(),
    exitCode: () => exit.promise,
  };
};
