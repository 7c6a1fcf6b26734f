# Connects from the host to tasks through the load balancer, as the proxy does, and sends no data. A firewall's reset
# looks like the task's own, so a packet socket watches which packets pass the uplink.
#
#   DEVICE ADDRESS PORT:UID...
#     Prints `PORT OUTCOME` for each port, until one is connected. cli/doctor/facts.ts explains the outcomes.

use strict;
use Socket;
use IO::Handle;
use IO::Select;

my ($device, $address, @targets) = @ARGV;
my ($packet_family, $all_protocols, $outgoing, $get_index, $attach_filter) = (17, 3, 4, 0x8933, 26);

# Records the TCP packets from and to this port. The rows are classic BPF, as in port-probe.pl.
sub watch {
  my ($port) = @_;
  socket(my $wire, $packet_family, SOCK_DGRAM, 0) or die "no socket: $!\n";
  my $code = pack("(SCCL)*",
    0xb1, 0, 0, 0,       # find the payload
    0x48, 0, 0, 0,       # the source port
    0x15, 2, 0, $port,   # accept, or go on
    0x48, 0, 0, 2,       # the destination port
    0x15, 0, 1, $port,   # accept, or drop
    0x06, 0, 0, 64,      # accept
    0x06, 0, 0, 0);      # drop
  setsockopt($wire, SOL_SOCKET, $attach_filter, pack("S x![P] P", length($code) / 8, $code)) or die "no filter: $!\n";
  my $request = pack("a16 x24", $device);
  ioctl($wire, $get_index, $request) or die "no device: $!\n";
  bind($wire, pack("S n i x12", $packet_family, $all_protocols, unpack("x16 i", $request))) or die "no device: $!\n";
  $wire->blocking(0);
  return $wire;
}

sub outcome {
  my ($port, $uid) = @_;
  my $socket;
  { local $> = $uid; socket($socket, AF_INET, SOCK_STREAM, 0) or die "no socket: $!\n" }
  bind($socket, pack_sockaddr_in(0, INADDR_ANY)) or die "no port: $!\n";
  my $wire = watch((unpack_sockaddr_in(getsockname($socket)))[0]);
  $socket->blocking(0);
  my $started = connect($socket, pack_sockaddr_in($port, inet_aton($address))) || $!{EINPROGRESS};
  my $ended = !$started || IO::Select->new($socket)->can_write(3);
  return "connected" if getpeername($socket);
  my ($left, $answered);
  while (my $from = recv($wire, my $packet, 64, 0)) {
    if (unpack("x10 C", $from) == $outgoing) { $left = 1 } else { $answered = 1 }
  }
  return !$left ? "blocked" : !$answered ? "silent" : $ended ? "refused" : "reply-blocked";
}

for (@targets) {
  my ($port, $uid) = split /:/;
  my $outcome = outcome($port, $uid);
  print "$port $outcome\n";
  last if $outcome eq "connected";
}
