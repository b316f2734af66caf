# shellcheck shell=sh
# Runs in a service's directory, as its user: ACTION DIRECTORY...
#
# The file $list names the version's own assets. It is written before those of another version are added, so that each
# version passes on only its own.
set -u
umask 022
action=$1 list=.grid-assets scratch=$PWD/.grid-assets.$$
shift
trap '[ ! -e "$scratch" ] || rm -rf "$scratch"' EXIT
trap 'exit 1' TERM
nl="
"

# tar cannot read a name with a newline or a backslash from a list.
write_list() {
	[ ! -f $list ] || return 0
	for directory; do
		[ ! -d "./$directory" ] || find -L "./$directory" -type f ! -path "*$nl*" ! -path '*\\*' ! -name '.sprockets-manifest-*'
	done | LC_ALL=C sort -u >"$scratch" && mv "$scratch" $list
}
# Writes the listed files to the archive $1. BusyBox's tar may be unable to read a list.
archive() (
	case $(tar --help 2>&1) in *" -T"* | *"	-T"*) exec tar -chf "$1" -T $list ;; esac
	IFS=$nl
	set -f
	# shellcheck disable=SC2046 # one name per line
	exec tar -chf "$1" $(cat $list)
)
# Sprockets reads the first manifest that it finds, whatever the random part of its name.
is_manifest() { case $1 in .sprockets-manifest-* | manifest-????????????????????????????????.json) ;; *) return 1 ;; esac }
# Moves the regular files of $scratch into the asset directories. No file is replaced, and none is seen half written.
merge() {
	chmod -R u-s,g-s "$scratch" || return
	(cd "$scratch" && find . -type f ! -path "*$nl*") | while IFS= read -r file; do
		for directory; do
			case $file in "./$directory"/*) ;; *) continue ;; esac
			! is_manifest "${file##*/}" || continue
			[ -e "$file" ] || [ -L "$file" ] || { mkdir -p "${file%/*}" && mv "$scratch/$file" "$file"; } || exit
		done
	done
}

identify() {
	write_list "$@" || return
	[ ! -s $list ] || { sum=$(sha256sum <$list) && echo "set ${sum%% *}"; }
}
inherit() {
	[ ! -d "$GRID_LIVE" ] || (cd "$GRID_LIVE" && write_list "$@") || return
	[ -s "$GRID_LIVE/$list" ] && [ "$(cat "$GRID_LIVE/$list")" != "$(cat $list)" ] || return 0
	mkdir "$scratch" && (cd "$GRID_LIVE" && archive -) | tar -xof - -C "$scratch" && merge "$@"
}

case $action in
identify) identify "$@" ;;
prepare)
	[ "$(cd -P "$GRID_LIVE" 2>/dev/null && pwd)" != "$(pwd -P)" ] || { echo same && exit; }
	identify "$@" || exit
	output=$(inherit "$@" 2>&1) || echo "note ${output##*"$nl"}"
	;;
pack) archive "$scratch" && base64 "$scratch" | sed 's/^/data /' ;;
add) write_list "$@" && mkdir "$scratch" && base64 -d | tar -xof - -C "$scratch" && merge "$@" ;;
esac
