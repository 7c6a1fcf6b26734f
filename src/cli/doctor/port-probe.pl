# Sends and records the port probes of `skep doctor`. It is written in Perl because Node has no raw sockets, and Debian
# and Ubuntu always ship Perl. A raw socket sees what the firewall accepted, and a packet socket sees what reached the
# device. Neither binds the port, so a probe works even while a daemon is using it.
#
#   listen TOKEN SECONDS UDP TCP
#     Forks a process that records packets. It exits after SECONDS, or on `collect`.
#   send TOKEN NUMBER ADDRESS DATA-PATH-ADDRESS SIZES PROTOCOL:ADDRESS:PORT...
#     Prints `ADDRESS:PORT open|refused|lost SOURCE-PORT` for each TCP address.
#   collect TOKEN
#     Prints `wire|host udp|tunnel NUMBER SIZE` and `wire|host tcp ADDRESS SOURCE-PORT`. The tunnel's port is UDP + 1.
#
# Datagrams start with "skep", which is not a valid VXLAN header, so a VXLAN device ignores them.

use strict;
use Socket;
use IO::Handle;
use IO::Select;
use POSIX ();

my ($mode, $token, @args) = @ARGV;
my $control = pack_sockaddr_un("\0skep-doctor-$token");
$| = 1;

sub open_socket {
  socket(my $socket, $_[0], $_[1], $_[2]) or die "no socket: $!\n";
  return $socket;
}

# The kernel passes on only datagrams that start with "skep", and SYN packets to the TCP port.
sub filtered {
  my ($socket, $tcp) = @_;
  # The opcodes of classic BPF. A "payload" load counts from the end of the IP header.
  my ($find_payload, $load_ip_byte, $return) = (0xb1, 0x30, 0x06);
  my ($load_payload_byte, $load_payload_short, $load_payload_word) = (0x50, 0x48, 0x40);
  my ($if_equal, $if_any_bit) = (0x15, 0x45);
  # Each row: the opcode, the rows to skip if true, the rows to skip if false, the operand.
  my $code = pack("(SCCL)*",
    $find_payload,       0, 0, 0,
    $load_ip_byte,       0, 0, 9,                     # the protocol
    $if_equal,           0, 2, 17,                    # UDP, or go to "TCP"
    $load_payload_word,  0, 0, 8,                     # the first bytes of the data
    $if_equal,           5, 6, unpack("N", "skep"),   # accept, or drop
    $if_equal,           0, 5, 6,                     # TCP, or drop
    $load_payload_short, 0, 0, 2,                     # the destination port
    $if_equal,           0, 3, $tcp,                  # our port, or drop
    $load_payload_byte,  0, 0, 13,                    # the flags
    $if_any_bit,         0, 1, 2,                     # SYN, or drop
    $return,             0, 0, 200,                   # accept 200 bytes
    $return,             0, 0, 0);                    # drop
  my ($attach_filter, $force_buffer) = (26, 33);
  setsockopt($socket, SOL_SOCKET, $attach_filter, pack('S x![P] P', length($code) / 8, $code)) or die "no filter: $!\n";
  setsockopt($socket, SOL_SOCKET, $force_buffer, 4 << 20);
  $socket->blocking(0);
  return $socket;
}

if ($mode eq "listen") {
  my ($seconds, $udp, $tcp) = @args;
  my $wire = filtered(open_socket(17, SOCK_DGRAM, unpack("S", pack("n", 0x0800))), $tcp);
  my @sockets = ($wire, map { filtered(open_socket(AF_INET, SOCK_RAW, $_), $tcp) } 17, 6);
  my $server = open_socket(AF_UNIX, SOCK_STREAM, 0);
  bind($server, $control) && listen($server, 1) or die "no control socket: $!\n";
  exit if fork() // die "no process: $!\n";
  POSIX::setsid();
  chdir "/";
  open($_, "+<", "/dev/null") for \*STDIN, \*STDOUT, \*STDERR;
  $0 = "skep-doctor";
  alarm $seconds;
  my %seen;
  while (my @ready = IO::Select->new($server, @sockets)->can_read) {
    for my $socket (@sockets) {
      my $place = $socket == $wire ? "wire" : "host";
      while (defined recv($socket, my $packet, 200, 0)) {
        my ($first, $protocol, $source) = unpack("C x8 C x2 a4", $packet);
        my ($from, $to, $data) = unpack("n n x4 a*", substr($packet, ($first & 15) * 4));
        my $use = $to == $udp ? "udp" : $to == $udp + 1 ? "tunnel" : "";
        if ($protocol == 17 && $use && $data =~ /^skep\Q$token\E (\d+ \d+) /) { $seen{"$place $use $1"} = 1 }
        if ($protocol == 6 && $to == $tcp && keys %seen < 100000) { $seen{"$place tcp " . inet_ntoa($source) . " $from"} = 1 }
      }
    }
    next unless grep { $_ == $server } @ready;
    accept(my $client, $server);
    print $client map({ "$_\n" } keys %seen), "end\n";
    exit;
  }
} elsif ($mode eq "send") {
  my ($number, $own, $own_data_path, $sizes, @targets) = @args;
  my $sender = open_socket(AF_INET, SOCK_DGRAM, 0);
  # Behind NAT the address is not the host's own, and the kernel chooses one.
  bind($sender, pack_sockaddr_in(0, inet_aton($own_data_path)));
  # Like the packets of VXLAN, these may be fragmented on their way.
  setsockopt($sender, 0, 10, 0);
  my (@datagrams, %dials, %results);
  for (@targets) {
    my ($protocol, $address, $port) = split /:/;
    my $peer = pack_sockaddr_in($port, inet_aton($address));
    if ($protocol eq "udp") { push @datagrams, $peer; next }
    my $socket = $dials{"$address:$port"} = open_socket(AF_INET, SOCK_STREAM, 0);
    bind($socket, pack_sockaddr_in(0, inet_aton($own)));
    $socket->blocking(0);
    connect($socket, $peer) or $!{EINPROGRESS} or $results{"$address:$port"} = $!{ECONNREFUSED} ? "refused" : "lost";
  }
  for (1 .. 3) {
    for my $peer (@datagrams) {
      send($sender, pack("A" . ($_ - 28), "skep$token $number $_ "), 0, $peer) for split /,/, $sizes;
    }
    select(undef, undef, undef, 0.15);
  }
  my $deadline = time + 5;
  for my $name (sort keys %dials) {
    my ($socket, $left) = ($dials{$name}, $deadline - time);
    my $ended = IO::Select->new($socket)->can_write($left > 0 ? $left : 0);
    $! = unpack("i", getsockopt($socket, SOL_SOCKET, SO_ERROR));
    $results{$name} //= !$ended ? "lost" : $! == 0 ? "open" : $!{ECONNREFUSED} ? "refused" : "lost";
    print "$name $results{$name} ", (unpack_sockaddr_in(getsockname($socket)))[0], "\n";
  }
} else {
  my $socket = open_socket(AF_UNIX, SOCK_STREAM, 0);
  connect($socket, $control) or die "the listener has ended: $!\n";
  my @lines = <$socket>;
  pop(@lines) eq "end\n" or die "the listener has ended\n";
  print @lines;
}
