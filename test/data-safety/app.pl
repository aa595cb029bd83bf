# The application: `serve`, `migrate`, or `write PATH TEXT`. It loads no module, and so starts in milliseconds.
# $WITNESS is a directory outside Waiter's disk, in which it records what has run.
sub slurp { open my $in, "<", $_[0] or return ""; local $/; return <$in> // "" }
sub note { open my $out, ">>", "$ENV{WITNESS}/journal" or die $!; print $out "@_\n" }
my $code = slurp("code");
my $here = readlink "/proc/self/cwd";
my $SQLITE = "SQLite format 3\0";

# Holds a lock until this process ends, however it ends. 6 is LOCK_EX with LOCK_NB.
my @locks;
sub be_alone {
  open my $lock, ">>", "$ENV{WITNESS}/$_[0].lock" or die $!;
  flock $lock, 6 or note("overlap", $code, $ARGV[0]);
  push @locks, $lock;
}

# As an installer does, it stores the full path of `data` once, and uses that from then on.
sub locate {
  my ($top, $rest) = $_[0] =~ m{^([^/]+)(.*)};
  return ($ENV{$top} // "/dev/null") . $rest if $top =~ /^(HOME|WAITER_DATA)$/;
  return (slurp("data/stored-path") || "data") . $rest if $top eq "data";
  return $_[0];
}

sub save {
  my ($file, $text) = @_;
  mkdir $` while $file =~ m{(?<=.)/}g;
  my ($out, $new) = (undef, "$file.$$.new");
  return 1 if open($out, ">", $new) && print($out $text) && close($out) && rename($new, $file);
  unlink $new;
  return 0;
}

sub write_file {
  my ($path, $text) = @_;
  return 0 if $path =~ m{^data/} && !-e "data/stored-path" && !save("data/stored-path", "$here/data");
  return save(locate($path), ($path =~ m{^\.tmp/} ? $SQLITE : "") . $text);
}

sub describe {
  my $files = join ",", map { qq("$_":") . (slurp(locate($_)) =~ s/^$SQLITE//r =~ s/\W/?/gr) . '"' } @_;
  my $built = slurp("built.css");
  return qq({"code":"$code","built":"$built","paths":["$here","$ENV{HOME}","$ENV{WAITER_DATA}"],"files":{$files}});
}

exit !write_file(@ARGV[1, 2]) if $ARGV[0] eq "write";

# With $SINGLE, all versions that have a data directory have `single-instance`.
be_alone("data") if $ENV{WAITER_DATA} && $ENV{SINGLE} eq "yes";

if ($ARGV[0] eq "migrate") {
  be_alone("step");
  note("begin", $code);
  select undef, undef, undef, 0.05 while slurp("$ENV{WITNESS}/hold") eq $code;
  save("built.css", $code) or note("fail", $code), exit 1;
  note("end", $code);
  exit;
}

exit 1 if slurp("$ENV{WITNESS}/broken") eq $code;
note("serve", $code);
$SIG{PIPE} = "IGNORE";
# The numbers are those of Linux: AF_INET, SOCK_STREAM, TCP; SOL_SOCKET, SO_REUSEADDR.
socket my $listener, 2, 1, 6;
setsockopt $listener, 1, 2, 1;
bind $listener, pack "S n C4 x8", 2, $ENV{PORT}, 0, 0, 0, 0 or die "bind: $!";
listen $listener, 128;
while (accept my $peer, $listener) {
  my ($action, $query) = do { local $/ = "\r\n\r\n"; <$peer> } =~ m{^\w+ /(\w*)\??(\S*)};
  my @words = split /,/, $query;
  my $body = $action eq "write" ? (write_file(@words) ? "written" : "refused")
    : $action eq "fill" ? save($words[0], "x" x 2**20)
    : $action eq "delete" ? unlink(@words) : describe(@words);
  syswrite $peer, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: " . length($body) . "\r\n\r\n$body";
}
