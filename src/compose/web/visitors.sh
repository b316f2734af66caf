# shellcheck shell=sh disable=SC2034,SC2154
# Behind $proxies, txn.visitor is the last address in X-Forwarded-For that is not a proxy's. txn.entry moves back
# through the list for as long as it is a proxy. HAProxy can count ten entries from the end.
print_proxy_rules() {
	[ "$proxies" ] || return 0
	is_route="{ var(txn.owner) -m str $key }"
	without_port='regsub("^\[(.*)\](:[0-9]+)?$","\1"),regsub("^([0-9.]+):[0-9]+$","\1")'
	# A visitor's open quote would join the entries that the proxies have appended.
	cat <<-END
		acl proxy.$key var(txn.entry) -m ip $proxies
		http-request set-var(txn.trusted) bool(1) if $is_route { src $proxies }
		http-request replace-header x-forwarded-for '^.*"[^,]*(.*)' 'unknown\1' if $is_route trusted
		http-request set-var(txn.entry) src if $is_route trusted
	END
	for place in 1 2 3 4 5 6 7 8 9 10; do
		printf '%s %s\n' "http-request set-var(txn.entry) 'req.hdr(x-forwarded-for,-$place),$without_port'" \
			"if $is_route proxy.$key plain_entry"
	done
	echo "http-request set-var(txn.visitor) var(txn.entry) if $is_route !proxy.$key plain_entry valid_entry"
}
# HAProxy also takes the start of a longer text for an address.
print_visitor_rules() {
	cat <<-'END'
		acl trusted var(txn.trusted) -m found
		acl plain_entry var(txn.entry) -m reg -i '^([0-9]{1,3}[.]){3}[0-9]{1,3}$' '^[0-9a-f]*:[0-9a-f:.]+$'
		acl valid_entry var(txn.entry) -m ip 0.0.0.0/0 ::/0
	END
	each_route print_proxy_rules
}
# The visitor's address, or else the peer's. A malformed request is logged without running any rule.
visitor='%[src,concat(/,txn.visitor),word(-1,/)]'
