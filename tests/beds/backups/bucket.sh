#!/usr/bin/env bash
# bed: a backup in a bucket brings back lost machines and a lost store (without a variant: MinIO, which has the store too)
# needs: root sshd postgresql conda:minio curl git
# all: garage
# needs@garage: root sshd postgresql conda:garage curl git openssl
#
# With GRID_BASELINE=PROGRAM, that release also recovers from a copy of the backup, and writes one for this release.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"
export AWS_EC2_METADATA_DISABLED=true
if [ "${BED_VARIANT-}" = garage ]; then
  # shellcheck source=tests/beds/support/garage.sh
  . "$BEDS/support/garage.sh"
  MINIO_PORT=$garage_port store=
  export AWS_ENDPOINT_URL=http://127.0.0.1:$garage_port
else
  # The database takes the usual port.
  MINIO_PORT=$((PORT_BASE + 5)) store=s3://grid/store
  minio_start_directly
fi
BED_VARIANT=postgresql
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
url=s3://grid/backups
app=$B/machines/web/current/services/app

keys() { s3 "grid?list-type=2&prefix=$1" | { grep -o '<Key>[^<]*' || :; } | cut -c6-; }
clone() { # NAME: becomes the working directory and the declaration
  MESH=$B/$1
  git clone -q "$B/origin" "$MESH"
  cd "$MESH"
}
lose_everything() {
  local key
  server_stop "$B/db1"
  cd "$B"
  rm -rf "$B/db1" "$B/machines" "$MESH"
  for key in $(keys store); do s3 "grid/$key" -X DELETE; done
  start_server db1
  clone recovery
}
assert_recovered() {
  has_total shop 42
  expect "$digests" sha256sum "$app/media/video" "$app/key"
  grid 0 status --probe --exit-code
}

[ -z "$store" ] || sed -i "/^\[mesh\]/a store = \"$store\"" "$MESH/mesh.toml"
cat >>"$MESH/mesh.toml" <<'END'
[secrets.key]
generate = 32
[services.app]
node = "web"
persist = ["media/"]
files = [{ path = "key", template = "key.j2" }]
apply = ["true"]
END
echo '{{ secrets.key }}' >"$MESH/key.j2"
git init -q "$MESH"
git -C "$MESH" add .
git -C "$MESH" -c user.name=maria -c user.email=maria@example.com commit -qm 'Declare the mesh'
git clone -q --bare "$MESH" "$B/origin"
start_server db1
grid 0 push --all
create_schema
order shop 20
# More than one part.
head -c 11M /dev/urandom >"$app/media/video"
digests=$(sha256sum "$app/media/video" "$app/key")

# A clone has no local store.
[ -n "$store" ] || export GRID_STORE=$MESH/.grid
clone nightly
grid 0 backup --all $url
grid 0 backup --all $url --verify --keep 1
says 'backed up and verified shop on db1'
says "removed $url/bed-"
says "saved to $url/bed-"
expect 'app.age db.age index.json store.grid' xargs < <(keys backups | cut -d/ -f3)
expect '' git status --porcelain --ignored
grid 0 status
matches 'last backup: .* ago'
seen "a plain clone saved the database, the files and the store, and kept nothing itself"

unset GRID_STORE
rm -rf "$B/mesh"
lose_everything
grid 0 restore --all $url --yes
says "imported $url/bed-"
assert_recovered
seen "the bucket, the checkout and the identity brought back the rows, the files and the generated secret"

if [ "${GRID_BASELINE:-}" ]; then
  for key in $(keys backups); do s3 "grid/$key" --create-dirs -o "$B/$key"; done
  lose_everything
  # An older release pushes only with --older, which a recovery lacks.
  GRID=$GRID_BASELINE grid 0 store import "$B"/backups/*/store.grid
  GRID=$GRID_BASELINE grid 4 push --all --older
  GRID=$GRID_BASELINE grid 0 restore --all "$B/backups" --yes
  GRID=$GRID_BASELINE assert_recovered
  GRID=$GRID_BASELINE grid 0 backup --all "$B/released"
  for file in "$B"/released/*/*; do s3 "grid/${file#"$B/"}" -T "$file" >/dev/null; done
  for source in "$B/released" s3://grid/released; do
    lose_everything
    grid 0 restore --all "$source" --yes
    assert_recovered
  done
  seen "each release restored the backup of the other"
fi
