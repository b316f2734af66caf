# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# The certificate of the route in directory $route. HAProxy reads certificate.pem, which is self-signed until the first order.
encode() { base64 -w 0 | tr '+/' '-_' | tr -d =; }
# The thumbprint of RFC 7638, for the usual exponent.
write_thumbprint() {
	modulus=$(openssl rsa -in "$route/account.pem" -noout -modulus | cut -d= -f2 | basenc --base16 -d | encode)
	[ "$modulus" ] || fail "the ACME account key of $key is invalid"
	printf '{"e":"AQAB","kty":"RSA","n":"%s"}' "$modulus" | openssl dgst -sha256 -binary | encode >"$route/thumbprint"
}
# Replaces certificate.pem with the files "$@".
replace_certificate() {
	cat "$@" | grep . >"$route/certificate.new" && sync "$route/certificate.new" && mv "$route/certificate.new" "$route/certificate.pem" || exit
}
prepare_certificate() {
	case $tls in
	declared) rm -f "$route/issued" && replace_certificate "$route/declared.pem" ;;
	acme)
		write_thumbprint
		[ -f "$route/certificate.pem" ] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
			-subj /CN=not-issued -keyout - 2>/dev/null | replace_certificate - || exit
		;;
	esac
}
certificate() { openssl x509 -in "$route/certificate.pem" -noout "$@" 2>/dev/null; }
is_loaded() { ask "show ssl cert $route/certificate.pem" | grep -q "$(certificate -fingerprint -sha1 | cut -d= -f2 | tr -d :)"; }
load_certificate() {
	[ "$tls" = none ] || is_loaded || {
		answer=$(ask "set ssl cert $route/certificate.pem <<$nl$(cat "$route/certificate.pem")$nl" && ask "commit ssl cert $route/certificate.pem")
		is_loaded || { ask "abort ssl cert $route/certificate.pem" >/dev/null; fail "HAProxy did not load the certificate of $key: $answer"; }
	}
}
require_valid_certificate() {
	certificate -checkend 0 >/dev/null || fail "the certificate for $domains has expired or is invalid$(cat "$route/order-error" 2>/dev/null)"
	for domain in $domains; do certificate -checkhost "$domain" | grep -q 'does match' || fail "the certificate does not cover $domain"; done
}

is_issued() { [ "$(cat "$route/issued" 2>/dev/null)" = "$acme $domains" ] && certificate -checkend 0 >/dev/null; }
seconds_of() { date -d "$(certificate "$1" | cut -d= -f2)" +%s; }
is_due() { ! is_issued || [ $((($(seconds_of -enddate) - $(date +%s)) * 3)) -le $(($(seconds_of -enddate) - $(seconds_of -startdate))) ]; }
# dehydrated's own lock would outlast a killed run.
dehydrate() { timeout 120 dehydrated --config "$work/config" --no-lock --privkey "$account" "$@" 2>&1 8>&-; }
order() {
	work=$route/acme
	account=$work/$({ echo "$acme $email" && cat "$route/account.pem"; } | sha256sum | cut -c-16).pem
	mkdir -p "$work/challenges" && cp "$route/account.pem" "$account" || exit
	printf "%s='%s'\n" BASEDIR "$work" WELLKNOWN "$work/challenges" CA "$acme" CONTACT_EMAIL "$email" KEY_ALGO prime256v1 >"$work/config"
	rm -rf "$work/certs"
	if { [ -s "${account}_id.json" ] || output=$(dehydrate --register --accept-terms); } && output=$(dehydrate --cron --alias site --domain "$domains"); then
		lock
		replace_certificate "$work/certs/site/fullchain.pem" "$work/certs/site/privkey.pem"
		echo "$acme $domains" >"$route/issued" && rm -f "$route/order-error" && load_certificate
	else
		# The authority may have forgotten the account.
		rm -f "${account}_id.json"
		reason=$(printf '%s\n' "$output" | sed -n 's/.*"detail"[]:[:space:]]*"\(.*\)".*/\1/p' | head -n 1)
		echo ": ${reason:-$(printf '%s\n' "$output" | grep . | tail -n 2 | tr '\n' ' ')}" >"$route/order-error"
		fail "failed to order a certificate for $domains from $acme$(cat "$route/order-error")"
	fi
}
# Orders a certificate if function $1 says so. Orders take turns, without the lock of the balancer.
order_if() (
	[ "$tls" = acme ] && "$1" || exit 0
	exec 8>"$run.renew.lock" && flock -w 240 8 || fail "timed out waiting for another certificate order"
	! "$1" || order
)
is_missing() { ! is_issued; }
renew() { order_if is_due || failed=1; }
report_certificate() {
	[ -z "${GRID_ORDER-}" ] || order_if is_missing || exit
	[ "$tls" != acme ] || is_issued || fail "no valid certificate for $domains has been issued$(cat "$route/order-error" 2>/dev/null)"
	require_valid_certificate
	# The failed order may have been for a domain that has left since.
	[ ! -f "$route/order-error" ] || [ "${GRID_ORDER-}" ] || ! is_due || fail "failed to renew the certificate for $domains$(cat "$route/order-error")"
	echo "certificate expires $(date -u -d "@$(seconds_of -enddate)" '+%Y-%m-%d %H:%M') UTC"
}
