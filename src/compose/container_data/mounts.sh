# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154,SC3013,SC3043
# Finds the mounts of the running version's `image.options` that the volumes of the next version replace.
# Only the launcher knows them if no container is running.

launcher=$running/services/$service/.container

print_options() ( # RELEASE
	declared_options=""
	eval "$(sed -n "/^declared_options='/,/^declared_user='/p" "$1/services/$service/.container")"
	say "$declared_options"
)
# Prints "TARGET KIND SOURCE SUBPATH OPTION", with tabs, for each mount of release $1. A missing source is "-".
list_mounts() {
	print_options "$1" | awk -v OFS="$tab" '
		function split_csv(text, fields,    count, at, character, is_quoted) {
			fields[count = 1] = ""
			for (at = 1; at <= length(text); at++) {
				character = substr(text, at, 1)
				if (character == "," && !is_quoted) fields[++count] = ""
				else if (character != "\"") fields[count] = fields[count] character
				else if (is_quoted && substr(text, at + 1, 1) == "\"") fields[count] = fields[count] substr(text, ++at, 1)
				else is_quoted = !is_quoted
			}
			return count
		}
		!/^--(volume|mount|tmpfs)=/ { next }
		{ value = substr($0, index($0, "=") + 1); kind = "writable"; source = ""; subpath = "." }
		/^--tmpfs/ { split(value, parts, ":"); target = parts[1]; kind = "temporary" }
		/^--volume/ {
			split(value, parts, ":"); source = parts[1]; target = parts[2]
			if (parts[3] ~ /(^|,)ro(,|$)/) kind = "read-only"
		}
		/^--mount/ {
			count = split_csv(value, parts)
			for (i = 1; i <= count; i++) {
				field = tolower(parts[i]); value = substr(parts[i], index(field, "=") + 1)
				if (field ~ /^(source|src)=/) source = value
				if (field ~ /^(target|destination|dest|dst)=/) target = value
				if (field ~ /^(volume-)?subpath=./) subpath = value
				if (field ~ /^((readonly|ro)(=(true|t|1))?|rw=false)$/) kind = "read-only"
				if (field ~ /^type=/ && field !~ /=(bind|volume)$/) kind = "temporary"
			}
		}
		{ print target, kind, (source == "" ? "-" : source), subpath, $0 }'
}
select_mount() {
	IFS=$tab read -r mount_target mount_kind mount_source mount_subpath mount_option <<-END
		$1
	END
}
resolve_target() { say "$(resolve_in "$container_root" "${1%%"$tab"*}")$tab${1#*"$tab"}"; }
list_resolved_mounts() { for_each resolve_target "$(list_mounts "$1")" | LC_ALL=C sort; }
# Whether a mount of the next version has the value $2 in field $1.
is_mounted_next() { [ "$2" != - ] && has_line "$(say "$next_mounts" | cut -f"$1")" "$2"; }

