#!/usr/bin/env bash
# bed: Django 6 and Next 16 run on interpreters that Debian lacks, through a change of runtime, a rollback and a reboot
# needs: root ip nsenter cgroup2 curl openssl python3 bare runtime-mirror
# all: debian-12
# tier: all
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

MIRROR=$TOOLS/runtime-mirror RUNTIMES=/var/lib/grid/shop/runtimes
is_debian_12() { [ "$BM_DIR" = "$TOOLS/bare-debian-12" ]; }
if is_debian_12; then SYSTEM_PYTHON=3.11; else SYSTEM_PYTHON=3.13; fi
python_release() {
  local python=("$TOOLS/python-$1/bin/python")
  [ "$1" != $SYSTEM_PYTHON ] || python=(at box python3)
  "${python[@]}" -c 'import platform; print(platform.python_version())'
}
node_release() { "$TOOLS/nodejs-$1/bin/node" -p process.versions.node; }
edit() { sed -i "$1" "$MESH/mesh.toml"; }
site() { curl --noproxy '*' -fsS --max-time 90 --cacert "$B/root.pem" --connect-to "::$(address box):" "https://$1/"; }
serves() { # PYTHON NODE
  within 120 is "django 6 on $(python_release "$1") with 1 user" site shop.example
  within 120 is "next on $(node_release "$2")" site front.example
}
start_mirror() {
  python3 -m http.server --bind "$BM_NET.1" --directory "$MIRROR" "$PORT_BASE" >"$B/mirror.log" 2>&1 &
  mirror_server=$!
  within 30 curl --noproxy '*' -fso /dev/null "http://$BM_NET.1:$PORT_BASE/index.tab"
}

mkdir -p "$MESH"/{django,front/app}
"$TOOLS/python-3.12/bin/python" -m pip install --quiet --no-compile --root-user-action ignore \
  --no-index --find-links "$MIRROR/libraries/wheels" --target "$B/django" django
PYTHONPATH=$B/django "$TOOLS/python-3.12/bin/python" -m django startproject shop "$MESH/django"
printf '%s\n' 'django~=6.0.0' dj-database-url gunicorn 'psycopg[binary]' >"$MESH/django/requirements.txt"
cat >>"$MESH/django/shop/settings.py" <<'END'
import dj_database_url
DEBUG, ALLOWED_HOSTS, DATABASES = False, ["*"], {"default": dj_database_url.config()}
END
cat >>"$MESH/django/shop/urls.py" <<'END'
import platform

import django
from django.contrib.auth.models import User
from django.http import HttpResponse
from django.views.decorators.csrf import csrf_exempt

@csrf_exempt
def home(request):
    request.read()
    return HttpResponse(f"django {django.VERSION[0]} on {platform.python_version()} with {User.objects.count()} user")

urlpatterns.append(path("", home))
END
cp "$MIRROR"/libraries/package{,-lock}.json "$MESH/front/"
cat >"$MESH/front/app/route.js" <<'END'
export async function GET(request) {
  await request.text();
  return new Response(`next on ${process.versions.node}`);
}
export const POST = GET;
END

machines ca box
start_authority
trust_authority box
point shop.example box
point front.example box
tar -cC "$MIRROR/libraries" --mode a+rwX wheels npm | at box tar -xC /srv
start_mirror
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"

[nodes.box]
address = "$(address box)"
user = "root"
firewall = false
sync_timeout = "5m"
runtime_mirror = "http://$BM_NET.1:$PORT_BASE"

[services.tool]
node = "box"
runtime.python = "3.12"
check = ["python", "-c", "import sqlite3, ssl"]
END
grid 0 init "$B/fresh"
grid 0 push --all
expect "" at box sh -c 'command -v python3 node'
expect "" at box find $RUNTIMES ! -user root
grid 0 exec box --service tool -- python -c \
  'import sysconfig as s; print(s.get_config_var("CC").split()[0], s.get_config_var("LIBDIR"))'
