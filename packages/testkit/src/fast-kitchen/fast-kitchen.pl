# A minimal backend for measuring cold starts. It responds to every request with "Hello World".
# With "web-app", it has only the path /, links to its own address, sets a cookie, and writes a log file.
# Linux's socket constants are hard-coded, so no module is loaded and a start takes a few milliseconds.
# Usage: perl fast-kitchen.pl PORT [web-app]
use strict;
my $port = shift or die "usage: perl fast-kitchen.pl PORT\n";
my $is_web_app = shift;
open(my $log, '>>', $is_web_app ? 'access.log' : '/dev/null');
my ($AF_INET, $SOCK_STREAM, $TCP, $SOL_SOCKET, $SO_REUSEADDR, $TCP_NODELAY) = (2, 1, 6, 1, 2, 1);
my $HEAD_BYTES_MAX = 65536;
$SIG{PIPE} = 'IGNORE';
socket(my $listener, $AF_INET, $SOCK_STREAM, $TCP) or die "socket: $!\n";
setsockopt($listener, $SOL_SOCKET, $SO_REUSEADDR, pack('i', 1));
bind($listener, pack('S n N x8', $AF_INET, $port, 0)) or die "fast-kitchen: port $port: $!\n";
listen($listener, 1024) or die "listen: $!\n";
my (%client, %held, %owed);
my $watched = '';
vec($watched, fileno($listener), 1) = 1;
while (1) {
  next if select(my $ready = $watched, undef, undef, undef) < 0;
  if (vec($ready, fileno($listener), 1) && accept(my $new, $listener)) {
    setsockopt($new, $TCP, $TCP_NODELAY, pack('i', 1));
    my $fd = fileno($new);
    ($client{$fd}, $held{$fd}, $owed{$fd}) = ($new, '', 0);
    vec($watched, $fd, 1) = 1;
  }
  for my $fd (keys %client) {
    next unless vec($ready, $fd, 1);
    next if sysread($client{$fd}, $held{$fd}, 65536, length $held{$fd}) && serve($fd);
    vec($watched, $fd, 1) = 0;
    close delete $client{$fd};
    delete $held{$fd};
    delete $owed{$fd};
  }
}

# Responds to all complete requests in the buffer. Returns false if the connection must be closed.
sub serve {
  my $fd = shift;
  while (1) {
    if ($owed{$fd} > 0) {
      my $eaten = length $held{$fd} < $owed{$fd} ? length $held{$fd} : $owed{$fd};
      substr($held{$fd}, 0, $eaten) = '';
      $owed{$fd} -= $eaten;
      return 1 if $owed{$fd} > 0;
    }
    my $end = index($held{$fd}, "\r\n\r\n");
    return length $held{$fd} < $HEAD_BYTES_MAX if $end < 0;
    my $head = substr($held{$fd}, 0, $end + 4);
    substr($held{$fd}, 0, $end + 4) = '';
    $owed{$fd} = $1 if $head =~ /^content-length:\s*(\d+)/mi;
    my $is_last = $head =~ /^connection:\s*close/mi || $head =~ /^transfer-encoding:/mi || $head =~ /^\S+ \S+ HTTP\/1\.0/;
    my $body = $head =~ /^HEAD / ? '' : 'Hello World';
    my $connection = $is_last ? "connection: close\r\n" : '';
    my $start = $is_web_app ? start_as_web_app($head) : "200 OK\r\n";
    syswrite $client{$fd}, "HTTP/1.1 ${start}content-type: text/plain\r\ncontent-length: 11\r\n$connection\r\n$body";
    return 0 if $is_last;
  }
}

# Returns the status, and the headers that a framework would add.
sub start_as_web_app {
  my $head = shift;
  return "404 Not Found\r\n" unless $head =~ m{^(\S+ /)[? ]};
  syswrite $log, "$1\n" if fileno $log;
  my ($host) = $head =~ /^host:\s*(\S*)/mi;
  my $cookie = $head =~ /^cookie:.*visitor=/mi ? '' : "set-cookie: visitor=$$; Path=/\r\n";
  return "200 OK\r\nlink: <http://$host/>; rel=\"home\"\r\n$cookie";
}
