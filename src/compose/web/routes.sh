# shellcheck shell=sh disable=SC2002,SC2015,SC2030,SC2031,SC2034,SC2154
# The routes in $state/routes. Exactly one route answers each domain, and all routes that claim it belong to one mesh.
#
# Another mesh may install the script of an earlier release, so the files of a route keep their meaning:
#
#   route      shell assignments: $domains with $tls (acme, declared or none) and $proxies, or $bind for a local hop
#              $paths has words DOMAIN/PREFIX, for the $prefixes below the route $under
#   servers    a line NAME HOST PORT OPTIONS for each server; `resolved` has the same with addresses
#   backend    the further lines of its backend
#
# $state/claims has a line DOMAIN[/PREFIX] KEY for each claim, the oldest first. $state/owners has those that answer.
read_route() {
	key=${1##*/} domains="" bind="" tls=none proxies="" acme="" email="" silence_seconds=60 drain_seconds="" breaks_ties=""
	paths="" prefixes="" under=""
	# shellcheck disable=SC1091
	. "$1/route"
}
select_route() { route=$state/routes/$name_of_route && [ -f "$route/route" ] && read_route "$route"; }
# Runs the command "$@" for each route, in a subshell with the route's settings.
each_route() (
	for route in "$state/routes"/*; do
		[ -f "$route/route" ] || continue
		read_route "$route" && "$@" || exit
	done
)
has_line() { case $nl$1$nl in *"$nl$2$nl"*) ;; *) return 1 ;; esac }
# Sets $content to the lines of the short file $1, if it exists, without starting a process.
read_file() {
	content=""
	[ ! -f "$1" ] || while IFS= read -r line || [ "$line" ]; do content=$content$line$nl; done <"$1"
}
# Replaces the file $1 with the output of a command, durably and in one step.
replace_file() (
	target=$1
	shift
	"$@" >"$target.new" || exit
	if cmp -s "$target.new" "$target"; then rm "$target.new"; else sync "$target.new" && mv "$target.new" "$target"; fi
)

# --- claims

print_claims() {
	for claim in $domains $paths; do echo "$claim $key"; done
	[ "$under" ] && [ -f "$state/routes/$under/route" ] || return 0
	# The parent may gain a domain before this route does, or lose one later.
	for domain in $(read_route "$state/routes/$under" && echo "$domains"); do
		for prefix in $prefixes; do echo "$domain$prefix $key"; done
	done
}
# A claim keeps its place for as long as its route has the domain.
sort_claims() {
	current=$(each_route print_claims) || exit
	{ grep -sxF -e "$current" "$state/claims"; echo "$current"; } | awk 'NF && !seen[$0]++'
}
print_if_served() { [ ! -s "$route/resolved" ] || printf ' %s ' "$key"; }
# The latest claim wins, unless only an earlier one has a server.
choose_owners() {
	awk -v served="$(each_route print_if_served)" '
		function has_server(key) { return index(served, " " key " ") }
		!($1 in owner) { order[++count] = $1; owner[$1] = $2 }
		has_server($2) || !has_server(owner[$1]) { owner[$1] = $2 }
		END { for (i = 1; i <= count; i++) print order[i], owner[order[i]] }' "$state/claims"
}
# Prints the domains of the route, or the claims $2, whose last line in $state/$1 names no other route.
domains_in() {
	awk -v file="$state/$1" -v key="$key" -v domains="${2-$domains}" '
		BEGIN {
			while ((getline <file) > 0) last[$1] = $2
			count = split(domains, name)
			for (i = 1; i <= count; i++) if (!(name[i] in last) || last[name[i]] == key) print name[i]
		}'
}
refuse_other_mesh() {
	conflict=$(each_route print_claims | awk -v wanted="$domains $paths" -v mesh="${key%%.*}" '
		function wildcard(name) { sub(/^[^.]+/, "*", name); return name }
		BEGIN { gsub("/[^ ]*", "", wanted); split(wanted, names); for (i in names) own[names[i]] }
		{ sub("/.*", "", $1); split($2, owner, ".") }
		owner[1] != mesh {
			for (name in own) if (name == $1 || name == wildcard($1) || wildcard(name) == $1) {
				subject = name == $1 ? name : name " overlaps " $1 ", which"
				print subject, "belongs to the service", owner[2], "of the mesh", owner[1], "on this machine"
				exit
			}
		}') || exit
	[ -z "$conflict" ] || fail "$conflict"
}

# --- changes

# Runs before and after each change, because the script of an earlier release changes routes without these records.
record_routes() {
	replace_file "$state/claims" sort_claims && each_route record_certificate || exit
}
# Decides which route and which certificate each domain gets.
assign_domains() {
	record_routes
	replace_file "$state/owners" choose_owners && each_route adopt_certificate || exit
}
look_up() { getent ahostsv4 "$1" || getent ahosts "$1"; }
# Whether the host $1 no longer has the address $2. A name may have several addresses, or none while DNS is down.
has_moved() {
	[ "$1" != "$2" ] && addresses=$(look_up "$1") || return 1
	case $nl$addresses in *"$nl$2 "*) return 1 ;; esac
}
resolve_servers() {
	while read -r name host port options; do
		case $host in
		*:* | 127.0.0.1) ip=$host ;;
		*) ip=$(look_up "$host") ;;
		esac
		ip=${ip%% *}
		[ "$ip" ] || fail "the balancer failed to resolve $host, the address of $name"
		printf '%s\n' "$name $ip $port $options"
	done <"$source/servers"
}
route_files="servers backend account.pem declared.pem"
# Copies the route from $source. The file "route" comes last, and makes it count.
install_route() {
	route=$state/routes/$name_of_route
	mkdir -p "$route" || exit
	record_routes
	replace_file "$route/resolved" resolve_servers || exit
	for file in $route_files; do
		if [ -f "$source/$file" ]; then
			replace_file "$route/$file" cat "$source/$file"
		else
			rm -f "$route/$file"
		fi || exit
	done
	read_route "$source"
	key=$name_of_route
	prepare_certificate
	# For earlier_scripts.sh.
	case $domains$paths in *[*/]*) replace_file "$route/balancer" cat "$0" || exit ;; esac
	replace_file "$route/route" cat "$source/route" && sync -f "$route" || exit
}
print_ports() {
	if [ "$bind" ]; then echo "${bind##*:}"; else echo 80; fi
	[ "$tls" = none ] || echo 443
}
# Tests what may change although the route does not.
test_conditions() {
	[ "$tls" != declared ] || require_declared_certificate
	for port in $(print_ports); do require_port "$port" "/${unit}[.]service" ", and the balancer needs it"; done
}
test_configuration() {
	output=$(haproxy -c -f "$state/haproxy.cfg" 2>&1) ||
		fail "$(printf '%s\n' "$output" | grep ALERT)" "the balancer's configuration is invalid"
}
# HAProxy starts without a line that it only warns of. $output is that of `test_configuration`.
report_ignored_lines() {
	case $output in *WARNING*) ;; *) return 0 ;; esac
	printf '%s\n' "$output" | awk -v key="$key" -v quoted="'$key'" '
		NR == FNR { if (/^(backend|frontend|listen) /) section = $2; if (section == key) own[FNR]; next }
		!/WARNING/ { next }
		{ line = match($0, /cfg:[0-9]+\]/) ? substr($0, RSTART + 4, RLENGTH - 5) : 0 }
		(line in own || index($0, quoted)) && ++count <= 5 {
			sub(/^[^:]*: *(config *: *)?(parsing [^]]*\] *: *)?/, "")
			print "warning warning(declaration): HAProxy objects to a line of `web.haproxy`: " $0
		}' "$state/haproxy.cfg" -
}
# Tries the route from $source on a copy of the state.
validate() (
	state=$(mktemp -d "$run.XXXXXX") || exit
	trap 'rm -rf "$state"' EXIT
	for part in routes domains claims; do [ ! -e "$base/$part" ] || cp -a "$base/$part" "$state/" || exit; done
	install_route
	test_conditions
	refuse_other_mesh
	assign_domains
	write_configuration
	test_configuration
)

