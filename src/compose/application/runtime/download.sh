# shellcheck shell=sh disable=SC2034,SC2154
# Downloads an interpreter. Its directory gets its name only when it is verified, has run, and is on disk.

max_download_kib=524288
# The space that stays free for the running services.
reserve_kib=65536

# Installs the newest release of $version, and sets $selected.
download_runtime() {
	detect_platform
	installed curl || install_packages curl ca-certificates
	work=$runtimes/.new-$$
	rm -rf "$runtimes"/.new-*
	trap 'rm -rf "$work"' EXIT
	trap 'exit 1' HUP INT TERM
	mkdir "$work" || exit
	"${interpreter}_find_release"
	selected=$interpreter-$release
	! fits "$runtimes/$selected/bin/$interpreter" || return 0
	echo "downloading $interpreter $release"
	"${interpreter}_download"
	program=$work/$archive_directory/bin/$interpreter
	fits "$program" || { install_missing_library && fits "$program"; } || fail_to_run
	"${interpreter}_finish" "$work/$archive_directory" || fail "failed to prepare $interpreter $release in $runtimes"
	sync -f "$work" || fail "failed to write $interpreter $release to the disk of $runtimes"
	[ ! -e "$runtimes/$selected" ] || mv -T "$runtimes/$selected" "$work/damaged" || exit
	mv -T "$work/$archive_directory" "$runtimes/$selected" || exit
}

# Node links to libatomic from version 25, and earlier on ARMv7. A minimal system lacks it.
install_missing_library() {
	case $answer in *"libatomic.so.1: cannot open shared object"*) ;; *) return 1 ;; esac
	if installed apt-get; then (install_packages libatomic1); else (install_packages libatomic); fi
}

detect_platform() {
	case $(ldd --version 2>&1) in *musl*) fail_unsupported "this machine has musl, and the builds need glibc" ;; esac
	architecture=$(uname -m)
	# A 64-bit kernel may run a 32-bit system.
	case $architecture/$(getconf LONG_BIT) in
	x86_64/64) node_platform=linux-x64 python_platform=x86_64-unknown-linux-gnu ;;
	aarch64/64) node_platform=linux-arm64 python_platform=aarch64-unknown-linux-gnu ;;
	aarch64/32 | armv[78]l/32) node_platform=linux-armv7l python_platform=armv7-unknown-linux-gnueabihf ;;
	ppc64le/64 | s390x/64) node_platform=linux-$architecture python_platform=$architecture-unknown-linux-gnu ;;
	*) fail_unsupported "grid knows no build for a $(getconf LONG_BIT)-bit system on $architecture" ;;
	esac
}
fail_unsupported() {
	fail "cannot install $interpreter $version: $1" "install that version with \`packages\`, or use \`image\`"
}
# $1 is the platform.
fail_unknown_version() { fail "unknown version: $url lists no $interpreter $version for $1"; }
fail_to_run() {
	set -- "$interpreter $release cannot run on this machine: $answer"
	case $answer in *"cannot open shared object"*) fail "$1" "add the package of that library to \`packages\`" ;; esac
	fail "$1"
}

measure_space() {
	free_kib=$(($(stat -f -c '%a * %S / 1024' "$work")))
	usable_kib=$((free_kib - reserve_kib))
}
fail_without_space() {
	fail "not enough disk space for $interpreter $version in $runtimes:" \
		"$((free_kib / 1024)) MiB are free, and $((reserve_kib / 1024)) MiB must remain after the installation"
}

# fetch URL FILE [CURL_OPTION...]. Sets $url.
fetch() {
	url=$1 file=$work/$2
	shift 2
	measure_space
	limit_kib=$((usable_kib < max_download_kib ? usable_kib : max_download_kib))
	[ $limit_kib -gt 0 ] || fail_without_space
	case $url in https:*) set -- "$@" --proto-redir "=https" ;; esac
	error=$(
		# Before version 8.4, curl applies its limit only to an announced length.
		trap "" XFSZ
		ulimit -f $((limit_kib * 2))
		curl --fail --silent --show-error --location --globoff --connect-timeout 20 --speed-time 60 --retry 2 \
			--max-filesize $((limit_kib * 1024)) --output "$file" "$@" "$url" 2>&1
	) && return
	case $? in
	5 | 6 | 7) fail "cannot reach the server of $url: $error" "\`runtime_mirror\` sets the server for this machine" ;;
	18 | 56) fail "the download of $url was cut off: $error" ;;
	23 | 63) [ $limit_kib = $max_download_kib ] || fail_without_space ;;
	esac
	fail "failed to download $url: $error"
}

# The download has the name $archive and the published $checksum.
unpack_archive() {
	actual=$(sha256sum <"$work/archive") || exit
	[ "${actual%% *}" = "$checksum" ] ||
		fail "wrong checksum of $archive: the download has ${actual%% *}, and the published list has ${checksum:-none}"
	measure_space
	[ $(($(gzip -dc "$work/archive" | wc -c) / 1024)) -lt $usable_kib ] || fail_without_space
	# The owners in the archive could be users of this machine.
	{ tar -xzof "$work/archive" -C "$work" && chmod -R a+rX,go-w "$work" && rm "$work/archive"; } ||
		fail "failed to unpack $archive in $runtimes"
}
