# A single-threaded web server that hangs on request. It needs no module, so that it also runs in a bare image.
#
#   /hang       blocks for ever, and ignores SIGTERM
#   /mute       accepts further connections, and answers none
#   /work       takes three seconds
#   /download   sends a byte each second, for 150 seconds
#
# While /var/lib/NAME.STATE exists, the server is "starting", its database is "locked", or that is "down".
my $name = shift;
sub is { -e "/var/lib/$name.$_[0]" }
$SIG{PIPE} = 'IGNORE';
if ($ENV{LISTEN_FDS}) {
    open(S, '+<&=3') or die;
} else {
    socket(S, 2, 1, 0) && setsockopt(S, 1, 2, 1) && bind(S, pack('S n x12', 2, $ENV{PORT})) && listen(S, 128) or die;
}
sleep 1 while is('starting');
my @unanswered;
while (accept(my $client, S)) {
    my $request = <$client>;
    while (<$client>) { last if /^\r$/ }
    if (@unanswered || $request =~ m, /mute ,) { push @unanswered, $client; next }
    if ($request =~ m, /hang ,) { $SIG{TERM} = 'IGNORE'; sleep }
    sleep 3 if $request =~ m, /work ,;
    sleep 1 while is('locked');
    syswrite $client, 'HTTP/1.0 ' . (is('down') ? 500 : 200) . " -\r\n\r\n$name\n";
    if ($request =~ m, /download ,) { syswrite $client, 'x' and sleep 1 for 1 .. 150 }
    close $client;
}
