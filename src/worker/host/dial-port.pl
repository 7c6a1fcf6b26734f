# Connects stdin and stdout to a port inside a container. It writes "connected" or an error to stderr, and exits when
# the daemon closes that socket. The exit code is 1 after a connection reset.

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
