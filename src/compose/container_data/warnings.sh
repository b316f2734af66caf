# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2086,SC2154,SC3043
# Warns of the directories that a service writes in outside `persist` and `caches`, and of unwritable volumes.

# A new container has yet to write, so this file keeps the lines of `list_written_directories` for those before it.
known_directories=$records/.written
# Such lines, for the directories that can become a volume and for those that have code.
unsaved_data="" unsaved_beside_code=""

classify_written() {
	if has_code "${1%%"$tab"*}"; then
		unsaved_beside_code=$unsaved_beside_code$1$nl
	else
		unsaved_data=$unsaved_data$1$nl
	fi
}
is_in_volume() {
	local volume
	for volume in $mount_points; do case /$1 in "$volume"/*) return 0 ;; esac done
	return 1
}
recall_directory() {
	local file="${1#*"$tab"}"
	with_lines is_within_cache "$file" || with_lines is_in_volume "$file" || unsaved_data=$unsaved_data$1$nl
}
collect_directories() {
	for_each classify_written "$(list_written_directories | head -n 32)"
	# The volumes of the next version are not mounted yet.
	local mount_points="$mount_points"
	mount_points=$mount_points$nl$(for_each print_resolved "$volumes")
	for_each recall_directory "$(cat "$known_directories" 2>/dev/null)"
}
remember_directories() {
	[ -z "$unsaved_data" ] || printf %s "$unsaved_data" | sort -u -t "$tab" -k1,1 | head -n 32 >"$known_directories" || :
} 2>/dev/null

warn_of_directories() {
	local data_directories paths risk="warning(data): a crash or reboot deletes the files that $service writes in"
	if [ "$unsaved_data" ]; then
		data_directories=$(printf %s "$unsaved_data" | cut -f1 | sort -u)
		printf '%s;\t%s\n' "grid-note: $risk $(say "$data_directories" | print_first 3), and backups omit them" \
			"unless they belong in \`caches\`, set: $(print_persist_line)"
	fi
	[ "$unsaved_beside_code" ] || return 0
	paths=$(printf %s "$unsaved_beside_code" | cut -f2- | sed 's,^,/,' | sort -u | head -n 3)
	printf '%s %s\n' "grid-note: $risk $(printf %s "$unsaved_beside_code" | cut -f1 | sort -u | print_first 3), where" \
		"a volume would hide code;${tab}store them elsewhere, or add $(with_lines print_toml_items "$paths") to \`caches\`"
}

# "PATH<tab>OWNER" for each volume in which root cannot write, for lack of CAP_DAC_OVERRIDE.
unwritable_volumes=""

print_status() { sed -n "s/^$1:[[:space:]]*//p" "/proc/${2:-$pid}/status" 2>/dev/null; } # FIELD [PROCESS]
# A database starts as root, and then writes as the owner of its files.
has_process_of() {
	local process
	for process in /proc/[0-9]*; do
		# shellcheck disable=SC3013
		[ "$process/ns/mnt" -ef "/proc/$pid/ns/mnt" ] || continue
		[ "$(print_status Uid "${process##*/}" | cut -f2)" != "$1" ] || return 0
	done
	return 1
}
collect_if_unwritable() {
	local owner group
	group=$(print_status Gid | cut -f2)
	owner=$(cd "$current/$1" && setpriv --bounding-set -dac_override --inh-caps -dac_override --regid "$group" \
		--groups "$(say "$group $(print_status Groups)" | xargs | tr ' ' ,)" \
		find . -maxdepth 2 ! -type l ! -uid 0 -perm -200 ! -writable -printf %U -quit)
	[ -z "$owner" ] || has_process_of "$owner" || unwritable_volumes=$unwritable_volumes$1$tab$owner$nl
} 2>/dev/null
collect_unwritable_volumes() {
	case $(print_status Uid | cut -f2),$(print_status CapBnd) in
	0,*[014589cd]) for_each collect_if_unwritable "$(print_volumes "$running")" ;;
	esac
}
warn_of_unwritable_volumes() {
	local path owner
	printf %s "$unwritable_volumes" | sort -u | while IFS=$tab read -r path owner; do
		printf '%s %s;\t%s\n' "grid-note: warning(data): $service cannot write the files of user $owner in /$path/," \
			"because it runs as root without the capability DAC_OVERRIDE" \
			"add \"--user=$owner\" or \"--cap-add=DAC_OVERRIDE\" to \`image.options\`"
	done
}
