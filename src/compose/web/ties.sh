# shellcheck shell=sh
# `leastconn` chooses the highest weight / (requests + 1), but puts a server without requests first, whatever its
# weight. With little traffic, a server that others have filled would therefore get most of it.
#
# While a server has no request, this action draws among all servers by the fourth power of that quotient. Similar
# servers then share sequential requests, and a full one gets too few to affect the p99 in benches/balancing.py.
# Weights differ at most tenfold, so `leastconn` is right beyond ten requests for each server.
print_tie_action() {
	cat <<-'END'
		core.register_action("break-tie", { "http-req" }, function(txn)
			local backend = txn.f:be_name()
			if txn.f:be_conn(backend) > 10 * txn.f:nbsrv(backend) then return end
			local total, drawn, has_idle = 0, nil, false
			for name, server in pairs(core.backends[backend].servers) do
				local stats = server:get_stats()
				local has_room = stats.scur < (stats.slim or math.huge)
				if stats.status == "UP" and stats.bck == 0 and stats.weight > 0 and has_room then
					local odds = (stats.weight / (stats.scur + 1)) ^ 4
					total = total + odds
					if math.random() * total < odds then drawn = name end
					has_idle = has_idle or stats.scur == 0
				end
			end
			if has_idle then txn:set_var("txn.drawn", drawn) end
		end)
	END
}