# --- work that can be skipped

# Prints the inputs and the results of `generate_files`, but not the records of the process or of drains and orders.
# Fails if another script than this one is installed.
describe_files() {
	cmp -s "$0" "$base/balancer" || return
	find "$base" \( -path "$base/generated" -o -path "$base/state" -o -path "$base/drained" \
		-o -path "$base/routes/*/acme" -o -path "$base/routes/*/loaded" -o -path "$base/routes/*/left.*" \) -prune \
		-o -type f -exec sha256sum {} + && describe_program && bind_port 80
}
# Prints the paths of the files that HAProxy reads, and that differ from their last generation.
print_edited_files() {
	grep -sE " $base/(haproxy.cfg|hold.lua|crt-list|refused.http)\$" "$base/generated" |
		LC_ALL=C sha256sum --check 2>/dev/null | sed -n 's/: FAILED.*//p'
}
# The script of an earlier release writes the files without recording them.
report_edits() { # PREFIX CONSEQUENCE
	cmp -s "$0" "$base/balancer" || return 0
	for file in $(print_edited_files); do echo "$1 $file has changed outside grid, and $2"; done
}
# Sets $identity.
generate_files() {
	# The process may have loaded an edit, which does not change its identity.
	[ -z "$(print_edited_files)" ] || needs_reload=1
	assign_domains
	write_configuration
	describe_files >"$base/generated" || :
}
# Whether `generate_files` would change nothing. Sets $identity.
are_files_current() {
	[ -f "$base/generated" ] && description=$(describe_files) && [ "$description" = "$(cat "$base/generated")" ] &&
		{ read -r _ && read -r _ identity; } <"$base/haproxy.cfg"
}
# Whether installing the route from $source would change no file. Selects the route, and sets $identity.
is_installed() {
	select_route || return
	for file in route $route_files; do
		[ ! -f "$source/$file" ] && [ ! -f "$route/$file" ] || cmp -s "$source/$file" "$route/$file" || return
	done
	resolve_servers 2>/dev/null | cmp -s - "$route/resolved" && are_files_current
}
