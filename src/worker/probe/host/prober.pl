# Runs all probes of a node. It is written in Perl because Node cannot enter a network namespace, and one process per
# probe would be too expensive. It needs only the modules in perl-base.
#
# A request is the line `ID PID CONTAINER PORT TIMEOUT_MS ADDRESS,ADDRESS [PATH HOST | tls | relay]`, and its response is
# `ID WORD [DETAIL]`. An empty line is echoed. The arguments are the number of the setns system call, and two limits.
#
# perl-base has no TLS, so the daemon speaks it through a `relay`. The helper prints `ID data HEX`, first without data
# once it has connected. It then stops reading and stops the probe's clock until the daemon replies with `> ID HEX`,
# which it sends to the container. `> ID done` gives the container one more second to close the connection.

use strict;
use Socket qw(:DEFAULT inet_pton pack_sockaddr_in6 AF_INET6);
use Fcntl;
use Errno;
use POSIX ();
$0 = "skep-probes";
$SIG{PIPE} = "IGNORE";
my ($setns, $head_bytes_max, $response_bytes_max) = map { 0 + $_ } @ARGV;
# The shortest TLS 1.2 ClientHello. A server that rejects it sends an alert, which also shows that it speaks TLS.
my $client_hello = pack("H*", "160301002f0100002b0303" . "00" x 32 . "000004c02bc02f0100");
open(my $home, "<", "/proc/self/ns/net") or die "no network namespace: $!\n";
my $tickMs = 1000 / POSIX::sysconf(POSIX::_SC_CLK_TCK());
my ($input, $output, $now, $ticks, %open, %relays) = ("", "", 0, (POSIX::times())[0]);

sub answer { my ($p, $text) = @_; $output .= "$p->{id} $text\n" unless $p->{answered}++; }
sub hang_up { my $s = delete $_[0]{socket} or return; delete $open{fileno $s}; delete $relays{$_[0]{id}}; close $s; }
sub finish { answer(@_); hang_up($_[0]); }
sub relay_in { my ($p, $data) = @_; $p->{paused} = 1; $output .= "$p->{id} data " . unpack("H*", $data) . "\n"; }

sub relay_out {
  my ($id, $text) = @_;
  my $p = $relays{$id} or return;
  $p->{paused} = 0;
  if ($text eq "done") { $p->{end} = $now + 1000 } else { syswrite($p->{socket}, pack("H*", $text)) }
}

sub begin {
  my %p;
  @p{qw(id pid container port timeout addresses path host)} = split / /, shift;
  $p{addresses} = [split /,/, $p{addresses}];
  $p{end} = $now + $p{timeout};
  open($p{namespace}, "<", "/proc/$p{pid}/ns/net") or return finish(\%p, "unknown its process cannot be read: $!");
  # The container may have ended, and another process may have its pid.
  open(my $groups, "<", "/proc/$p{pid}/cgroup") or return finish(\%p, "unknown its process cannot be read: $!");
  sysread($groups, my $text, 65536);
  return finish(\%p, "unknown its process is not in the container") if index($text, $p{container}) < 0;
  dial(\%p);
}

sub dial {
  my $p = shift;
  hang_up($p);
  while (defined(my $address = shift @{$p->{addresses}})) {
    my $family = $address =~ /:/ ? AF_INET6 : AF_INET;
    my $ip = inet_pton($family, $address) or next;
    my ($from, $to) = map { $family == AF_INET ? pack_sockaddr_in($_, $ip) : pack_sockaddr_in6($_, $ip) } 0, $p->{port};
    syscall($setns, fileno $p->{namespace}, 0x40000000) == 0
      or return finish($p, "unknown its network cannot be entered: $!");
    my $error = socket(my $s, $family, SOCK_STREAM, 0) ? 0 : $! + 0;
    syscall($setns, fileno $home, 0x40000000) == 0 or die "the host's network cannot be entered: $!\n";
    # Only an address of the container can be bound, so no probe leaves the container.
    $error ||= bind($s, $from) ? 0 : $! + 0;
    next if $error == Errno::EAFNOSUPPORT || $error == Errno::EADDRNOTAVAIL;
    return finish($p, "unknown no socket: " . ($! = $error)) if $error;
    $p->{from} = unpack("x2 n", getsockname $s);
    # A socket that got the probed port would connect to itself.
    if ($p->{from} == $p->{port}) { unshift @{$p->{addresses}}, $address; $p->{spare} = $s; next; }
    fcntl($s, F_SETFL, O_NONBLOCK);
    next unless connect($s, $to) || $! == Errno::EINPROGRESS;
    $p->{socket} = $s;
    $open{fileno $s} = $p;
    return;
  }
  finish($p, "refused");
}

