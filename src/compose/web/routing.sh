# shellcheck shell=sh disable=SC2034,SC2154
# The rules that choose the backend of a request: by its host, and then by its path.

# A wildcard in $domains must match no file.
cd /proc || exit
# Sets $sample to a host that the domain $1 matches.
select_sample() { case $1 in \**) sample=grid-probe${1#?} ;; *) sample=$1 ;; esac }

# txn.domain is the declared name that the host matches, and txn.owner the route of that name.
print_host_rules() {
	cat <<-'END'
		http-request set-var(txn.host) req.hdr(host),field(1,:),lower,rtrim(.)
		http-request set-var(txn.domain) var(txn.host)
	END
	print_owner_rules '[!*]*'
	echo "acl known var(txn.owner) -m found"
	echo "http-request set-var(txn.domain) 'var(txn.host),regsub(\"^[-_a-z0-9]+\",*)' unless known"
	print_owner_rules '[*]*'
	echo "http-request set-var(txn.backend) var(txn.owner)"
}
print_owner_rules() { # PATTERN
	while read -r claim owner; do
		# shellcheck disable=SC2254
		case $claim in
		*/*) ;;
		$1) echo "http-request set-var(txn.owner) str($owner) if { var(txn.domain) -m str $claim }" ;;
		esac
	done <"$state/owners"
}

# Servers differ in whether they decode a path, merge its slashes, and drop its parameters. txn.decoded is the path
# after all of that. A request is refused if the two readings have different routes, so no path needs rewriting.
# The longest prefix comes last.
print_path_rules() {
	grep -q / "$state/owners" || return 0
	awk -F/ 'NF > 1 && !seen[$1]++ { print "acl has_paths var(txn.domain) -m str", $1 }' "$state/owners"
	cat <<-'END'
		http-request set-var(txn.decoded) 'path,url_dec,concat(/)' if has_paths
		acl decoded var(txn.decoded) -m found
		http-request deny status 400 if has_paths { path -m found } !decoded || has_paths { path_sub %00 }
		http-request set-var(txn.decoded) 'var(txn.decoded),regsub(";[^/\x5c]*","",g),regsub("[/\x5c]+",/,g)'
		http-request deny status 400 if { var(txn.decoded) -m sub /./ /../ }
		acl unambiguous path_reg -i '^(?!.*(?://|[;\x5c]|%(?:2[d-f]|3[0-9b]|[46][1-9a-f]|5[0-9acf]|7[0-9ae])))'
		http-request set-var(txn.ambiguous) bool(1) if has_paths { path -m found } !unambiguous
	END
	grep / "$state/owners" | LC_ALL=C sort | while read -r claim owner; do
		prefix=/${claim#*/}
		matches="{ var(txn.domain) -m str ${claim%%/*} } { var(txn.decoded) -m beg $prefix/ }"
		echo "http-request deny status 400 if $matches !{ path,concat(/) -m beg $prefix/ }"
		echo "http-request set-var(txn.backend) str($owner) if $matches"
		echo "http-request set-var(txn.prefix) str($prefix) if $matches"
	done
}
