# A backend that starts in milliseconds and loads no module. It is sent as a command, so it has no single quote.
# It sends the response head at once, and the body ($VERSION) when the request body is complete. So a client decides
# how long its request takes. $STATUSES lists the statuses of the responses in turn; the last one repeats.
my @statuses = split /,/, $ENV{STATUSES} || 200;
$SIG{PIPE} = "IGNORE";
$SIG{TERM} = $ENV{IGNORE_SIGTERM} ? "IGNORE" : sub { exit };
# The numbers are those of Linux: AF_INET, SOCK_STREAM, TCP; SOL_SOCKET, SO_REUSEADDR; TCP, TCP_NODELAY.
socket my $listener, 2, 1, 6;
setsockopt $listener, 1, 2, 1;
setsockopt $listener, 6, 1, 1;
bind $listener, pack "S n C4 x8", 2, $ENV{PORT0}, split /\./, $ENV{POD_IP} or die "bind: $!";
listen $listener, 128;
my %peers;
while (1) {
  my $ready = "";
  vec($ready, $_, 1) = 1 for fileno $listener, keys %peers;
  next if select($ready, undef, undef, 1) < 1;
  for my $fd (grep { vec $ready, $_, 1 } keys %peers) {
    my $peer = $peers{$fd};
    delete $peers{$fd}, next unless sysread $peer->{io}, $peer->{in}, 65536, length $peer->{in};
    if (!defined $peer->{size}) {
      next unless $peer->{in} =~ s/^(.*?)\r\n\r\n//s;
      $peer->{size} = "$1" =~ /^content-length: (\d+)/mi ? $1 : 0;
      my $status = @statuses > 1 ? shift @statuses : $statuses[0];
      syswrite $peer->{io}, "HTTP/1.1 $status -\r\ncontent-length: " . length("$ENV{VERSION}") . "\r\n\r\n";
    }
    next if length $peer->{in} < $peer->{size};
    syswrite $peer->{io}, $ENV{VERSION};
    delete @$peer{"in", "size"};
  }
  next unless vec $ready, fileno $listener, 1;
  accept my $io, $listener or next;
  $peers{fileno $io} = { io => $io };
}
