#!/usr/bin/env bash
# bed: `grid init` deploys two Laravel projects to one machine, whose sessions, uploads and jobs outlive a deploy
# needs: root ip nsenter cgroup2 curl openssl python3 npm bare
# tier: all
# all: mysql
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/projects.sh
. "$BEDS/support/projects.sh"

PAGE=/ STYLESHEET=$MESH/resources/css/app.css
# Debian's framework and a cache of npm stand in for the registries.
prepare_box() {
  install_on box php-laravel-framework php-cli
  tar -cC "$HOME" --mode a+rwX .npm/_cacache | at box tar -xC /srv
  at box chmod 777 /srv/.npm
  printf 'offline=true\ncache=/srv/.npm\n' | at box tee /etc/npmrc >/dev/null
}
status() { site "$1" --no-fail --path-as-is --output "$OUT" --write-out '%{http_code}'; }
log_in() {
  rm -f "$B/cookies"
  submit / /login _token --form name=ada --form password=right
  expect ada first_match / 'user=\K\w+'
}
upload() { submit / /notes _token --form "file=@$B/upload.txt;filename=$1"; }
has_upload() { site "/storage/$1" | cmp - "$B/upload.txt"; }
has_run_jobs() { is "$(wc -c <"$B/upload.txt") swept" site "/notes/$1"; }
uploads_and_runs_jobs() { # NAME
  upload "$1"
  has_upload "$1"
  within 150 has_run_jobs "$1"
}
has_styles() { site "$(first_match "$PAGE" 'stylesheet" href="\Khttps://shop.example/[^"]+')" | grep -qF "$1" || fail "the stylesheet lacks $1"; }
has_logged() { grid 0 logs app --lines 2000 && grep -qF "$1" "$OUT"; }
has_held_again() { [[ $(site /holds) = xx* ]]; }
web() { at box systemctl "$@" grid.shop.app.web; }
has_restarted() { [ "$(web show --value --property MainPID)" != "$1" ] && is up site /up; }

cp -a "$BEDS/support/projects/laravel/." "$MESH"
cp -a "$MESH" "$B/blog"
if [ "${BED_VARIANT-}" = mysql ]; then sed -i 's/=pgsql/=mysql/; s/=database/=redis/' "$MESH/.env.example"; fi
echo APP_KEY=local >"$MESH/.env"
(cd "$MESH" && npm install --silent --no-audit)
machines ca
initialise
says "found  a Laravel project"

sed -i 's/\^8\.1/^8.9/' "$MESH/composer.json"
sed -i "s|^web = { |&acme = \"$ACME\", |" "$MESH/mesh.toml"
grid 4 push --all
says "composer.json needs PHP ^8.9, but this machine has 8.4."
sed -i 's/\^8\.9/^8.1/' "$MESH/composer.json"
grid 0 push --all
seen "a version of PHP that the machine lacks failed the push, and a fitting one was deployed"

has_styles .first
expect https://shop.example/login first_match / 'action="\K[^"]+'
expect "$BM_NET.1" site /visitor --header 'X-Forwarded-For: 192.0.2.1'
log_in
openssl rand -hex 5000000 >"$B/upload.txt"
uploads_and_runs_jobs first.txt
seen "a visitor got https links, logged in and uploaded 10 MB, and the queued and the scheduled job ran"

echo '<?php echo "ran" . "code";' >"$B/script"
submit / /notes _token --form "file=@$B/script;filename=script.php"
for path in /.env /app.env /composer.json /grid_nginx.conf /bindings/db/password /storage/script.php{,/,/a.php}; do
  expect 404 status "$path"
  silent rancode
done
expect 400 status /storage/../../artisan
expect 500 status /error
silent "the route failed"
within 10 has_logged "the route failed"
within 130 has_logged "the schedule ran"
seen "private files and an uploaded script were refused, and only grid logs had an error's details"

expect "kept flushed" site /flush
within 10 is x site /holds
seen "a flush of the cache kept the other keys of Redis"

python3 "$BEDS/support/web_load.py" "$(address box)" shop.example "$B/root.pem" "$B/stop" /count >"$B/requests" &
load=$!
within 30 test -s "$B/requests"
sed -i 's/<p>/<p>edited /' "$MESH/resources/views/home.blade.php"
deploy_style .second
silent "set aside"
has_styles .second
expect "edited user=ada" first_match / '<p>\K[^<]+'
has_upload first.txt
log_in
grid 0 rotate db/app
grid 0 push --behind
grid 0 rollback app
expect "user=ada" first_match / '<p>\K[^<]+'
touch "$B/stop" && wait "$load"
! grep -v ' users=1$' "$B/requests" >"$OUT" || fail "requests failed"
uploads_and_runs_jobs second.txt
grid 0 status --probe --exit-code
silent warning
seen "a deploy, a rotation and a rollback failed none of $(wc -l <"$B/requests") requests, and kept the session, the upload and the jobs"

within 130 has_held_again
grid 0 exec box --service app -- php artisan down
expect 503 status /
grid 0 rollback app --end
deploy_style .third
expect 503 status /
grid 0 exec box --service app -- php artisan up
has_styles .third
seen "a killed task ran again, and a deploy kept a file in storage/ and the maintenance mode"

site /slow >"$B/slow" &
slow=$!
within 10 has_logged "the slow request began"
web restart
wait "$slow"
expect finished cat "$B/slow"
for program in nginx php-fpm; do
  within 30 is up site /up
  main=$(web show --value --property MainPID)
  at box kill -KILL "$(at box pgrep --parent "$main" "$program")"
  within 30 has_restarted "$main"
done
seen "a stop let a request finish, and the process restarted after the loss of nginx and of php-fpm"

MESH=$B/blog
rm "$MESH"/{package.json,vite.config.js}
sed -i /@vite/d "$MESH/resources/views/home.blade.php"
sed -i 's/=pgsql/=sqlite/; /CACHE_DRIVER/d' "$MESH/.env.example"
point blog.example box
grid 0 init "$MESH" --name blog --host "$(address box)" --domain blog.example
first_push
expect users=1 site /count
for user in app-blog app-shop; do at box pgrep --uid "$user" php-fpm >/dev/null; done
at box test -s /var/lib/grid/shop/current/services/app/app.env
! at box runuser -u app-blog -- test -r /var/lib/grid/shop/current/services/app/app.env || fail "blog can read the secrets of shop"
DOMAIN=blog.example
expect users=0 site /count
log_in
upload first.txt
echo edited >>"$MESH/resources/views/home.blade.php"
grid 0 push --behind
silent "set aside"
expect ada first_match / 'user=\K\w+'
has_upload first.txt
within 150 has_run_jobs first.txt
seen "a second project ran under its own user, and its SQLite database outlived a deploy"
