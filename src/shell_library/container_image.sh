# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# Reads the image $repository:$id of $service. The directory $facts is either complete or absent, and has these files:
#
#   entrypoint, command   the first word of each
#   ports                 the ports of EXPOSE
#   health                the words of HEALTHCHECK, each ending in a NUL byte
#   health-timeout        its timeout in nanoseconds, or 0
#   has-init              exists if the image has a supervisor that must be process 1
#
# Needs: PRELUDE, $root, $service, $repository, $id
# Provides: $image, $records, $current, $facts, $kept_volumes, $copies, $nl, require_image, for_each, is_usable_by_user,
#   is_podman, make_private_directory, create_sample
PATH=$PATH:/usr/sbin:/sbin
image=$repository:$id records=$root/images/$service current=$root/current/services/$service
facts=$records/.$id
# Has a line "PATH:DIRECTORY" for each volume that took over the files of a running version.
kept_volumes=$records/.kept
# Has a directory for each container, with the container's name. Only root can enter it.
copies=/run/grid-containers
nl='
'

# Sets $engine, and $user to the IDs of the image's user and group.
require_image() {
	read -r engine <"$root/engine" && read -r user <"$records/$id" || fail "this machine lacks the image of $service"
	[ -d "$facts" ] || (describe_image) </dev/null || fail "failed to inspect the image of $service"
}
# Calls function $1 with each line of $2.
for_each() {
	while IFS= read -r line; do
		[ -z "$line" ] || "$1" "$line" </dev/null || exit
	done <<-END
		$2
	END
}
# Whether the image's user can use directory $1 as it is. An image that starts as root may give it to another user.
is_usable_by_user() {
	case ${user%:*} in 0 | "$(stat -c %u "$1")") return 0 ;; esac
	case $(stat -c %u:%g,%a "$1") in 0:*,*7 | "0:${user#*:}",*7?) ;; *) return 1 ;; esac
}
is_podman() { [ "${engine%% *}" = podman ]; }
make_private_directory() { [ -d "$1" ] || mkdir -m 700 "$1" || [ -d "$1" ]; }

# Sets $sample to a container that is never started, and is removed when the shell exits.
create_sample() {
	sample=$($engine create --pull never --network none "$image" true) || exit
	trap '$engine rm --force --volumes "$sample" >/dev/null' EXIT
	trap 'exit 143' HUP INT TERM
}
sample_has() { [ "$($engine cp "$sample:$1" - 2>/dev/null | head -c 512 | tr -d '\000')" ]; }

# Turns each line of hexadecimal digits into a word that ends in a NUL byte.
decode_words() {
	while read -r digits; do
		for byte in $(echo "$digits" | sed 's/../0x& /g'); do printf '\\0%03o' "$byte"; done
		printf '%s' '\0000'
	done | { IFS= read -r escapes; printf %b "$escapes"; }
}
describe_image() {
	create_sample
	settings=$(
		$engine image inspect --format '{{json .Config}}' "$image" &&
			$engine container inspect --format '{{with .Config.Healthcheck}}timeout {{printf "%d" .Timeout}}
			{{- range .Test}}{{println}}word {{printf "%x" .}}{{end}}{{end}}' "$sample"
	) || exit
	directory=$(mktemp -d "$facts.XXXXXX") && cd "$directory" || exit
	select_setting 's/.*"Entrypoint":\["\([^"]*\)".*/\1/p' >entrypoint &&
		select_setting 's/.*"Cmd":\["\([^"]*\)".*/\1/p' >./command &&
		select_setting 's/"\([0-9][0-9-]*\/[a-z]*\)":{}/\nport \1\n/gp' | sed -n 's/^port //p' >ports &&
		select_setting 's/^timeout //p' >health-timeout &&
		select_setting 's/^word *//p' | decode_words >health || exit
	# s6-overlay installs /init, which an entrypoint script may start.
	if sample_has /init; then true >has-init || exit; fi
	sync ./* && mv -T "$directory" "$facts" 2>/dev/null || rm -r "$directory"
	[ -d "$facts" ]
}
select_setting() { printf '%s\n' "$settings" | sed -n "$1"; }
