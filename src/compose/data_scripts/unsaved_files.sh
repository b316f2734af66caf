# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3043
# Reports the files that $service would lose with its machine.

# The controller shortens a longer message.
max_line_bytes=130

# Sets $paths, and fails if there are none. Runs in a subshell.
select_unsaved() {
	svc=$service
	exec 2>/dev/null
	select_running_directory && find_unsaved && paths=$(print_unsaved) && [ "$paths" ]
}
review_directory() (
	select_unsaved || exit 0
	omitted="the files that $svc has written, such as $(name_unsaved "$paths")"
	say "grid-problem: the backup omits $omitted; $(print_remedies "$paths")"
)
# The review of containers fails for a database that a restart would delete.
review_containers() {
	local messages status=0 risk="a restart would delete the SQLite data"
	messages=$(on_containers review-backup 2>&1) || status=$?
	say "$messages" | sed "/$risk/{ s/^.*$risk/grid-problem: the backup omits the SQLite data/; s/$tab/ /g; }" >&2
	case $messages in *"$risk"*) ;; *) return $status ;; esac
}
# Prints "files NAMES", and "remedies TEXT" unless $declared_persist has them all.
find_unsaved_files() (
	select_unsaved || exit 0
	persistent=$(for path in $declared_persist; do say "${path%/}"; done)
	others=$(for path in $paths; do is_within "$persistent" "${path%/}" || say "$path"; done)
	say "files $(name_unsaved "${others:-$paths}")"
	[ -z "$others" ] || say "remedies $(print_remedies "$others")"
)

case $action in
review-files) review_directory >&2 && review_containers ;;
find-unsaved) find_unsaved_files ;;
find-path) [ ! -e "$live/$subpath" ] || echo found ;;
esac