says "cc $RUNTIMES/python-$(python_release 3.12)/lib"
silent gcc
grid 0 exec box --service tool -- sh -c '! python -m pip install --find-links /srv/wheels gunicorn'
says externally-managed
seen "a machine without curl got a Python below the root, with the machine's compiler and closed to pip"

edit '/^.services.tool/Q'
cat >>"$MESH/mesh.toml" <<END
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }

[services.app]
node = "box"
user = "shop"
packages = ["python3-venv"]
runtime = { python = "$SYSTEM_PYTHON" }
consumes = ["db"]
files = [{ path = ".", source = "django/" }]
dependencies.inputs = ["requirements.txt"]
dependencies.output = "venv"
dependencies.build = [["python3", "-m", "venv", "venv"], ["venv/bin/pip", "install", "-r", "requirements.txt"]]
dependencies.env.PIP_FIND_LINKS = "/srv/wheels"
migrate = ["venv/bin/python", "manage.py", "migrate"]
run.web = ["venv/bin/gunicorn", "shop.wsgi", "--threads=8", "--keep-alive=0"]
check = { http = "/" }
limits.check = "2m"
web = { domains = ["shop.example"], email = "ops@shop.example", acme = "$ACME", overlap = true }
END
if is_debian_12; then
  grid 4 push --all
  says "requires a different Python"
else
  grid 0 push --all
fi
says python-system-$SYSTEM_PYTHON
seen "the system's Python was used where it fitted"

edit 's/python = "[0-9.]*"/python = "3.12"/'
cat >>"$MESH/mesh.toml" <<END

[services.front]
node = "box"
user = "front"
packages = ["nodejs"]
runtime = { node = "22" }
files = [{ path = ".", source = "front/" }]
env = { npm_config_offline = true, npm_config_cache = "/srv/npm", NEXT_TELEMETRY_DISABLED = 1 }
build = [["npm", "ci"], ["npm", "run", "build"]]
caches = ["/.next/"]
run.web = ["npm", "start"]
check = { http = "/" }
limits.check = "2m"
web = { domains = ["front.example"], email = "ops@shop.example", acme = "$ACME", overlap = true }
END
grid 0 push --all
grid 0 exec box --service app -- venv/bin/python manage.py createsuperuser --noinput --username a --email a@shop.example
serves 3.12 22
if is_debian_12; then
  grid 0 exec box --service front -- sh -c '! /usr/bin/node node_modules/.bin/next build'
  says "is required"
fi
seen "Django 6 and Next 16 serve"
# The rest does not involve the system's interpreters.
! is_debian_12 || exit 0

visitors=()
for domain in shop.example front.example; do
  python3 "$BEDS/support/web_load.py" "$(address box)" $domain "$B/root.pem" "$B/stop" >>"$B/requests" &
  visitors+=($!)
done
edit 's/python = "3.12"/python = "3.99"/'
grid 4 push --all
says "unknown version"
edit 's/python = "3.99"/python = "3.13"/; s/node = "22"/node = "24"/'
grid 0 push --all
serves 3.13 24
grid 0 status --probe --exit-code
says "$(python_release 3.13)"
says "$(node_release 24)"

kill "$mirror_server"
grid 0 rollback app
grid 0 rollback front
serves 3.12 22
touch "$B/stop"
wait "${visitors[@]}"
! grep FAILED "$B/requests" >"$OUT" || fail "requests failed"
expect 4 sh -c "cut -d' ' -f2- '$B/requests' | sort -u | wc -l"
seen "a refused runtime, a new one and rollbacks without the mirror: none of $(wc -l <"$B/requests") requests failed"

bare reboot box
serves 3.12 22
within 120 probes_are_healthy
seen "both came back after a reboot"

start_mirror
at box rm -r "$RUNTIMES/python-$(python_release 3.12)"
grid 0 status --probe
says unhealthy
grid 0 push box
serves 3.12 22
kill "$mirror_server"
seen "the probe found a deleted runtime, and a push restored it"
