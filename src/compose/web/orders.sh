# shellcheck shell=sh disable=SC2002,SC2015,SC2034,SC2154
# Orders certificates by ACME. A name that the authority refuses never keeps the other names from theirs.
#
# The route with the latest claim orders for a domain. The domain's directory has the cause of the last failure in
# `error`, and in `failures` a line TIME AUTHORITY for each refusal since its last certificate.
is_missing() {
	select_domain "$1"
	! grep -qsxF "$acme" "$record/issuer" || ! is_unexpired "$record/certificate.pem"
}
is_due() {
	! is_missing "$1" || return 0
	expiry=$(seconds_of "$record/certificate.pem" -enddate)
	[ $(((expiry - $(date +%s)) * 3)) -le $((expiry - $(seconds_of "$record/certificate.pem" -startdate))) ]
}
# Whether the function $1 accepts one of $names.
any_name() {
	for name in $names; do ! "$1" "$name" || return 0; done
	return 1
}

# --- back-off

# Prints the time from which the domain $1 may be ordered again. Let's Encrypt allows a name five failures at once and
# then five an hour, and in the long run one a day. So a push waits 15 minutes after four failures within an hour,
# and the timer doubles its pause from an hour to a day.
next_attempt() {
	select_domain "$1"
	cat "$record/failures" 2>/dev/null | awk -v authority="$acme" -v action="$action" '
		$2 == authority { time[++count] = $1 }
		END {
			if (action == "renew" && count > 1) pause = count > 6 ? 86400 : 3600 * 2 ^ (count - 2)
			else if (count > 3 && time[count] - time[count - 3] < 3600) pause = 900
			printf "%.0f\n", pause ? time[count] + pause : 0
		}'
}
is_backing_off() { select_domain "$1" && [ -f "$record/failures" ] && [ "$(next_attempt "$1")" -gt "$(date +%s)" ]; }
select_names() {
	names=""
	for name in $(domains_in claims); do is_backing_off "$name" || names="${names:+$names }$name"; done
}
record_error() { # NAMES CAUSE
	for name in $1; do select_domain "$name" && mkdir -p "$record" && printf '%s\n' "$2" >"$record/error"; done
	# For a mesh with an earlier release.
	printf ': %s\n' "$2" >"$route/order-error"
}
leave_out() { # NAME
	select_domain "$1"
	earlier=$(tail -n 9 "$record/failures" 2>/dev/null)
	replace_file "$record/failures" echo "${earlier:+$earlier$nl}$(date +%s) $acme" || exit
	names=$(echo "$names" | tr ' ' '\n' | grep -vxF "$1" | xargs)
}

# --- dehydrated

