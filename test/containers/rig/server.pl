# The HTTP server of the test images. It needs no modules and no shell. README.md lists its variables and paths.
$| = 1;
if (defined $ENV{EXIT_CODE}) { print STDERR "the server gives up\n"; exit $ENV{EXIT_CODE} }
my $ballast = '';
sub eat { $ballast .= 'x' x 1048576 for 1 .. shift }
sub pause { select undef, undef, undef, shift() / 1000 }
sub slurp { open my $file, '<', shift or return "cannot read: $!"; local $/; scalar <$file> }
eat $ENV{EAT_MB} // 0;
1 while (times)[0] * 1000 < ($ENV{CPU_MS} // 0);
pause $ENV{START_MS} // 0;

my $port = $ENV{FIXED_PORT} // $ENV{PORT} // 8080;
socket my $listener, 2, 1, 0 or die "socket: $!";
setsockopt $listener, 1, 2, 1;
bind $listener, pack('S n x12', 2, $port) or die "bind: $!";
listen $listener, 128;
print "listening on $port\n";
$SIG{CHLD} = 'IGNORE';

while (1) {
  accept my $client, $listener or next;
  next if fork;
  close $listener;
  my ($path, $query) = <$client> =~ m{^\S+ ([^? ]+)\??(\S*)} or exit;
  my $length = 0;
  while (<$client>) { last if /^\r?$/; $length = $1 if /^content-length: *(\d+)/i }
  read $client, my $sent, $length;
  my $body = $ENV{VERSION} // '1';
  if ($path eq '/env') { $body = join '', map { "$_=$ENV{$_}\n" } sort keys %ENV }
  if ($path eq '/sleep') { pause $query }
  if ($path eq '/log') { print "$query\n" }
  if ($path eq '/read') { $body = slurp $query }
  if ($path eq '/write') { my $file; $body = open($file, '>', $query) && print($file $sent) ? 'written' : "cannot write: $!" }
  syswrite $client, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: " . length($body) . "\r\n\r\n$body";
  kill 'KILL', getppid if $path eq '/die';
  exit;
}
