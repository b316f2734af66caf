#!/usr/bin/env bash
# bed: the manual's example deploys a new Django project, whose data outlives a deploy and, in `all`, the loss of its machine
# needs: root ip nsenter cgroup2 curl openssl python3 bare django
# all: debian-12
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/projects.sh
. "$BEDS/support/projects.sh"

PAGE=/admin/notes/note/1/change/ STYLESHEET=$MESH/notes/static/notes.css
python() { (cd "$MESH" && PYTHONPATH=$TOOLS/django python3 "$@" >/dev/null); }
post() { submit "$1" "$1" csrfmiddlewaretoken "${@:2}"; }
prepare_box() { :; }
# The session is valid only while the secret key stays the same.
has_data() {
  expect Milk first_match "$PAGE" 'name="title" value="\K\w+'
  site "$(first_match "$PAGE" 'href="\K[^"]+upload.txt')" | cmp - "$B/upload.txt"
}
manual_block() {
  awk -v RS='```' -v start="^$1\n" 'sub(start, "") { printf "%s", $0; exit }' "$REPOSITORY/docs/tasks/recipes.md"
}

python -m django startproject shop .
python manage.py startapp notes
mkdir "$MESH/notes/static"
sed -i 's/^INSTALLED_APPS = \[/&"notes",/' "$MESH/shop/settings.py"
echo 'MEDIA_URL = "/media/"' >>"$MESH/shop/settings.py"
cat >>"$MESH/notes/models.py" <<'END'
class Note(models.Model):
    title = models.CharField(max_length=80)
    file = models.FileField()
END
cat >>"$MESH/notes/admin.py" <<'END'
from .models import Note

@admin.register(Note)
class NoteAdmin(admin.ModelAdmin):
    class Media:
        css = {"all": ["notes.css"]}
END
python manage.py makemigrations

machines ca
initialise
says "found  a Django project"
diff <(manual_block toml) <(sed "1,/^$/d; /^grid = /d; s/$(address box)/203.0.113.10/" "$MESH/mesh.toml")
diff <(manual_block 'text file=grid_requirements.txt') <(sed 1d "$MESH/grid_requirements.txt")
first_push
has_no_debug_page "DEBUG = True"

grid 0 run app -- env DJANGO_SUPERUSER_PASSWORD=editor \
  python manage.py createsuperuser --noinput --username editor --email editor@shop.example
post /admin/login/ --form username=editor --form password=editor
post /admin/notes/note/add/ --form title=Milk --form "file=@$B/upload.txt"
expect Milk at box runuser -u postgres -- env -C / psql -d shop -Atc 'SELECT title FROM notes_note'
expect "" at box find /var/lib/grid -name '*.sqlite3'
expect sandbox site /media/upload.txt --output /dev/null --write-out '%header{content-security-policy}'
expect 400 site /media/../manage.py --path-as-is --no-fail --output /dev/null --write-out '%{http_code}'

# These uploads outnumber the worker processes, and never send the rest of their bodies.
uploads=()
for number in 1 2 3; do
  curl --noproxy '*' -sv --max-time 120 --cacert "$B/root.pem" --connect-to "::$(address box):" --cookie "$B/cookies" \
    --http1.1 --header 'Origin: https://shop.example' --header 'Content-Length: 999999' --data "@$B/upload.txt" \
    https://shop.example/admin/login/ >"$B/stalled$number" 2>&1 &
  uploads+=($!)
  within 60 grep -qs '^> POST' "$B/stalled$number"
done
has_data
! grep '^< HTTP' "$B"/stalled? || fail "the site answered only after a stalled upload had ended"
kill "${uploads[@]}"
seen "logged in and posted a form over HTTPS; stalled uploads held up no other request"

grid 0 maintenance app on
renews_when_due
grid 0 maintenance app off
seen "the certificate was renewed during maintenance, when a third of its lifetime was left, and no earlier"

deploy_again
[ "${GRID_TEST_TIER:-}" = all ] || exit 0
recover
