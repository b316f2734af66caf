# shellcheck shell=sh disable=SC2034,SC2154
# Node's official archives, in the layout of its distribution server.

node_release() { as_user "$1" -p process.versions.node; }
# Distributions package npm separately.
node_link_system() {
	program=$(command -v node) && [ -x "${program%/*}/npm" ] && fits "$program" || return 1
	for name in node npm npx; do link_program "${program%/*}/$name" $name; done
}
# Sets $release. A line of the index starts with the release, its date and its platforms.
node_find_release() {
	fetch "$node_server/index.tab" index --compressed
	grep -q '^v[0-9]' "$work/index" || fail "$url is not a list of Node's releases"
	release=$(cut -f 1,3 "$work/index" | tr '\t' , |
		sed -nE "s/^v([0-9]+\.[0-9]+\.[0-9]+),(.*,)?$node_platform(,.*)?$/\1/p" | newest)
	[ "$release" ] || fail_unknown_version "$node_platform"
}
# Unpacks $release into $work/$archive_directory.
node_download() {
	archive_directory=node-v$release-$node_platform
	archive=$archive_directory.tar.gz
	fetch "$node_server/v$release/SHASUMS256.txt" checksums
	checksum=$(sed -nE "s/^([0-9a-f]{64}) [ *]$archive$/\1/p" "$work/checksums")
	fetch "$node_server/v$release/$archive" archive
	unpack_archive
}
node_finish() { :; }
