#!/usr/bin/env bash
# bed: one push takes a new Wagtail project to bare machines; its data survives upgrades, failures and reboots
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

site() { get web "$1" --header 'Host: shop.example' --cookie "$B/cookies" --cookie-jar "$B/cookies" "${@:2}"; }
post() { # PATH CURL_OPTION...
  local token
  token=$(site "$1" | sed -n 's/.*name="csrfmiddlewaretoken" value="\([^"]*\)".*/\1/p' | sed -n 1p)
  site "$1" --form "csrfmiddlewaretoken=$token" "${@:2}"
}
sql() { at data runuser -u postgres -- psql -d app -Atc "$1"; }
manage() { grid 0 exec web --service app -- venv/bin/python manage.py "$@"; }
serves_image() { site /media/original_images/logo.png | cmp - "$B/logo.png"; }
home_has() { [[ $(site /) == *"$1"* ]]; }
directory() { at web readlink -f /var/lib/grid/shop/current/services/app; }
process() { at "$1" systemctl show --value --property InvocationID "grid.shop.$2"; }

# The stock requirements name a Django that needs a newer Python than the machines have.
requirements=('wagtail>=8.1,<9' gunicorn 'psycopg[binary]' dj-database-url 'django-tasks-db[compat]')
bare wheels "${requirements[@]}" humanize
python3 -m pip install --quiet --no-compile --no-warn-conflicts --disable-pip-version-check --root-user-action ignore --target "$B/wagtail" "${requirements[0]}"
PYTHONPATH=$B/wagtail python3 "$B/wagtail/bin/wagtail" start shop "$MESH" >/dev/null
printf '%s\n' "${requirements[@]}" >"$MESH/requirements.txt"
cat >"$MESH/shop/settings/local.py" <<'EOF'
import os

import dj_database_url

from .base import INSTALLED_APPS

SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = ["shop.example"]
DATABASES = {"default": dj_database_url.parse(os.environ["DATABASE_URL"], conn_max_age=600)}
INSTALLED_APPS = [*INSTALLED_APPS, "django_tasks_db"]
TASKS = {"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}}
EOF
printf '%s\n' __pycache__/ /venv/ /media/ /static/ >"$MESH/.gitignore"

machines data web jobs1
export SUDO_PASSWORD="it's a \$ecret"
at web useradd --create-home --groups sudo maria
echo "maria:$SUDO_PASSWORD" | at web chpasswd
at web install -D -o maria -m 600 /root/.ssh/authorized_keys /home/maria/.ssh/authorized_keys
at web rm /root/.ssh/authorized_keys
at web touch /root/.ssh/authorized_keys

cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "shop"
[defaults]
user = "root"
firewall = false
[secrets]
key = { generate = 48 }
sudo = { env = "SUDO_PASSWORD" }
[nodes]
data = { address = "$(address data)" }
web = { address = "$(address web)", user = "maria", become = "sudo", become_password = { secret = "sudo" } }
jobs1 = { address = "$(address jobs1)", tags = ["jobs"] }

[services.db]
node = "data"
packages = ["postgresql"]
provides = { kind = "postgresql" }

[services.app]
node = "web"
packages = ["python3-venv"]
user = "shop"
consumes = ["db"]
files = [{ path = ".", source = ".", gitignore = true }]
persist = ["media/"]
env = { DJANGO_SETTINGS_MODULE = "shop.settings.production", SECRET_KEY = "{{ secrets.key }}" }
dependencies = { inputs = ["requirements.txt"], output = "venv", build = [["python3", "-m", "venv", "venv"], ["venv/bin/pip", "install", "-r", "requirements.txt"]] }
build = ["venv/bin/python", "manage.py", "collectstatic", "--noinput"]
migrate = ["venv/bin/python", "manage.py", "migrate"]
run.web = { command = ["venv/bin/gunicorn", "shop.wsgi"], socket = "127.0.0.1:8000" }
run.cleanup = { command = ["venv/bin/python", "manage.py", "clearsessions"], schedule = "daily" }
check = { http = "http://127.0.0.1:8000/", host = "shop.example" }

[services.worker]
nodes = ["@jobs"]
follows = "app"
packages = ["python3-venv"]
user = "shop"
consumes = { db = { database = "app" } }
files = [{ path = ".", source = ".", gitignore = true }]
env = { DJANGO_SETTINGS_MODULE = "shop.settings.production", SECRET_KEY = "{{ secrets.key }}" }
dependencies = { inputs = ["requirements.txt"], output = "venv", build = [["python3", "-m", "venv", "venv"], ["venv/bin/pip", "install", "-r", "requirements.txt"]] }
run.tasks = ["venv/bin/python", "manage.py", "db_worker"]

[services.proxy]
node = "web"
follows = "app"
packages = ["nginx"]
files = [{ path = "/etc/nginx/sites-enabled/default", absent = true }, { path = "/etc/nginx/conf.d/shop.conf", content = '''
server {
    location ~ ^/(static|media)/ { root /var/lib/grid/shop/current/services/app; }
    location / { proxy_pass http://127.0.0.1:8000; proxy_set_header Host \$host; }
}
''' }]
apply = ["systemctl", "reload-or-restart", "nginx"]
check = { http = "http://127.0.0.1/admin/login/", host = "shop.example", contains = "Wagtail" }
EOF
[ "$(wc -l <"$MESH/mesh.toml")" -le 60 ] || fail "the declaration has more than 60 lines"
grid 0 init "$B/fresh"

grid 0 push --all
home_has "Welcome to your new Wagtail site" || fail "the home page is not served"
site /static/wagtailadmin/css/core.css >/dev/null
site /missing/ --no-fail >"$OUT"
says "Page not found"
silent "DEBUG = True"
manage shell -v 0 -c 'from django.conf import settings as s; import getpass; print(s.DEBUG, getpass.getuser())'
says "False shop"
expect Home sql 'SELECT title FROM wagtailcore_page WHERE depth = 2'
expect "" at web find /var/lib/grid -name '*.sqlite3' -o -name mesh.toml
seen "one push of $(wc -l <"$MESH/mesh.toml") lines of TOML: debugging is off, and the pages are in PostgreSQL"

grid 0 exec web --service app -- env DJANGO_SUPERUSER_PASSWORD=editor venv/bin/python manage.py createsuperuser --noinput --username editor --email e@shop.example
PYTHONPATH=$B/wagtail python3 -c 'import sys; from PIL import Image; Image.effect_noise((64, 64), 50).save(sys.argv[1])' "$B/logo.png"
post /admin/login/ --form username=editor --form password=editor
post /admin/images/add/ --form title=Logo --form "file=@$B/logo.png"
serves_image
expect Logo sql 'SELECT title FROM wagtailimages_image'
within 60 is SUCCESSFUL sql 'SELECT DISTINCT status FROM django_tasks_database_dbtaskresult'
seen "an image was uploaded through the admin pages, and the worker ran its tasks"

echo humanize >>"$MESH/requirements.txt"
sed -i '1i import humanize' "$MESH/home/models.py"
printf '    tagline = models.TextField(db_default="")\n    visitors = humanize.intword(1_200_000)\n' >>"$MESH/home/models.py"
sed -i 's/{% block content %}/&{{ page.visitors }}/' "$MESH/home/templates/home/home_page.html"
cat >"$MESH/home/migrations/0100_tagline.py" <<EOF
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("home", "$(basename "$(printf '%s\n' "$MESH"/home/migrations/00*.py | tail -n 1)" .py)")]
    operations = [migrations.AddField("homepage", "tagline", models.TextField(db_default=""))]
