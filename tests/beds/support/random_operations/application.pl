# The deployed application: perl application.pl serve | migrate | build | work | job
# It uses no module, so that its image needs only the interpreter and a database client.
sub slurp { open my $file, "<", $_[0] or return ""; local $/; <$file> }
# With O_SYNC, so that an acknowledged upload survives a power cut.
sub spew { sysopen my $file, $_[0], 04011101 or die "$_[0]: $!"; print $file $_[1]; close $file or die "$_[0]: $!" }

my ($identity, $version, $defect) = split " ", slurp "release";
my %has = map { $_ => 1 } split /\+/, $ENV{FEATURES};
my $is_image = -e "image";
my $label = "$identity:$version:$ENV{FEATURES}";
my $tables = join "", map "CREATE TABLE IF NOT EXISTS $_ (n int);", qw(orders payments migrations);
my ($client, $requests, $results, $next_attempt, $is_stopping);
$SIG{PIPE} = "IGNORE";
$SIG{ALRM} = sub { die "timeout" };
$SIG{TERM} = sub { exit };

sub disconnect {
  kill KILL => $client and waitpid $client, 0 if $client;
  undef $client;
}

sub start_client {
  my ($scheme, $user, $password, $host, $port, $name) = $ENV{DATABASE_URL} =~ m{^(\w+)://(.+):(.+)@(.+):(\d+)/([^?]+)};
  @ENV{qw(PGPASSWORD MYSQL_PWD PGOPTIONS PGSSLMODE)} = ($password, $password, "-c client_min_messages=error", "disable");
  pipe my $input, $requests;
  pipe $results, my $output;
  return if $client = fork;
  open STDIN, "<&", $input;
  open STDOUT, ">&", $output;
  exec "/usr/bin/mariadb", "-nNB", "--skip-reconnect", "-u$user", "-h$host", "-P$port", $name if $scheme eq "mysql";
  opendir my $versions, "/usr/lib/postgresql";
  my ($major) = grep /\d/, readdir $versions;
  exec "/usr/lib/postgresql/$major/bin/psql", "-XAtq", "-vON_ERROR_STOP=1", "-U$user", "-h$host", "-p$port", $name;
  exit 1;
}

# The connection stays open between requests, as in a pool. Both clients exit at the first error.
sub query {
  start_client unless $client;
  syswrite $requests, "$_[0]\nSELECT 'end';\n";
  my @rows;
  while (my $row = <$results>) {
    chomp $row;
    return @rows if $row eq "end";
    push @rows, $row;
  }
  disconnect;
  die "the query failed";
}

# Without the pause, clients that start and fail would take most of the CPU during a move.
sub ping {
  return if $client && eval { query ""; 1 };
  die "the database is unavailable" if time < $next_attempt;
  $next_attempt = time + 3;
  query "";
  $next_attempt = 0;
}

sub verify_release {
  die "the migration did not run" if $has{migrate} && !query "SELECT n FROM migrations WHERE n >= $version;";
  die "the secret is missing" if $has{secret} && !$ENV{SECRET};
  die "the asset is missing" if $has{assets} && !-e "static/$version.css";
  return if $is_image;
  die "the build is stale" if $has{build} && slurp("built") ne $version;
  die "the dependencies are stale" if $has{dependencies} && slurp("vendor/library") ne slurp "library";
}

sub read_store {
  my ($store) = @_;
  if ($store eq "rows") {
    my ($unpaired) = query "SELECT (SELECT count(*) FROM orders) - (SELECT count(*) FROM payments);";
    die "the database has part of a transaction" if $unpaired;
    return query "SELECT n FROM orders;";
  }
  opendir my $directory, $store or return;
  grep { /^\d+$/ && slurp("$store/$_") eq "upload $_" } readdir $directory;
}

sub write_store {
  my ($store, $number) = @_;
  if ($store eq "rows") {
    ping;
    return query "BEGIN; INSERT INTO orders VALUES ($number); INSERT INTO payments VALUES ($number); COMMIT;";
  }
  mkdir $store;
  spew "$store/$number", "upload $number";
}

sub respond {
  local $_ = shift;
  die "this release is defective" if $defect eq "check";
  return write_store $1, $2 if m{^POST /$identity/(\S+)/(\d+) };
  return read_store $1 if m{^GET /$identity/(\S+) };
  return ping if m{^GET /(health)? };
  die "not found" unless m{^GET /version };
  # An open connection would hide a closed account or port.
  disconnect;
  query $has{migrate} ? "" : $tables;
  verify_release;
  "$label $ENV{MACHINE}";
}

sub answer {
  my ($connection, $request) = @_;
  alarm 20;
  my $body = eval { join " ", respond $request };
  my $status = defined $body ? 200 : 500;
  $body //= "$label $ENV{MACHINE}: $@";
  alarm 0;
  disconnect if $@ =~ /^timeout/;
  syswrite $connection, "HTTP/1.1 $status -\r\nconnection: close\r\ncontent-length: " . length($body) . "\r\n\r\n$body";
}

sub serve {
  die "this release is defective" if $defect eq "crash";
  my ($inet, $stream, $socket_level, $reuse_address) = (2, 1, 1, 2);
  socket my $listener, $inet, $stream, 0 or die $!;
  setsockopt $listener, $socket_level, $reuse_address, 1;
  bind $listener, pack "S n x12", $inet, $ENV{PORT} // 8080 or die $!;
  listen $listener, 64 or die $!;
  my (%connections, %heads, %streams);
  # As uvicorn does, the server waits for its streams.
  $SIG{TERM} = sub { %streams ? $is_stopping = 1 : exit };
  while (%streams || !$is_stopping) {
    syswrite $streams{$_}, "data: tick\n\n" or delete $streams{$_} for keys %streams;
    my $ready = "";
    vec($ready, $_, 1) = 1 for fileno $listener, keys %connections;
    next if select($ready, undef, undef, %streams ? 0.5 : undef) < 1;
    for my $number (grep { vec $ready, $_, 1 } keys %connections) {
      if (sysread $connections{$number}, my $part, 65536) {
        next if ($heads{$number} .= $part) !~ /\r\n\r\n/;
        if ($heads{$number} =~ m{^GET /events }) {
          syswrite $streams{$number} = $connections{$number}, "HTTP/1.1 200 -\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\n";
        } else {
          answer $connections{$number}, $heads{$number};
        }
      }
      delete $connections{$number};
      delete $heads{$number};
    }
    next unless vec $ready, fileno $listener, 1;
    accept my $connection, $listener or next;
    $connections{ fileno $connection } = $connection;
  }
}

# A job ends with a new login, which it repeats for as long as a restart of the server may take.
sub run_job {
  my ($process, $seconds) = @_;
  my $job = sprintf "$identity $process %d-%d", time, rand 1e9;
  syswrite STDOUT, "job accepted $job\n";
  sleep 1 for 1 .. $seconds;
  for (1 .. 6) {
    my $has_logged_in = eval { alarm 5; query ""; 1 };
    alarm 0;
    disconnect;
    return syswrite STDOUT, "job finished $job\n" if $has_logged_in;
    sleep 3;
  }
}

sub work {
  $SIG{TERM} = sub { $is_stopping = 1 };
  # Like a generated key. With `user`, the directory may be read-only.
  eval { spew "state.json", rand } unless $is_image || -e "state.json";
  run_job worker => 4 until $is_stopping;
}

my %commands = (
  serve => \&serve,
  migrate => sub { query "$tables INSERT INTO migrations VALUES ($version);" },
  build => sub { spew "built", $version },
  work => \&work,
  job => sub { run_job job => 30 },
);
die "this release is defective" if $defect eq $ARGV[0];
$commands{ $ARGV[0] }->();
