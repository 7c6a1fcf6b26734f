# Sends one datagram from the tunnel's own port, which WireGuard holds, and prints the response. It is written in Perl
# because Node has no raw sockets. A raw socket sees only what the firewall accepted, so the exchange meets the same
# rules and NAT mappings as the tunnel would.
#
# The arguments are ADDRESS PORT SOURCE-PORT DATAGRAM INDEX, the last two in hex. The output is the first response that
# has INDEX at offset 8, in hex, or nothing after a second.

use strict;
use Socket qw(:DEFAULT inet_pton pack_sockaddr_in6 AF_INET6);

my ($address, $port, $source_port, $datagram, $index) = (@ARGV[0 .. 2], map { pack("H*", $_) } @ARGV[3, 4]);
my $family = $address =~ /:/ ? AF_INET6 : AF_INET;
my $ip = inet_pton($family, $address) or die "no address\n";
my ($udp, $ipv6, $checksum_option, $checksum_offset) = (17, 41, 7, 6);
socket(my $socket, $family, SOCK_RAW, $udp) or die "no socket: $!\n";
# IPv6 requires a checksum, which the kernel then fills in. IPv4 does without.
setsockopt($socket, $ipv6, $checksum_option, $checksum_offset) if $family == AF_INET6;
connect($socket, $family == AF_INET ? pack_sockaddr_in(0, $ip) : pack_sockaddr_in6(0, $ip)) or exit;
send($socket, pack("n4", $source_port, $port, 8 + length $datagram, 0) . $datagram, 0) or exit;
$SIG{ALRM} = sub { exit };
alarm 1;
while (1) {
  # An ICMP error may concern any UDP packet to this address, so it decides nothing.
  defined recv($socket, my $packet, 256, 0) or next;
  # Only IPv4 includes its header.
  my $start = $family == AF_INET ? (ord($packet) & 15) * 4 : 0;
  my ($from, $to, $data) = unpack("n n x4 a*", substr($packet, $start) . (length $packet < $start + 8 ? "\0" x 8 : ""));
  next unless $from == $port && $to == $source_port && index($data, $index, 8) == 8;
  print unpack("H*", $data);
  exit;
}