EOF
grid 0 push --behind
home_has "1.2 million" || fail "the new version is not served"
expect 1 sql 'SELECT count(tagline) FROM home_homepage'
serves_image
seen "upgraded, with a new dependency and a migration"

running=$(process web app.web) built=$(directory)
echo no-such-distribution >>"$MESH/requirements.txt"
grid 4 push --behind
says "No matching distribution found for no-such-distribution"
expect "$running" process web app.web
serves_image
sed -i '$d' "$MESH/requirements.txt"
grid 0 push --behind
seen "a broken build left the old version running"

account=$(at web cat "$built/bindings/db/username")
at web touch "$built/static/not-rebuilt"
grid 0 rotate db/app db/worker
grid 0 rotate --secret key
grid 0 push --behind
expect "$built" directory
at web test -e "$built/static/not-rebuilt"
expect 0 sql "SELECT count(*) FROM pg_roles WHERE rolname = '$account'"
home_has "1.2 million" || fail "the site is down after the rotation"
seen "rotated the accounts and the secret key without a build"

grid 0 rollback app
home_has "Welcome to your new Wagtail site" || fail "the site is down after the rollback"
! home_has "1.2 million" || fail "the rollback did not restore the first version"
! at jobs1 grep -q humanize /var/lib/grid/shop/current/services/worker/requirements.txt || fail "the worker did not follow"
serves_image
seen "rolled back"

started=$(sql 'SELECT pg_postmaster_start_time()') running=$(process web app.web)
machines jobs2
sed -i "/^jobs1 = /a jobs2 = { address = \"$(address jobs2)\", tags = [\"jobs\"] }" "$MESH/mesh.toml"
grid 0 push jobs2
within 60 is t sql "SELECT count(*) > 0 FROM pg_stat_activity WHERE client_addr = '$(address jobs2)'"
expect 0 at jobs2 systemctl show --value --property NRestarts grid.shop.worker.tasks
expect "$started" sql 'SELECT pg_postmaster_start_time()'
expect "$running" process web app.web
seen "added a worker machine by pushing only that machine; neither PostgreSQL nor the site restarted"

for name in web jobs1 jobs2 data; do bare reboot "$name"; done
within 60 home_has "Welcome to your new Wagtail site" 2>/dev/null
serves_image
within 60 is 2 sql "SELECT count(DISTINCT client_addr) FROM pg_stat_activity WHERE usename LIKE 'shop.worker.%'"
# The workers lost their database, and the probe reports a restart for 10 seconds.
within 30 probes_are_healthy
grid 0 status --probe --exit-code
seen "after a reboot of every machine, the image is still served"
