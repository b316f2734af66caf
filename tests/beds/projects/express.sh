#!/usr/bin/env bash
# bed: `grid init` deploys a new Express project, whose data outlives a deploy and the loss of its machine
# needs: root ip nsenter cgroup2 curl openssl npm bare-projects
# tier: all
# all: dockerfile
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/projects.sh
. "$BEDS/support/projects.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

BM_DIR=$TOOLS/bare-projects
PAGE=/ STYLESHEET=$MESH/public/stylesheets/style.css
has_dockerfile() { [ "${BED_VARIANT:-}" = dockerfile ]; }
prepare_box() {
  if has_dockerfile; then
    allow_containers box
  else
    # A cache with every package stands in for the registry.
    tar -cC "$HOME" --mode a+rwX .npm/_cacache | at box tar -xC /srv
    at box chmod 777 /srv/.npm
    printf 'offline=true\ncache=/srv/.npm\n' | at box tee /etc/npmrc >/dev/null
  fi
}
has_data() { site /notes/Milk | cmp - "$B/upload.txt"; }

# The engine runs on the machine `ca`, with a base image made of Debian's Node.
start_engine() {
  allow_containers ca
  install_on ca podman nodejs
  at ca bash -e >"$OUT" 2>&1 <<END || fail "the base image was not made"
$(declare -f program_layer)
program_layer /base /bin/sh /usr/bin/node
cp -rL --parents /usr/share/nodejs /base
tar -cC /base . | podman import --change 'ENV PATH=/usr/bin:/bin' - localhost/node
mkdir /shared
END
  export TMPDIR=$B/disks/ca/upper/shared GRID_ENGINE=$B/engine
  install /dev/stdin "$GRID_ENGINE" <<END
#!/bin/bash
exec "$BEDS/support/bare-machines.sh" at ca podman "\${@/#"$TMPDIR"//shared}"
END
}

cd "$MESH"
npx --yes --silent express-generator@4 --view ejs --git . >/dev/null
npm install --silent --no-audit pg@8 multer@2
sed -i "/^app.use('\/users'/a app.use('/notes', require('./routes/notes'));" app.js
cat >routes/notes.js <<'END'
const multer = require('multer');
const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL });
const router = module.exports = require('express').Router();

router.post('/', multer({ dest: 'uploads/' }).single('file'), async (request, response) => {
  await pool.query('CREATE TABLE IF NOT EXISTS notes (title text, file text)');
  await pool.query('INSERT INTO notes VALUES ($1, $2)', [request.body.title, request.file.filename]);
  response.end();
});
router.get('/:title', async (request, response) => {
  const { rows } = await pool.query('SELECT file FROM notes WHERE title = $1', [request.params.title]);
  response.sendFile(rows[0].file, { root: 'uploads' });
});
END

machines ca
if has_dockerfile; then
  start_engine
  printf '%s\n' 'FROM localhost/node' 'WORKDIR /app' 'COPY . .' 'USER 1000' 'EXPOSE 3000' 'CMD ["node", "bin/www"]' \
    >Dockerfile
fi
initialise
says "found  a Node project"
! has_dockerfile || says "found  a Dockerfile"
first_push
says "has no table, although app runs"
has_no_debug_page node_modules
site /notes --form title=Milk --form "file=@$B/upload.txt"
deploy_and_recover
