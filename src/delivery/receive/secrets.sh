# Secrets outside the files that deliver them.
#
# A secret that a build copied is part of that build, so its change gives the service a new directory. The controller no
# longer knows the old value. Each release therefore records the positions of its secrets, in .secrets.NAME.

# The services that were searched in this send, and a line "SERVICE CAUSE" for each that must be built again.
searched_services="" rebuild_causes=""

# Calls function $2 for each of the positions $1 that belongs to $svc, with the offset, the length and the relative path.
each_position() {
	local line positions="$1" position_action="$2"
	for line in $positions; do
		IFS=$tab
		set -- $line
		IFS=$nl
		[ "$1" != "$svc" ] || "$position_action" "$2" "$3" "$4" || return 1
	done
}
print_position() { say "$svc$tab$1$tab$2$tab$3"; }
print_secret_file() { say "$3"; }
print_secret() { ! is_file "$directory/$3" || { print_range "$directory/$3" "$1" "$2" && echo; }; }
# The controller may not have read the secrets of a service that stays unchanged.
record_secret_positions() {
	[ -f "$staging/commands/$svc/build" ] || return 0
	if has "$changes" apply; then
		each_position "$request_secrets" print_position >"$staging/.secrets.$svc"
	elif [ -f "$releases/$old/.secrets.$svc" ]; then
		ln -f "$releases/$old/.secrets.$svc" "$staging/"
	fi
}

# Sets $matches to the files of the selected directory that contain a line of $scratch/secrets. Fails if the search is
# incomplete. grep exits with 2 for a file that the running application has just deleted.
search_directory() {
	matches=""
	[ -s "$scratch/secrets" ] || return 0
	announce verify - 300
	LC_ALL=C grep -a . "$scratch/secrets" >"$scratch/patterns" || return 1
	matches=$(cd "$directory" && LC_ALL=C timeout 280 grep -rlF -f "$scratch/patterns" .) || [ $? -le 2 ]
}
# Runs before the build, which may rewrite the files.
collect_secrets() { each_position "$request_secrets" print_secret >"$scratch/secrets"; }
report_copied_secrets() {
	local path matches delivered count=0
	search_directory && [ "$matches" ] || return 0
	delivered=$(each_position "$request_secrets" print_secret_file)
	for path in $matches; do
		[ $((count += 1)) -le 100 ] || break
		has_line "$delivered" "${path#./}" ||
			note "the build of $svc copied a secret into ${path#./}, so a change of that secret builds again"
	done
}

is_replaced() { has_line "$request_changed" "services/$svc/$1"; }
# A copy of a password usually comes with the server's address, so any change of its binding outdates it.
print_outdated_secret() {
	local value
	case $3 in
	bindings/*) ! is_above "$request_changed" "services/$svc/${3%/*}" || print_secret "$@" ;;
	*)
		is_replaced "$3" || return 0
		value=$(print_secret "$@")
		has_line "$incoming_secrets" "$value" || say "$value"
		;;
	esac
}
# Up to 0.1.3, a release had no record. The new positions apply to a file that keeps its size.
has_same_size() {
	! is_replaced "$3" || [ "$(stat -c %s "$directory/$3")" = "$(stat -c %s "$staging/services/$svc/$3")" ]
}
print_replaced_file() { ! is_replaced "$3" || say "services/$svc/$3"; }
# Whether the positions $1 are still valid. The build or the application may have rewritten or deleted a file.
are_positions_valid() {
	local path files
	files=$(each_position "$1" print_replaced_file | LC_ALL=C sort -u)
	for path in $files; do is_file "$releases/$old/$path" || return 1; done
	[ -z "$(print_modified "$releases/$old" "$releases/$old/sums" "$files")" ]
}
is_delivered() { cut -b69- "$releases/$old/sums" | grep -qxF "services/$svc/$1" && ! has_line "$rewritten" "$1"; }
# Sets $cause if the selected directory has, or may have, a copy of a secret that this send changes.
find_outdated_copy() {
	local positions="$request_secrets" incoming_secrets rewritten matches path
	rewritten=$(cat "$record.rewritten")
	cause="the search for copies of its old secrets was not possible"
	if [ -f "$releases/$old/.secrets.$svc" ]; then
		positions=$(cat "$releases/$old/.secrets.$svc")
	else
		each_position "$positions" has_same_size || return 0
	fi
	incoming_secrets=$(directory=$staging/services/$svc && each_position "$request_secrets" print_secret)
	are_positions_valid "$positions" && each_position "$positions" print_outdated_secret >"$scratch/secrets" &&
		search_directory || return 0
	cause=""
	say "$matches" >"$scratch/outdated.$svc"
	find_pinned
	for path in $matches; do
		path=${path#./}
		[ -L "$directory/$path" ] || is_within "$pinned" "$path" || is_delivered "$path" && continue
		cause="$path has a copy of its old credentials"
		break
	done
}
# Sets $cause to the reason that $svc is built again. Fails if there is none.
read_rebuild_cause() {
	local line
	for line in $rebuild_causes; do case $line in "$svc "*) cause=${line#* } && return ;; esac done
	return 1
}
# An early build leaves the decision to the regular send, since it has no access to the service's data.
has_outdated_build() {
	local cause
	[ -s "$record.built" ] && [ -z "$request_early_build" ] && is_above "$request_changed" "services/$svc" || return 1
	if ! has "$searched_services" "$svc"; then
		searched_services="$searched_services $svc"
		find_outdated_copy 2>/dev/null
		[ -z "$cause" ] || rebuild_causes="$rebuild_causes$svc $cause$nl"
	fi
	read_rebuild_cause
}
# Gives the reason for a build without a new version, as part of its failure if it has one.
explain_rebuild() {
	local cause
	read_rebuild_cause || return 0
	if [ "$failure_step" ]; then
		failure_text="$failure_text; $svc needs this build, because $cause"
	else
		note "built $svc again, because $cause"
	fi
}

# Another store may have generated a secret that only these files have.
keep_foreign_secrets() {
	local line path svc relative
	[ "$request_foreign" ] && [ -f "$releases/$old/sums" ] || return 0
	for line in $(cat "$releases/$old/sums" "$releases/$new/sums" "$releases/$new/sums" | select_lines -u); do
		heartbeat verify
		path=${line#*  ./} && svc=${path#*/} && relative=${svc#*/} svc=${svc%%/*}
		case $path in commands/* | "services/$svc/bindings/"* | "services/$svc/grants."*) continue ;; esac
		has "$request_foreign" "$svc" && is_file "$releases/$old/$path" || continue
		case $(stat -c %A "$releases/$old/$path") in *r??) continue ;; esac
		open_set_aside "$relative" && link_out "$releases/$old/${path%"/$relative"}" "$relative" "$aside/$relative" || return 1
		[ ! -f "$aside/$relative" ] || announce_set_aside "$relative" ", because this store cannot reproduce its secrets"
	done
}
