# shellcheck shell=sh disable=SC2034,SC2154
# The archives of python-build-standalone, in the layout of Astral's release server.

python_release() { as_user "$1" -IBc 'import sys; print(*sys.version_info[:3], sep=".")'; }
# Debian's Python cannot create a virtual environment without a further package.
python_link_system() {
	series=$(echo "$version" | cut -d . -f 1,2)
	for candidate in "python$series" python3; do
		program=$(command -v "$candidate") && fits "$program" &&
			as_user "$program" -IBc 'import ensurepip, venv' 2>/dev/null && break
		program=""
	done
	[ "$program" ] || return 1
	for name in python python3 "python$series"; do link_program "$program" "$name"; done
}
# Sets $release, $build_date and $artifact. The index has a JSON object with the URL and the checksum of each archive.
python_find_release() {
	fetch "$python_server/github/versions/main/v1/python-build-standalone.ndjson" index --compressed
	grep -q '"artifacts"' "$work/index" || fail "$url is not a list of Python's releases"
	pattern=".*/cpython-([0-9]+\.[0-9]+\.[0-9]+)(%2B|\+)([0-9]+)-$python_platform-install_only"
	# Older releases have no stripped archive.
	artifact=$(tr '{' '\n' <"$work/index" | grep -F -- "-$python_platform-install_only" |
		sed -nE -e "s,${pattern}_stripped\.tar\.gz\",\1.\3.1 &,p" -e "s,$pattern\.tar\.gz\",\1.\3.0 &,p" | newest)
	[ "$artifact" ] || fail_unknown_version "$python_platform"
	release=$(echo "${artifact%% *}" | cut -d . -f 1-3)
	build_date=$(echo "${artifact%% *}" | cut -d . -f 4)
}
# Unpacks $release into $work/$archive_directory.
python_download() {
	archive_directory=python
	archive=${artifact##*/cpython-}
	archive=cpython-${archive%%\"*}
	checksum=$(printf '%s\n' "$artifact" | sed -nE 's/.*"sha256": *"([0-9a-f]{64})".*/\1/p')
	path=python-build-standalone/releases/download/$build_date/$archive
	(fetch "$python_server/github/$path" archive) ||
		{ [ "$python_fallback" ] && fetch "$python_fallback/$path" archive; } || exit
	unpack_archive
	# Older releases lack this name.
	[ -e "$work/python/bin/python" ] || ln -s python3 "$work/python/bin/python" || exit
}
python_finish() { "$1/bin/python" -IBc "$python_finisher" "$runtimes/$selected"; }
