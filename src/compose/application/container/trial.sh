# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154
# Tests `image.options` together with grid's own options, which the engine would refuse only after the old version has
# stopped. Follows launch.sh and options.sh. No container is started.
#
# $sample stands in for the sandbox, and $trial_volume for the engine's volumes in $declared_options.

# Creates a container of $process without the options of the key $1. Sets $refusal.
try_without() {
	options=""
	for_each add "$declared_options"
	[ "$1" = image.shm_size ] || add $image_limits
	[ "$1" = "run.$process.systemd" ] || set_limits
	[ "$1" = image.init ] || choose_init "$first_word"
	if [ "$1" = image.network ]; then
		:
	elif [ "$is_private" ]; then
		add --network "container:$sample"
		if is_podman; then add --uts "container:$sample"; fi
	else
		join_host_network
	fi
	refusal=$(create_trial 2>&1 >/dev/null) && $engine rm --force --volumes "$trial" >/dev/null
}
create_trial() {
	IFS=$nl
	set -f
	set -- $options
	IFS=" "
	$engine create --name "$trial" --pull never --log-driver none --no-healthcheck "$@" "$image" true
}
try_process() { # NAME LIMITS FIRST_WORD
	process=$1 GRID_LIMITS=$2 first_word=$3 overrides_entrypoint=${3:+$has_entrypoint}
	! try_without - || return 0
	cause=$refusal
	for own_key in image.init "run.$process.systemd" image.shm_size image.network; do
		! try_without "$own_key" || fail "$cause" "${engine%% *} refuses \`image.options\` together with \`$own_key\`"
	done
	fail "$cause" "${engine%% *} refuses \`image.options\`"
}
end_trial() {
	for leftover in "$trial" "$sample"; do [ -z "$leftover" ] || $engine rm --force --volumes "$leftover"; done
	case $declared_options in *"$trial_volume"*) $engine volume rm "$trial_volume" ;; esac
} >/dev/null 2>&1

trial=grid-trial.$key.$$ sample="" copy="" has_entrypoint=$overrides_entrypoint image_limits=${GRID_LIMITS-}
select_user
for_each require_machine_path "$machine_paths"
[ -z "$is_private" ] || create_sample
trap end_trial EXIT
trap 'exit 143' HUP INT TERM
