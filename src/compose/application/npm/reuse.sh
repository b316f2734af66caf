# shellcheck shell=sh disable=SC2154
# Has the result of `npm ci FLAG...`, but unpacks the libraries of an earlier build if reuse.js finds the same inputs.
# The arguments are the command's position in `build`, and the flags.
#
# The archive is made before any hook or build has run, and the libraries' hooks run each time. So it holds nothing that
# depends on the project's other files.
saved=$GRID_CACHE/.grid-npm/$1
shift

inspect() { NODE_OPTIONS="" node -e "$inspector" -- "$@" 2>/dev/null; }
# The checksum finds an archive that a power loss has damaged.
print_record() { printf '%s %s %s\n' "$key" "$hooks" "$(cksum <"$saved/libraries.tar")"; }
unpack() {
	read -r saved_key hooks checksum <"$saved/record" && [ "$saved_key" = "$key" ] &&
		[ "$key $hooks $checksum" = "$(print_record)" ] &&
		rm -rf node_modules && tar -xpf "$saved/libraries.tar"
} 2>/dev/null
# The libraries may be private.
empty_saved() { rm -rf "$saved" && (umask 077 && mkdir -p "$saved"); }
pack() {
	{ empty_saved && tar -cf "$saved/libraries.tar" node_modules && print_record >"$saved/record"; } || rm -rf "$saved"
} 2>/dev/null

[ ! -L node_modules ] && key=$(inspect key "$(command -v npm)" "$(umask)" "$@") && [ ! -f "$saved/unfit.$key" ] ||
	exec npm ci "$@"
if unpack; then
	echo "reusing the libraries of an earlier build"
else
	npm ci --ignore-scripts "$@" || exit
	hooks=$(inspect hooks "$(command -v npm)" "$@") && pack
fi
# The receiver must sync the libraries before it switches, so the disk writes them during the rest of the build.
sync -f . >/dev/null 2>&1 &
[ "$hooks" != none ] || exit 0
npm rebuild "$@" && exit
# Only `npm ci` leaves out an optional library whose hook fails.
echo "a library's hook has failed; installing again"
npm ci "$@" || exit
{ empty_saved && true >"$saved/unfit.$key"; } 2>/dev/null || :
