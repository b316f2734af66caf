#!/usr/bin/env bash
# bed: a Django site follows a new address from Debian 12 to 13 under a writer, after attempts that fail without a pause
# needs: root ip nsenter cgroup2 curl openssl python3 bare bare-debian-12 django
# slow
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

python() { (cd "$MESH" && PYTHONPATH=$TOOLS/django python3 "$@" >/dev/null); }
edit() { sed -i "$1" "$MESH/mesh.toml"; }
sql() { at "$1" runuser -u postgres -- env -C / psql -qd shop -Atc "$2"; }
site() { # MACHINE PATH
  curl --noproxy '*' -fsS --max-time 90 --cacert "$B/root.pem" --connect-to "::$(address "$1"):" "https://shop.example$2"
}
set_dns() { point shop.example "$1" && ln -sfn "$1" "$B/dns"; }
writer() {
  local number=0
  until [ -e "$B/stop" ]; do
    site "$(readlink "$B/dns")" "/write/$((number += 1))" >>"$B/acknowledged" 2>>"$B/failed" || :
    sleep 0.5
  done
}
has_more() { [ "$(wc -l <"$B/acknowledged")" -gt "$1" ]; }
writes_go_on() { within 90 has_more "$(($(wc -l <"$B/acknowledged") + 2))"; }
fails_without_pause() { # CAUSE
  grid 4 move
  says "$1"
  says "the DNS record of shop.example must change from $(address old) to $(address new)"
  silent "shutting the writers"
  writes_go_on
  expect "" cat "$B/failed"
}

python -m django startproject shop .
python manage.py startapp notes
sed -i 's/^INSTALLED_APPS = \[/&"notes",/' "$MESH/shop/settings.py"
cat >>"$MESH/notes/models.py" <<'END'
class Note(models.Model):
    file = models.FileField()
END
cat >>"$MESH/shop/urls.py" <<'END'
from django.core.files.base import ContentFile
from django.http import HttpResponse
from notes.models import Note

def write(request, number):
    Note.objects.create(file=ContentFile(f"{number}\n", name=f"{number}.txt"))
    return HttpResponse(f"{number}\n")

def read(request):
    return HttpResponse(note.file.read() for note in Note.objects.iterator(1))

urlpatterns += [path("write/<int:number>", write), path("read", read)]
END
python manage.py makemigrations
# Python 3.13 has dropped this module.
echo 'import cgi' >>"$MESH/shop/settings.py"

machines ca new
BM_DIR=$TOOLS/bare-debian-12 machines old
start_authority
for name in old new; do trust_authority $name; done
set_dns old
install_on old locales
at old sh -c 'printf "%s UTF-8\n" en_US.UTF-8 sv_SE.UTF-8 >/etc/locale.gen && locale-gen && update-locale LANG=en_US.UTF-8' >/dev/null
grid 0 init "$MESH" --name shop --host "$(address old)" --domain shop.example
edit "s|^web = { |&acme = \"$ACME\", |"
grid 0 push --all
sql old "CREATE COLLATION swedish (LOCALE = 'sv_SE.utf8'); CREATE TABLE prices (name text COLLATE swedish, price money);
  INSERT INTO prices VALUES ('ö', 1), ('z', 1234.56); CREATE EXTENSION adminpack"
touch "$B/acknowledged" "$B/failed"
writer &
writes_go_on

edit "s/$(address old)/$(address new)/"
fails_without_pause "No module named 'cgi'"
sed -i '/^import cgi/d' "$MESH/shop/settings.py"
started=$(at new pgrep -ox postgres)
# PostgreSQL 17 has dropped this extension.
fails_without_pause 'extension "adminpack" is not available'
says "installed the locale en_US.UTF-8"
expect "$started" at new pgrep -ox postgres
[[ $(site new /read 2>&1) = *503* ]] || fail "the new balancer lacks its certificate before the pause"
seen "a build and an extension failed on Debian 13 before the pause, and none of $(wc -l <"$B/acknowledged") requests did"

sql old 'DROP EXTENSION adminpack'
packages=$(at new cksum /var/lib/dpkg/status)
record="point the DNS record of shop.example to $(address new)"
grid 0 move
sed '/shutting the writers/q' "$OUT" >"$B/before"
grep -q 'DNS record' "$B/before" || fail "the move did not name the record before its pause"
says "$record"
seen "$(grep -o 'the move paused.*' "$OUT")"
expect "$packages" at new cksum /var/lib/dpkg/status
set_dns new
writes_go_on
touch "$B/stop"
wait
grid 0 status --probe
says "$record"

edit "s/^web = { /&on = [\"box\", \"old\"], /; \$a [nodes.old]\naddress = \"$(address old)\"\nuser = \"root\""
grid 0 push old --take-over
silent "$record"
silent "accounts stay open"
site old /write/0 >>"$B/acknowledged"
seen "the move and the probe named the DNS record, and their alternative made the old balancer serve"

at new locale-gen >/dev/null
bare reboot new
within 90 site new /read >"$B/found" 2>/dev/null
expect "" comm -23 <(sort "$B/acknowledged") <(sort "$B/found")
expect "z|\$1,234.56" sql new 'SELECT * FROM prices ORDER BY name LIMIT 1'
expect en_US.UTF-8 sql new "SELECT datcollate FROM pg_database WHERE datname = 'shop'"
seen "after a reboot, all $(wc -l <"$B/acknowledged") acknowledged rows and uploads are there, with their locales"
