# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# A domain keeps its certificate until a new one covers it, whichever route of its mesh answers it.
#
# $state/domains/MESH/DOMAIN has certificate.pem, and in `issuer` the authority's URL or "declared".
# Earlier releases know one certificate for each route, so a route has a certificate.pem too: the declared one, or
# that of most of its domains, or else a self-signed one. Its file `issued` has the issuer and the covered domains.
select_domain() { record=$state/domains/${key%%.*}/$1; }
x509() { openssl x509 -noout -in "$@" 2>/dev/null; }
is_unexpired() { x509 "$1" -checkend 0 >/dev/null; }
covers() { select_sample "$2" && x509 "$1" -checkhost "$sample" | grep -q 'does match'; }
seconds_of() {
	field=$(x509 "$1" "$2")
	date -d "${field#*=}" +%s
}
format_time() { date -u -d "@$1" '+%Y-%m-%d %H:%M UTC'; }

encode() { base64 -w 0 | tr '+/' '-_' | tr -d =; }
# The thumbprint of RFC 7638, for the usual exponent.
print_thumbprint() {
	modulus=$(openssl rsa -in "$route/account.pem" -noout -modulus | cut -d= -f2 | basenc --base16 -d | encode)
	[ "$modulus" ] || fail "the ACME account key of $key is invalid"
	printf '{"e":"AQAB","kty":"RSA","n":"%s"}' "$modulus" | openssl dgst -sha256 -binary | encode
}
print_placeholder() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 -subj /CN=not-issued \
		-keyout - 2>/dev/null
}
# An empty line would end the upload to the admin socket.
join_pem() { grep -h '[^[:space:]]' "$@"; }
prepare_certificate() {
	case $tls in
	declared) rm -f "$route/issued" && replace_file "$route/certificate.pem" join_pem "$route/declared.pem" ;;
	acme)
		replace_file "$route/thumbprint" print_thumbprint || exit
		[ -f "$route/certificate.pem" ] || replace_file "$route/certificate.pem" print_placeholder
		;;
	esac || exit
}
require_declared_certificate() {
	is_unexpired "$route/certificate.pem" || fail "the certificate for $domains has expired or is invalid"
	for domain in $domains; do
		covers "$route/certificate.pem" "$domain" || fail "the certificate does not cover $domain"
	done
}

# --- between routes and domains

store_certificate() { # FILE ISSUER DOMAINS
	for domain in $3; do
		covers "$1" "$domain" || continue
		select_domain "$domain"
		mkdir -p "$record" && replace_file "$record/certificate.pem" cat "$1" || exit
		replace_file "$record/issuer" echo "$2" && rm -f "$record/error" "$record/failures" || exit
	done
}
print_origin() {
	[ "$tls" != declared ] || { echo "declared $domains" && return; }
	read_file "$route/issued"
	[ "$content" ] && printf %s "$content"
}
digest_certificate() { print_origin | cat - "$route/certificate.pem" | sha256sum; }
# Gives the domains a certificate that is new in the route: a declared one, or one that an earlier release has ordered.
record_certificate() {
	[ "$tls" != none ] && origin=$(print_origin) || return 0
	! digest_certificate | cmp -s - "$route/recorded" || return 0
	! is_unexpired "$route/certificate.pem" || store_certificate "$route/certificate.pem" "${origin%% *}" "${origin#* }"
	replace_file "$route/recorded" digest_certificate
}
# Prints the largest group of the route's domains that share a certificate.
find_largest_group() (
	cd "$state/domains/${key%%.*}" 2>/dev/null || exit 0
	for domain in $domains; do set -- "$@" "$domain/certificate.pem"; done
	sha256sum "$@" 2>/dev/null | cut -d/ -f1 | awk '
		{ group[$1] = group[$1] " " $2 }
		++size[$1] > size[largest] { largest = $1 }
		END { print substr(group[largest], 2) }'
)
adopt_certificate() {
	[ "$tls" = acme ] && group=$(find_largest_group) && [ "$group" ] || return 0
	select_domain "${group%% *}"
	replace_file "$route/certificate.pem" cat "$record/certificate.pem" &&
		replace_file "$route/issued" echo "$(cat "$record/issuer") $group" &&
		replace_file "$route/recorded" digest_certificate
}
# Sets $served to the file that the route presents for the domain $1.
select_certificate() {
	select_domain "$1"
	served=$route/certificate.pem
	[ "$tls" = acme ] && [ -f "$record/certificate.pem" ] || return 0
	cmp -s "$record/certificate.pem" "$served" || served=$record/certificate.pem
}
touch_domains() { for domain in $domains; do select_domain "$domain" && touch -c "$record" || exit; done; }
# A domain without a route keeps its certificate for a week.
forget_old_domains() {
	[ -d "$state/domains" ] && each_route touch_domains || return 0
	find "$state/domains" -mindepth 2 -maxdepth 2 -mtime +6 -exec rm -rf {} +
}

# --- the running process

is_loaded() {
	fingerprint=$(x509 "$1" -fingerprint -sha1 | tr -d :)
	ask "show ssl cert $1"
	[ "$fingerprint" ] && case $answer in *"${fingerprint#*=}"*) ;; *) return 1 ;; esac
}
# HAProxy has no digest of the rest of the chain, which may change alone. `loaded` has that of the last upload.
load_certificate() {
	file=$route/certificate.pem
	[ "$tls" != none ] && grep -qF "$file " "$state/crt-list" || return 0
	if sha256sum --check --status "$route/loaded" 2>/dev/null && is_loaded "$file"; then return 0; fi
	ask "set ssl cert $file <<$nl$(cat "$file")$nl"
	result=$answer
	ask "commit ssl cert $file"
	result=$result$nl$answer
	case $answer in *Success*) is_loaded "$file" && sha256sum "$file" >"$route/loaded" && return ;; esac
	ask "abort ssl cert $file"
	# A chain may be too long for the socket.
	reload
	is_loaded "$file" || fail "HAProxy did not load the certificate of $key: $result"
	sha256sum "$file" >"$route/loaded"
}
