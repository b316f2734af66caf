# shellcheck shell=bash
# The steps of the bed `on-call` for `grid ps` and `grid maintenance`. They follow its jobs.

list_processes() {
  local age='[0-9]+ (s|min)' cpu='[0-9]+[.][0-9] s'
  grid 0 ps
  # Bare machines have no memory controller.
  matches "^app.worker +web2 +running +$age +0 .*$cpu *$"
  matches "^app.nightly +web1 +scheduled +success, $age ago +in [0-9]+ "
  matches "^app.broken +web1 +failed +exit-code, $age ago +in [0-9]+ "
  matches "^box.main +web1 +running +$age +0 .*$cpu *$"
  matches "^db.postgresql +web2 +running +$age +0 .*$cpu *$"
  matches "^cache.redis +web2 +running +$age +0 .*$cpu *$"
  at web2 sh -c 'systemctl stop "postgresql@*"'
  grid 0 ps db
  matches "^db.postgresql +web2 +stopped"
  at web2 systemctl restart postgresql
  on_terminal 0 -- ps app
  matches 'app.worker +web1 +running'
  grid 0 ps box --json
  says '"cpu_milliseconds"'
  says '"next_run"'
  silent '"app"'
  seen "ps listed daemons, jobs, a container and the servers from packages"
}

# A site with a balancer on each machine, and a container at one of its paths.
declare_blog() {
  cat >"$MESH/blog.pl" <<'END'
use IO::Socket;
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  print $client "HTTP/1.0 200 -\r\n\r\n", `cat version` if $head;
}
END
  echo 1 >"$MESH/blog-version"
  cat >>"$MESH/mesh.toml" <<'END'

[services.blog]
node = "web1"
files = [{ path = "blog.pl", source = "blog.pl" }, { path = "version", source = "blog-version" }]
run.web = ["perl", "blog.pl"]
check = { http = "/" }
web.domains = ["blog.example", "www.blog.example"]
web.https = false
web.on = ["web1", "web2"]
web.haproxy = ["tcp-request inspect-delay 1s", "http-request allow"]

[services.feed]
node = "web1"
image = { path = "oci", port = 8000 }
run.web = ["sh", "-c", "mkdir /www && echo feed >/www/feed && exec httpd -f -p 8000 -h /www"]
web = { under = "blog", paths = ["/feed"], haproxy = ["http-request allow"] }
END
}
visit_blog() { get "$1" "${2:-/}" -H "Host: ${host:-blog.example}" --no-fail "${@:3}"; }
answers_with_page() { # MACHINE
  visit_blog "$1" / --dump-header "$B/head" --output "$B/body" 2>/dev/null && cmp -s "$B/body" "$B/page.html" &&
    grep -q '^HTTP/1.1 503' "$B/head" && grep -qi '^retry-after: 600' "$B/head"
}
is_closed() { answers_with_page web1 && host=www.blog.example answers_with_page web2; }
blog_version() { at web1 sh -c 'cat /var/lib/grid/*/current/services/blog/version'; }

turn_visitors_away() {
  expect 1 visit_blog web2
  # Every byte, up to the limit.
  perl -e 'print map { chr } (0 .. 255) x 64' >"$B/page.html"
  at web1 systemctl stop grid.shop.blog.web
  mv "$MESH/blog.pl" "$B/"
  grid 0 maintenance blog on --page "$B/page.html"
  silent warning
  grid 0 ps blog
  matches "^blog.web +web1 +stopped"
  at web1 systemctl start grid.shop.blog.web
  is_closed || fail "a balancer does not answer with the page"
  expect feed visit_blog web1 /feed
  mv "$B/blog.pl" "$MESH/"
  grid 0 status --exit-code
  says "blog is in maintenance since"
  seen "maintenance began without a source, and neither needed nor started the stopped process"

  grid 0 store export "$B/export"
  GRID_STORE=$B/imported grid 0 store import "$B/export"
  GRID_STORE=$B/imported grid 0 status
  says "blog is in maintenance since"
  bare reboot web2 >/dev/null
  within 60 is_closed
  seen "the maintenance outlasted an export and a boot"
}

deploy_during_maintenance() {
  echo 2 >"$MESH/blog-version"
  grid 0 plan
  says "blog is in maintenance"
  grid 0 push --behind
  says "blog is in maintenance"
  silent "warning"
  expect 2 blog_version

  grid 0 maintenance blog on --freeze
  echo 3 >"$MESH/blog-version"
  grid 4 push --behind
  says "blog keeps its version, because its maintenance is frozen"
  expect 2 blog_version
  grid 0 rollback blog
  echo 2 >"$MESH/blog-version"
  expect 1 blog_version
  is_closed || fail "a push ended the maintenance"
  grid 0 status --probe --json
  says '"frozen": true'
  silent "status 503"
  seen "a push deployed behind the page; a freeze kept the version, and let a rollback through"
}

end_maintenance() {
  at web2 systemctl stop ssh
  grid 4 maintenance blog off
  says "the maintenance of blog has ended, but web2 may still answer 503"
  expect 1 visit_blog web1
  answers_with_page web2 || fail "the unreachable balancer has changed"
  grid 4 ps
  matches "^app.worker +web2 +unknown *$"
  at web2 systemctl start ssh
  grid 0 plan
  says "restart blog-web (new maintenance state)"
  grid 0 push --behind
  expect 1 visit_blog web2
  seen "the maintenance ended, on an unreachable balancer with the next push"

  for name in web1 web2; do at $name systemctl stop ssh; done
  grid 4 maintenance blog on
  says "error: blog is not in maintenance"
  for name in web1 web2; do at $name systemctl start ssh; done
  grid 0 push --behind
  says "0 machines sent"
  expect 1 visit_blog web2
  seen "a maintenance that had reached no balancer did not begin with the next push"

  on_terminal 0 -- maintenance feed on
  [[ $(visit_blog web2 /feed) = *"Down for maintenance"* ]] || fail "the default page is missing"
  expect 1 visit_blog web2
  seen "a container at one path of a site had a maintenance of its own"
}
