# POST /N stores a row and an upload. GET /rows lists the rows, and GET /uploads the files on this machine.
use IO::Socket;
$SIG{CHLD} = "IGNORE";
my ($psql) = glob "/usr/lib/postgresql/*/bin/psql";
sub sql { my $output = `$psql -XqAt "\$DATABASE_URL" -c "$_[0]" && echo ok`; $output =~ s/ok\n$// or die; $output }
sub answer {
  my ($head) = @_;
  die if $ENV{ALLOWED_HOSTS} && $head =~ m{^GET /rows} && $head !~ /^host: \Q$ENV{ALLOWED_HOSTS}\E\r$/mi;
  return sql "CREATE TABLE visits (id int)" if $head =~ m{^POST /schema};
  return sql "SELECT id FROM visits" if $head =~ m{^GET /rows};
  return scalar `cat uploads/*` if $head =~ m{^GET /uploads};
  my ($id) = $head =~ m{^POST /(\d+)} or return "hello\n";
  open my $file, ">", "uploads/$id" or die;
  print $file "$id\n";
  close $file or die;
  sql "INSERT INTO visits VALUES ($id)";
}
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  next if fork;
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  my $text = eval { answer $head };
  print $client "HTTP/1.1 ", defined $text ? 200 : 500, " -\r\ncontent-length: ", length($text) || 0, "\r\n\r\n$text";
  exit;
}
