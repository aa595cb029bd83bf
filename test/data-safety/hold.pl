# hold.pl LATE EARLY
# The host reads a release's files in order, first to plan a change and then to make it. A lease makes each `open` of a file
# wait. So once the host has reached LATE, a lease on EARLY stops it in the middle of the change.
$| = 1;
my $wanted = 0;
$SIG{IO} = sub { $wanted++ };

# 1024 is F_SETLEASE, and 1 is F_WRLCK.
sub lease { open my $file, "<", $_[0] or exit; fcntl $file, 1024, 1 or exit; return $file }
sub await { select undef, undef, undef, 0.05 until $wanted >= $_[0] }

my $late = lease($ARGV[0]);
print "ready\n";
await(1);
my $early = lease($ARGV[1]);
close $late;
await(2);
print "held\n";
sleep 60 while 1;
