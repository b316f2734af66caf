# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# Words the `persist` and `caches` lines for the unsaved files of the selected directory.
#
# Needs: UNSAVED_FILES and all that it needs; $declared_persist and $declared_caches if they may differ from $new
# Provides: print_deployed_paths, print_fixed_paths, print_cache_directories, has_path_below, select_own_directory,
#   name_files, name_unsaved, print_remedies

max_advised_entries=20 max_line_bytes=340

# Prints the first $1 of the files that follow, and the number of the others.
name_files() {
	local limit="$1" separator=""
	shift
	while [ $# != 0 ] && [ $((limit -= 1)) -ge 0 ]; do printf %s "$separator$1" && separator=", " && shift; done
	[ $# = 0 ] || printf " and %s more files" $#
}
name_unsaved() { printf %.150s "$(name_files 2 $1)"; }

# Prints the paths of the selected directory that belong to the deployment, other than placeholders.
print_deployed_paths() {
	local path delivered paths
	delivered=$(cut -b69- "$1/sums")
	paths=$(
		for path in $delivered; do case $path in "services/$svc/"*) say "${path#services/"$svc"/}" ;; esac done
		cut -b2- "$record.files"
	)
	for path in $paths; do is_placeholder "$path" || say "$path"; done
}
# Prints the directories of the selected directory that must not outlive its version.
print_cache_directories() {
	local path caches
	read_caches "$releases/$new" "$releases/$old"
	# Symfony and Yii may create theirs later.
	say "var/cache/${nl}runtime/cache/"
	for path in $(cd "$directory" && timeout 20 find . -type d); do
		path=${path#./}/
		is_upload "$path" || ! { is_derived "$path" || is_cache "$path"; } || say "$path"
	done
}
# Prints the paths that `persist` must not contain: code, caches, templates, and the paths that other keys name.
print_fixed_paths() {
	local path caches
	for path in $deployed; do
		case ${path##*.} in
		png | jpg | jpeg | gif | svg | webp | ico | pdf | txt | html | json | csv | db | sqlite*) ;;
		*) say "$path" ;;
		esac
	done
	for path in ${request_templates-}; do say "${path#services/"$svc"/}"; done
	read_caches "$1"
	for path in $caches; do case $path in /*) path=${path#/} && say "${path%/}/" ;; esac done
	print_cache_directories
	cut -sf3 "$1/commands/$svc/persist"
	cut -sf2 "$1/commands/$svc/dependencies.key"
}
has_path_below() { case $nl$1 in *"$nl$2"*) ;; *) return 1 ;; esac }
# Sets $entry to the top directory of the path $1 that has nothing $deployed or $fixed. Fails at its own directory.
select_own_directory() {
	local rest="$1"
	entry=""
	while [ "${rest#*/}" != "$rest" ]; do
		entry=$entry${rest%%/*}/ rest=${rest#*/}
		has_path_below "$deployed" "$entry" || has_path_below "$fixed" "$entry" || return 0
	done
	return 1
}
select_entry() {
	# A carried directory was chosen beside the caches of its time, which its parent may get again.
	case $1 in */) [ ! -L "$directory/${1%/}" ] || { entry=$1 && return; } ;; esac
	select_own_directory "$1" || { [ "$entry" ] && ! has_path_below "$fixed" "$entry"; } || entry=$1
}
# Prints up to $2 entries of `persist` that would keep the paths $3 with release directory $1. None lies in another.
print_entries() {
	local deployed fixed path entry other found="" count=0
	deployed=$(print_deployed_paths "$1")
	fixed=$(print_fixed_paths "$1")
	for path in $3; do
		for entry in $found; do case $path in "${entry%/}"/*) continue 2 ;; esac done
		select_entry "$path"
		case $entry in *[*?\\[:cntrl:]]* | bindings/* | grants.*) continue ;; esac
		found=$(for other in $found; do case $other in "${entry%/}"/*) ;; *) say "$other" ;; esac done)$nl$entry
		[ $((count += 1)) -lt "$2" ] || break
	done
	for entry in $found; do say "$entry"; done
}

print_declared_path() { if [ "$kind" = directory ]; then say "$path/"; else say "$path"; fi; }
# Prints the edit that adds the entries $3 to the key $1, which has $2.
print_edit() {
	local all
	all=$(print_toml_items "$2$nl$3")
	if [ ${#all} -le $max_line_bytes ]; then
		say "set: $1 = [$all]"
	else
		say "add to \`$1\`: $(print_toml_items "$(say "$3" | head -n 3)")"
	fi
}
# Prints both edits for the paths $1. The function $2 prints any other edit that the new entries need.
print_remedies() {
	local advised entry persistent patterns others=""
	advised=$(print_entries "$releases/$new" $max_advised_entries "$1")
	[ "$advised" ] || { say "no entry of \`persist\` can name them" && return; }
	[ -z "${2-}" ] || others=$("$2" "$advised")
	persistent=$(for entry in ${declared_persist-$(each_persistent "$releases/$new" print_declared_path)}; do
		has_line "$advised" "$entry" || say "$entry"
	done)
	patterns=${declared_caches-$(cat "$releases/$new/commands/$svc/caches")}
	printf %s "to keep them, ${others:+${others}and }$(print_edit persist "$persistent" "$advised"); "
	say "if $svc can recreate them, $(print_edit caches "$patterns" "$(for entry in $advised; do say "/$entry"; done)")"
}
