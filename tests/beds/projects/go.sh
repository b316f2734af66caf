#!/usr/bin/env bash
# bed: `grid init` deploys a Go server with cgo and PostgreSQL, reuses its build cache, and fetches the toolchain of go.mod
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# tier: all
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

PAGE=/ STYLESHEET=$MESH/web/style.css
prepare_box() { :; }
has_data() { site /notes/Milk | cmp - "$B/upload.txt"; }
cached() { at box find /var/lib/grid/shop/cache/app/build -name '*-a' | wc -l; }

cd "$MESH"
mkdir -p cmd/{shop,report} web vendor/github.com/lib
dpkg-deb --extract "$BM_DIR"/repo/debs/golang-github-lib-pq-dev_*.deb "$B/driver"
cp -r "$B/driver/usr/share/gocode/src/github.com/lib/pq" vendor/github.com/lib/
printf '%s\n' '# github.com/lib/pq v1.10.9' '## explicit; go 1.13' github.com/lib/pq{,/oid,/scram} >vendor/modules.txt
printf '%s\n' 'module example.com/shop' 'go 1.19' 'require github.com/lib/pq v1.10.9' >go.mod
printf '%s\n' 'package main' 'func main() {}' >cmd/report/main.go
cat >cmd/shop/main.go <<'END'
package main

import (
	"log"

	"example.com/shop/web"
)

func main() { log.Fatal(web.Serve()) }
END
cat >web/web.go <<'END'
package web

// static int answer(void) { return 42; }
import "C"

import (
	"database/sql"
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"

	_ "github.com/lib/pq"
)

//go:embed style.css
var style string
var toolchain = "system"

func Serve() error {
	db, err := sql.Open("postgres", os.Getenv("DATABASE_URL"))
	if err == nil {
		_, err = db.Exec("CREATE TABLE IF NOT EXISTS notes (title text, file text)")
	}
	if err == nil {
		err = os.MkdirAll("uploads", 0o755)
	}
	if err != nil {
		return err
	}
	text := func(route, body string) {
		http.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
	}
	text("/", `<link rel="stylesheet" href="/style.css">`)
	text("/style.css", style)
	text("/build", fmt.Sprint(toolchain, " ", C.answer()))
	http.HandleFunc("/notes/", func(w http.ResponseWriter, r *http.Request) {
		if err := note(db, w, r); err != nil {
			http.Error(w, err.Error(), 500)
		}
	})
	return http.ListenAndServe(os.Getenv("HTTP_ADDR"), nil)
}

func note(db *sql.DB, w http.ResponseWriter, r *http.Request) error {
	title, name := path.Base(r.URL.Path), ""
	if r.Method == "GET" {
		if err := db.QueryRow("SELECT file FROM notes WHERE title = $1", title).Scan(&name); err != nil {
			return err
		}
		http.ServeFile(w, r, name)
		return nil
	}
	file, err := os.CreateTemp("uploads", "")
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err = io.Copy(file, r.Body); err == nil {
		_, err = db.Exec("INSERT INTO notes VALUES ($1, $2)", title, file.Name())
	}
	return err
}
END

# A module proxy with a stand-in for Go 1.99, which runs the system's Go and marks the program.
offer_toolchain() {
  local version module
  version=v0.0.1-go1.99.0.linux-$(dpkg --print-architecture) module=golang.org/toolchain
  mkdir -p "$B/proxy/$module/@v"
  cat >"$B/go" <<'END'
#!/bin/sh
grep -v ^toolchain go.mod >"$GRID_CACHE/go.mod"
shift
exec env -u GOROOT -u GOTOOLCHAIN_INTERNAL_SWITCH_VERSION GOTOOLCHAIN=local /usr/bin/go build \
  -modfile "$GRID_CACHE/go.mod" -ldflags '-X example.com/shop/web.toolchain=fetched' "$@"
END
  python3 - "$B/proxy/$module/@v/$version.zip" "$module@$version" "$B/go" <<'END'
import sys, zipfile
with zipfile.ZipFile(sys.argv[1], "w") as archive:
    for name in "bin/go", "bin/gofmt", "lib/tool", "pkg/tool/compile":
        archive.write(sys.argv[3], f"{sys.argv[2]}/{name}")
END
  echo "module $module" >"$B/proxy/$module/@v/$version.mod"
  echo "{\"Version\": \"$version\"}" >"$B/proxy/$module/@v/$version.info"
  tar -cC "$B" --mode a+rX proxy | at box tar -xC /srv
}

machines ca
initialise
says "found  a Go project with the main package ./cmd/shop"
first_push
expect "system 42" site /build
site /notes/Milk --data-binary "@$B/upload.txt"
first=$(cached)
deploy_again
added=$(($(cached) - first))
[ "$added" -gt 0 ] || fail "the second build did not use the cache directory"
[ "$added" -lt $((first / 4)) ] || fail "the second build added $added entries to the $first of the cache"
seen "the second build added only $added entries to the $first of the cache"

echo 'toolchain go1.99.0' >>go.mod
sed -i '/^run.web/i env.GOPROXY = "file:///srv/proxy"\nenv.GONOSUMDB = "golang.org/toolchain"' mesh.toml
grid 4 push --behind
says "1.99.0"
expect "system 42" site /build
offer_toolchain
grid 0 push --all
expect "fetched 42" site /build
has_data
seen "a missing toolchain failed the push and left the site up, and then a fetched one built the server"
