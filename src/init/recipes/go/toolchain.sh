#!/bin/sh
# Runs `go` with caches that outlive versions, and with the toolchain that go.mod needs.
set -eu
export LC_ALL=C GOCACHE="${GRID_CACHE:?}/build" GOMODCACHE="$GRID_CACHE/modules" GOFLAGS="-modcacherw ${GOFLAGS-}"

# For dpkg, the tilde puts 1.24rc1 before 1.24.0.
sortable() { echo "$1" | sed 's/[a-z]\{1,\}/~/'; }
is_older() { dpkg --compare-versions "$(sortable "$1")" lt "$(sortable "$2")"; }

# Outside the project, Go does not read a go.mod that is too new for it.
installed=$(cd / && go env GOVERSION | sed 's/^go\([0-9a-z.]*\).*/\1/')
needed=$(sed -n 's/^go[[:space:]]\{1,\}\([0-9][0-9a-z.]*\).*/\1/p' go.mod)
preferred=$(sed -n 's/^toolchain[[:space:]]\{1,\}go\([0-9][0-9a-z.]*\).*/\1/p' go.mod)
! is_older "$needed" "$preferred" || needed=$preferred
is_older "$installed" "$needed" || exec go "$@"

# Toolchains are modules from 1.21.0 on, and their versions have three parts.
! is_older "$needed" 1.21 || needed=1.21
case $needed in *.*.* | *[a-z]*) ;; *) needed=$needed.0 ;; esac
is_older "$installed" 1.21 || GOTOOLCHAIN=go$needed exec go "$@"

# An older Go, like that of Debian 12, cannot switch by itself. It still verifies the download.
toolchain=$GRID_CACHE/go$needed
if [ ! -d "$toolchain" ]; then
	module=golang.org/toolchain@v0.0.1-go$needed.linux-$(cd / && go env GOHOSTARCH)
	if ! (cd / && go mod download "$module"); then
		echo "failed to download Go $needed, which go.mod needs: this system has Go $installed" >&2
		exit 1
	fi
	rm -rf "$toolchain.part"
	cp -R "$GOMODCACHE/$module" "$toolchain.part"
	# A module has no executable files, and no go.mod below its root.
	chmod -R u+wx "$toolchain.part"
	find "$toolchain.part" -name _go.mod -exec sh -c 'cp "$1" "${1%_go.mod}go.mod"' sh {} \;
	sync -f "$toolchain.part"
	mv "$toolchain.part" "$toolchain"
fi
exec "$toolchain/bin/go" "$@"