# Prints "VOLUME PATH MOUNT" for each mount that has the files of volume $1 at PATH. The outer one comes first.
# Its subpath leads to those files, and its option is "-" if the mount reaches beyond the volume.
list_replaced_by() {
	local real entry outer="" inner=""
	real=$(resolve_in "$container_root" "/$1") || exit
	while IFS= read -r entry; do
		select_mount "$entry"
		case $real/ in "$mount_target"/*) outer=$entry ;; esac
		case $mount_target in "$real"/*) ;; *) continue ;; esac
		is_mounted_next 1 "$mount_target" || { was_persistent "$1" && is_mounted_next 3 "$mount_source"; } ||
			inner=$inner$1$tab$1${mount_target#"$real"}$tab$entry$nl
	done <<-END
		$running_mounts
	END
	if [ "$outer" ] && ! was_persistent "$1"; then
		select_mount "$outer"
		[ "$real" = "$mount_target" ] || mount_option=- mount_subpath=$mount_subpath${real#"$mount_target"}
		say "$1$tab$1$tab$mount_target$tab$mount_kind$tab$mount_source$tab$mount_subpath$tab$mount_option"
	fi
	printf %s "$inner"
}
select_replaced() {
	volume=${1%%"$tab"*} volume_path=$(say "$1" | cut -f2)
	select_mount "${1#*"$tab"*"$tab"}"
}
is_copied() { is_redirected && has_line "$(cut -f2 "$redirections" 2>/dev/null)" "$volume_path"; }
select_image() { # ID
	image=localhost/grid/${key%.*}/$service:$1 scratch=$root/data/.copy.$service
	read -r user <"$records/$1"
}
select_image_of() { set -- "$1/commands/$service"/image.* && select_image "${1##*.}"; } # RELEASE
# Compares with image $1. After any error, the volume counts as having other files.
has_only_files_of() (
	[ -d "$current/$volume_path" ] && cd "$current/$volume_path" || { [ ! -e "$current/$volume_path" ]; exit; }
	[ "$(find . ! -type d | head -n 1)" ] || exit 0
	select_image "$1" && copy_from_image "/$volume_path" >/dev/null 2>&1 || exit
	differences=$(find . ! -type d ! -exec diff -q --no-dereference {} "$scratch/copy/{}" \; -print -quit 2>&1)
	rm -rf "$scratch"
	[ -z "$differences" ]
)
# A version that failed or was rolled back may have filled the volume from another image.
has_only_image_files() {
	local record
	for record in "$records"/*; do ! has_only_files_of "${record##*/}" || return 0; done
	return 1
}
# Whether the volume has files of its own under the selected mount. Those of an unfinished copy are not its own.
hides_data() {
	! is_copied && ! has_line "$(cat "$unfinished_copies" 2>/dev/null)" "$volume_path" &&
		was_persistent "$volume_path" && ! has_only_image_files
}
# Prints the reason to copy nothing from the selected mount.
print_exemption() {
	if [ "$mount_kind" != writable ]; then
		say "the mount was $mount_kind"
	elif [ "$mount_source" = - ]; then
		# The files of an anonymous volume end with its container, so only the volume's own files outrank them.
		! hides_data || say "the volume has its own files there"
	elif [ "$GRID_INTENT" = accept ]; then
		say "the push has --accept-data"
	elif [ "$GRID_INTENT" = roll-back ] && was_persistent "$volume"; then
		say "the earlier version never had that mount"
	elif ! is_named_volume && [ -e "$mount_source" ] && [ ! -d "$mount_source" ]; then
		say "the source is not a directory"
	elif hides_data; then
		printf '%s;\t%s\n' "the volume has its own files there" "copy any that $service needs to $current/$volume_path/"
	fi
}
is_named_volume() { case $mount_source in /* | -) return 1 ;; esac }
name_source() {
	case $mount_source in
	/*) say "$mount_source" ;;
	-) say "the mount of \`image.options\`" ;;
	*) say "the engine's volume $mount_source" ;;
	esac
}
# An entry of data/ may be a link to the source.
is_same_directory() { ! is_named_volume && [ "$mount_source/$mount_subpath" -ef "$current/$volume_path" ]; }
classify_replaced() {
	select_replaced "$1"
	if is_copied || is_same_directory; then
		return 0
	elif [ -z "$(print_exemption)" ]; then
		copied_mounts=$copied_mounts$1$nl
	elif is_named_volume; then
		skips_named_volume=1
	fi
}
remember_root() { container_root=$files; }
# $1 is the release whose containers are running.
read_mounts() {
	container_root=/dev/null
	read -r engine <"$root/engine" || exit
	key=$(running=$1 print_key)
	for_each_container remember_root
	next_mounts=$(list_resolved_mounts "$next")
}
# Sets $replaced_mounts to the lines of `list_replaced_by`, and $copied_mounts to those that still need their copy.
find_replaced_mounts() {
	read_mounts "$running"
	running_mounts=$(list_resolved_mounts "$running") copied_mounts="" skips_named_volume=""
	replaced_mounts=$(for_each list_replaced_by "$volumes") || exit
	for_each classify_replaced "$replaced_mounts"
}

# Prints a file of the selected mount that the volume lacks. After an error, the source counts as having one.
print_mount_only_file() (
	directory=$mount_source
	! is_named_volume || directory=$(locate_named_volume "$mount_source" 2>/dev/null) || { say "its files"; exit; }
	[ -d "$directory/$mount_subpath" ] || exit 0
	cd "$directory/$mount_subpath" 2>/dev/null || { say "its files"; exit; }
	find . ! -type d ! -exec diff -q --no-dereference {} "$current/$volume_path/{}" \; -print -quit 2>/dev/null |
		sed -n '$s,^\./,,p'
)
# Neither side may replace the other, so only the operator can merge them.
refuse_hidden_files() {
	local file
	select_replaced "$1"
	[ "$GRID_INTENT" = deploy ] && [ "$mount_kind" = writable ] && [ "$mount_source" != - ] || return 0
	! is_same_directory && hides_data && file=$(print_mount_only_file) && [ "$file" ] || return 0
	set -- "/$volume_path/ would lose $file of $(name_source), because the volume has its own files there"
	fail "$1;${tab}keep the mount, copy its files to $current/$volume_path/, or push with \`--accept-data $service\`"
}

warn_of_replaced() {
	local outcome="its files are copied to the volume" exemption
	select_replaced "$1"
	! is_same_directory || return 0
	exemption=$(print_exemption)
	[ -z "$exemption" ] || outcome="no file is copied, because $exemption"
	say "grid-note: warning(data): $(name_source) is no longer used for /$volume_path/, which is persistent: $outcome"
}
# The new entry of `persist` may be misspelt.
warn_if_unreplaced() {
	select_mount "$1"
	[ "$mount_kind" = writable ] && ! has_line "$(say "$replaced_mounts" | cut -f3)" "$mount_target" &&
		! is_mounted_next 1 "$mount_target" && ! is_mounted_next 3 "$mount_source" || return 0
	say "grid-note: warning(data): $(name_source) is no longer used, and not copied: \`persist\` lacks $mount_target/"
}
# The controller cannot see that a link in the image leads a mount to a volume's path.
warn_if_hidden() {
	set -- "$1" "$files$(resolve_in "$files" "/$1")"
	[ "$2" -ef "$current/$1" ] || [ ! -d "$2" ] ||
		say "grid-note: warning(data): a mount of \`image.options\` hides the persistent /$1/ in $container"
}
warn_of_hidden_volumes() {
	[ -z "$(list_mounts "$running")" ] || for_each warn_if_hidden "$(print_volumes "$running")"
}