sub connected {
  my $p = shift;
  my $s = $p->{socket};
  my $error = unpack("i", getsockopt($s, SOL_SOCKET, SO_ERROR));
  return finish($p, defined $p->{path} ? "closed" : "passed") if $error == Errno::ECONNRESET || $error == Errno::EPIPE;
  return dial($p) if $error;
  @$p{qw(connected head bytes look)} = (1, "", 0, $now + 500);
  return shutdown($s, 1) unless defined $p->{path};
  return syswrite($s, $client_hello) if $p->{path} eq "tls";
  return relay_in($relays{$p->{id}} = $p, "") if $p->{path} eq "relay";
  syswrite($s, "GET $p->{path} HTTP/1.1\r\nHost: $p->{host}\r\nUser-Agent: skep-probe\r\n"
    . "Accept: */*\r\nConnection: close\r\n\r\n");
}

sub readable {
  my $p = shift;
  my $count = sysread($p->{socket}, my $data, 16384);
  return if !defined $count && $! == Errno::EAGAIN;
  return finish($p, "passed") unless defined $p->{path};
  return finish($p, "closed") unless $count;
  return finish($p, $data =~ /\A[\x15\x16]\x03/ ? "passed" : "garbled") if $p->{path} eq "tls";
  return finish($p, "garbled") if $p->{path} eq "relay" && $p->{bytes} >= $response_bytes_max;
  $p->{bytes} += $count;
  return relay_in($p, $data) if $p->{path} eq "relay";
  # The rest of the answer is read, because servers log a connection that is reset.
  if ($p->{answered}) { hang_up($p) if $p->{bytes} >= $response_bytes_max; return; }
  $p->{head} .= $data;
  1 while $p->{head} =~ s{\AHTTP/1\.\d 1\d\d.*?\r?\n\r?\n}{}s;
  if ($p->{head} =~ m{\AHTTP/1\.\d ([2-9]\d\d)\s}) {
    answer($p, $1 < 400 ? "passed" : "status $1");
    $p->{end} = $now + 1000;
  } elsif ($p->{bytes} >= $head_bytes_max || (length $p->{head} > 12 && $p->{head} !~ m{\AHTTP/1\.\d 1\d\d})) {
    finish($p, "garbled");
  }
}

# The kernel also completes connections to a frozen program. A socket has an inode only after the program accepts it.
sub is_accepted {
  my $p = shift;
  my $pattern = sprintf '^ *\d+: \w+:%04X \w+:%04X(?: +\S+){6} +[1-9]', $p->{port}, $p->{from};
  for my $name (qw(tcp tcp6)) {
    open(my $list, "<", "/proc/$p->{pid}/net/$name") or next;
    while (my $line = <$list>) { return 1 if $line =~ $pattern; }
  }
  return 0;
}

while (1) {
  my ($reads, $writes) = ("", "");
  vec($reads, 0, 1) = 1;
  vec($open{$_}{connected} ? $reads : $writes, $_, 1) = 1 for grep { !$open{$_}{paused} } keys %open;
  my @waiting = map { [$_, $open{$_}] } keys %open;
  next if select($reads, $writes, undef, @waiting ? 0.1 : undef) < 0;
  # Only the time in which this process runs counts, so a stalled machine fails no probe.
  my $passed = -$ticks + ($ticks = (POSIX::times())[0]);
  $passed *= $tickMs;
  $passed = $passed < 0 ? 0 : $passed > 200 ? 200 : $passed;
  $now += $passed;
  for (@waiting) {
    my ($fd, $p) = @$_;
    if ($p->{paused}) { $p->{end} += $passed; next; }
    if (vec($writes, $fd, 1)) { connected($p); next; }
    if (vec($reads, $fd, 1)) { readable($p); next unless $p->{socket} && $now > $p->{end} + 1000; }
    my $is_late = $now > $p->{end};
    if ($p->{connected} && !defined $p->{path} && ($is_late || $now >= $p->{look})) {
      $p->{look} = $now + 5000;
      if (is_accepted($p)) { finish($p, "passed"); next; }
    }
    finish($p, "timeout") if $is_late;
  }
  if (vec($reads, 0, 1)) {
    sysread(STDIN, $input, 65536, length $input) or exit;
    while ($input =~ s/\A(.*)\n//) {
      my $line = $1;
      if ($line eq "") { $output .= "\n" } elsif ($line =~ /\A> (\d+) (\w*)\z/) { relay_out($1, $2) } else { begin($line) }
    }
  }
  substr($output, 0, syswrite(STDOUT, $output) || exit, "") while length $output;
}