# Balancers that order the same names share one order. These answers mean that another is at its challenge, has just
# finished that, or has finalised the order.
is_contended() {
	case $output in
	*acme:error:conflict* | *acme:error:orderNotReady*) ;;
	*"authorization must be pending"* | *"Cannot update challenge with status"*) ;;
	*) return 1 ;;
	esac
}
# Fails if no time would be left for another attempt.
pause_order() {
	# The process ID keeps the balancers from pausing in step.
	seconds=$((attempt + $$ % 3))
	[ $(($(date +%s) + seconds)) -lt "$deadline" ] && sleep $seconds
}
# Whether the authority may have issued the certificate: a request has failed after the one that finalises the order.
may_be_issued() {
	case $output in
	*"request to "*/finalize*" (Status 503)"*) return 1 ;;
	*"Requesting certificate"*) ;;
	*) return 1 ;;
	esac
}
# Sets $output. dehydrated repeats no request, although an authority may reject any nonce. Its own lock would outlast a
# killed run.
dehydrate() {
	output="the order timed out" was_issued=""
	for attempt in 1 2 3 4 5 6 7 8 9 10 11 12; do
		rm -rf "$work/certs"
		seconds=$((deadline - $(date +%s)))
		[ $seconds -gt 0 ] || break
		output=$(timeout $seconds dehydrated --config "$work/config" --no-lock --privkey "$account" "$@" 2>&1 8>&-)
		case $?:$output in
		0:*) return 0 ;;
		124:*) output="the order timed out" ;;
		*acme:error:badNonce*) ;;
		# The authority is busy. Each certificate counts against its weekly limit, even if it is never fetched.
		*"(Status 503)"*)
			if may_be_issued; then
				[ -z "$was_issued" ] || break
				was_issued=1
			fi
			pause_order || break
			;;
		*) is_contended && pause_order || break ;;
		esac
	done
	return 1
}
request_certificate() {
	work=$route/acme
	account=$work/$({ echo "$acme $email" && cat "$route/account.pem"; } | sha256sum | cut -c-16).pem
	mkdir -p "$work/challenges" && cp "$route/account.pem" "$account" || exit
	printf "%s='%s'\n" BASEDIR "$work" WELLKNOWN "$work/challenges" CA "$acme" CONTACT_EMAIL "$email" \
		KEY_ALGO prime256v1 >"$work/config"
	# A power cut may have left dehydrated's files empty.
	find "$work" -type f -empty -delete
	[ -s "${account}_id.json" ] || dehydrate --register --accept-terms || return
	dehydrate --cron --alias site --domain "$names"
}
print_cause() {
	printf '%s\n' "$output" | sed -n 's/.*"detail"[]:[:space:]]*"\(.*\)".*/\1/p' | head -n 1 | sed 's/\\"/"/g' |
		grep . || printf '%s\n' "$output" | grep . | tail -n 2 | tr '\n' ' '
}
# Prints the name whose challenge has failed, or else the names that the authority's refusal blames.
print_refused_names() {
	case $output in
	*"Challenge is invalid"*)
		quoted=\"$(printf '%s\n' "$output" | awk '/Responding to challenge for/ { name = $6 } END { print name }')\"
		;;
	*"Registering account"*) quoted="" ;;
	# A single failed CAA recheck has no quotes. The record that it names afterwards may be that of a parent domain.
	*"rechecking caa"*"While processing CAA for "* | *"rechecking caa"*"CAA record for "*)
		quoted=\"$(print_cause | grep -oE '(processing CAA|CAA record) for [^ :]+' | sed 's/.* //; q')\"
		;;
	*) quoted=$(print_cause) ;;
	esac
	for name in $names; do case $quoted in *\""$name"\"*) echo "$name" ;; esac done
}
install_order() {
	lock
	join_pem "$work/certs/site/fullchain.pem" "$work/certs/site/privkey.pem" >"$work/certs/joined.pem" || exit
	record_routes
	store_certificate "$work/certs/joined.pem" "$acme" "$names"
	[ "$names" != "$domains" ] || rm -f "$route/order-error"
	refresh
}
# Orders one certificate for the route's names, for as long as the function $1 says that one of them needs it.
# Orders take turns, without the lock of the balancer. Their failures are recorded for `report_orders`.
order_if() (
	[ "$tls" = acme ] && select_names && any_name "$1" || exit 0
	exec 8>"$run.renew.lock" && flock -w 210 8 || fail "timed out waiting for another certificate order"
	deadline=$(($(date +%s) + 200))
	# The timer orders too, so this cannot be left to the controller.
	trap 'sync -f "$base" || exit' EXIT
	select_names
	while any_name "$1"; do
		if request_certificate; then install_order; exit; fi
		refused=$(print_refused_names)
		record_error "${refused:-$names}" "$(print_cause)"
		# The authority may have forgotten the account.
		[ "$refused" ] || { rm -f "${account}_id.json"; exit 0; }
		for name in $refused; do leave_out "$name"; done
	done
)

# --- results

# An earlier release orders into the route alone.
has_unrecorded_order() {
	[ "$(print_origin)" = "$acme $domains" ] && ! digest_certificate | cmp -s - "$route/recorded" &&
		is_unexpired "$route/certificate.pem"
}
describe_failure() { # DOMAIN
	select_domain "$1"
	[ -f "$record/error" ] || { echo "no valid certificate for $1 has been issued" && return; }
	if is_missing "$1"; then verb="order a"; else verb="renew the"; fi
	printf 'failed to %s certificate for %s from %s: %s' "$verb" "$1" "$acme" "$(cat "$record/error")"
	! is_backing_off "$1" || printf '; the next attempt waits until %s' "$(format_time "$(next_attempt "$1")")"
	echo
}
# Fails for the names without a certificate, and for those with a failed order that the function $1 accepts.
report_orders() {
	[ "$tls" = acme ] && ! has_unrecorded_order || return 0
	failures=""
	for domain in $(domains_in claims); do
		is_missing "$domain" || [ -f "$record/error" ] || continue
		if "$1" "$domain"; then
			failures=${failures:+$failures$nl}$(describe_failure "$domain")
		else
			printf 'warning %s\n' "$(describe_failure "$domain")"
		fi
	done
	[ -z "$failures" ] || fail "$failures"
}
# One route's failure does not stop the others.
renew_routes() {
	status=0
	for path in "$state/routes"/*; do
		name_of_route=${path##*/}
		! select_route || (order_if is_due && report_orders is_due) || status=1
	done
	return $status
}
