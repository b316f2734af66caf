#!/usr/bin/perl
# Stands in for a llama-server with one slot, which produces 1,000 tokens a second.
# It answers 503 if its model is "slow", and adds /srv/metrics to its metrics.
# A completion gets status 500 while /srv/broken exists, or if it asks for -1 tokens.
# Without streaming, a process named "generating" sends nothing, and ends when its connection closes.
use IO::Socket;
my $is_loading = `cat model.gguf` =~ /slow/;
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
$SIG{CHLD} = "IGNORE";

sub answer {
  my ($client) = @_;
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  read $client, my $body, $head =~ /content-length: (\d+)/i ? $1 : 0;
  return print $client "HTTP/1.0 503 -\r\n\r\nLoading model" if $is_loading;
  return print $client "HTTP/1.0 500 -\r\n\r\n" if $body && -e "/srv/broken" || $body =~ /"max_tokens": -1/;
  if ($body =~ /"stream": false/) {
    $0 = "generating";
    return read $client, $body, 1;
  }
  print $client "HTTP/1.0 200 -\r\n\r\n";
  my @waiting = glob "/tmp/waiting.*";
  print $client "llamacpp:requests_deferred ${\ scalar @waiting}\n", `cat /srv/metrics 2>&-` if $head =~ m{^GET /metrics};
  my ($tokens) = $body =~ /"max_tokens": (\d+)/ or return;
  open my $mark, ">", "/tmp/waiting.$$";
  open my $slot, ">", "/tmp/slot";
  flock $slot, 2;
  unlink "/tmp/waiting.$$";
  for (1 .. $tokens / 100) {
    print $client "data: words\n\n";
    select undef, undef, undef, 0.1;
  }
  print $client "data: [DONE]\n\n";
}

while (my $client = $listener->accept) {
  next if fork;
  close $listener;
  answer $client;
  exit;
}
