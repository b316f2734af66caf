# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Tests the health of services in the current release, and changes no service: ORDER SERVICE:TIMEOUT...
# Unless ORDER is empty, a missing certificate is ordered.
# $kept_lists names the providers whose acknowledged grant list is not that of the release.
release=$GRID_RELEASE
export GRID_READ_ONLY=1 GRID_ORDER="$1"
shift

# Sets $GRID_STEADY_UNITS to the units of the services "$@" that a check need not read again, for up to three seconds.
# If the checks take longer, each reads its own units.
find_steady_units() {
	IFS=. read -r now _ </proc/uptime
	if [ "${steady_until-}" ]; then
		[ "$now" -lt "$steady_until" ] || GRID_STEADY_UNITS=""
		return 0
	fi
	units=""
	for name; do
		{ read -r _ listed <"$release/commands/${name%:*}/processes"; } 2>/dev/null && units="$units $listed"
	done
	# shellcheck disable=SC2086 # unit names
	set -- $units
	GRID_STEADY_UNITS=$([ $# -lt 2 ] || print_unit_states "$@" 2>/dev/null |
		awk '$2 == "active" && $3 == 0 && $4 == "enabled" { printf "%s ", $1 }')
	export GRID_STEADY_UNITS
	IFS=. read -r now _ </proc/uptime
	steady_until=$((now + 3))
}
# Whether the check of $service only tests its units, and those are steady.
has_steady_plain_check() {
	{ read -r plain_steps <"$commands/independent" && read -r _ listed <"$commands/processes"; } 2>/dev/null || return 1
	case " $plain_steps " in *" check "*) ;; *) return 1 ;; esac
	for name in $listed; do case " $GRID_STEADY_UNITS" in *" $name "*) ;; *) return 1 ;; esac done
}
# Runs script $1, if it exists, with the input $2. Sets $output.
passes() {
	[ -f "$1" ] || return 0
	output=$({ timeout -k 5 "$limit" sh "$1" <"$2" 2>&1; printf '\nexit %s\n' $?; } |
		cut -c-1000 | grep . | tail -n 120)
	case $output in *"exit 0") ;; *) return 1 ;; esac
}
# A check that writes a file has done so at the first start too. Its files must stop no version.
passes_check() {
	root=${release%/*} svc=$service directory=$PWD record=${PWD%/services/*}/.service.$service
	[ -s "$record.output" ] && stamps=$(print_application_stamps) || { passes "$commands/check" /dev/null; return; }
	passes "$commands/check" /dev/null
	status=$?
	record_rewritten_output "$stamps"
	return $status
}
is_healthy() {
	commands=$release/commands/$service GRID_RELEASE=$release/services/$service
	output="its release is not fully active"
	[ -f "$release/.applied" ] && output="$GRID_RELEASE is missing" &&
		cd "$GRID_RELEASE" 2>/dev/null || return 1
	[ ! -L "$GRID_RELEASE" ] || { cd -P . && GRID_RELEASE=$PWD; }
	output=$(observe_volumes "${release%/*}" "$service" 2>&1) || return 1
	for step in require runtime; do passes "$commands/$step" /dev/null || return 1; done
	has_steady_plain_check || passes_check || return 1
	# A grant list that outlasted a rollback replaces that of the release.
	lists=${release%/*}/lists
	if [ -d "$lists" ] && list=$(readlink "$release") && list=$lists/${list##*/}/$service && [ -f "$list/list" ]; then
		output="its server has the grant list of a failed push, so closed accounts may still log in"
		case " $kept_lists " in *" $service "*) ;; *) cmp -s grants.* "$list/list" || return 1 ;; esac
		passes "$list/verify" "$list/list"
	else
		set -- grants.* && passes "$commands/verify" "$1"
	fi || return 1
	case $output in *"grid-warning: "* | *"grid-fault: "*)
		printf '%s\n' "$output" | sed -nE "s/^grid-(warning|fault):/\\1 $service/p"
		;;
	esac
}
# A route reports its facts even if it fails, since a closed port may be the cause.
serves_visitors() {
	[ -f "$commands/certificate" ] || return 0
	limit=550
	passes "$commands/certificate" /dev/null
	status=$?
	printf '%s\n' "$output" | sed -nE "s/^certificate /info $service &/p; s/^(warning|ports) /&$service /p"
	[ $status = 0 ] || output=$(printf '%s\n' "$output" | grep -vE '^(warning|ports) ')
	return $status
}
keeps_its_ports() {
	[ -f "$commands/certificate" ] || return 0
	# shellcheck disable=SC2046 # unit names
	[ "${conflicts+found}" ] || conflicts=$(print_port_conflicts "$(print_balancer_ports)" $(print_enabled_listeners))
	[ "$conflicts" ] || return 0
	units=$(printf '%s\n' "$conflicts" | cut -d' ' -f1 | paste -sd' ' -)
	output="$units is set to take the balancer's port ${conflicts##* } at the next boot"
	output=$(printf '%s;\t%s' "$output" "give it another port, or run \`systemctl disable $units\`")
	return 1
}
report_overdue_stop() {
	[ -f "${release%/*}/stopping/$service" ] || return 0
	GRID_ACTION=report timeout -k 5 10 sh "${release%/*}/stopping/$service" 2>/dev/null | sed "s/^/warning $service /"
}

for subject; do
	service=${subject%:*} limit=${subject#*:}
	report_overdue_stop
	find_steady_units "$@"
	{ is_healthy || { sleep 1 && GRID_STEADY_UNITS="" && is_healthy; }; } && serves_visitors && keeps_its_ports ||
		printf '%s\n' "$output" | sed "s/^/unhealthy $service /"
done
echo end
