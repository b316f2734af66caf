# shellcheck shell=sh
# `leastconn` ignores the weights of servers that have no request from this balancer. With little traffic, a server that
# others have filled would therefore get its full share. This action draws one of those servers by weight.
print_tie_action() {
	cat <<-'END'
		core.register_action("break-tie", { "http-req" }, function(txn)
			local backend, total = txn.f:be_name(), 0
			if txn.f:be_conn(backend) > txn.f:nbsrv(backend) then return end
			for name, server in pairs(core.backends[backend].servers) do
				local stats = server:get_stats()
				if stats.status == "UP" and stats.scur == 0 and stats.weight > 0 then
					total = total + stats.weight
					if math.random(total) <= stats.weight then txn:set_var("txn.idle", name) end
				end
			end
		end)
	END
}
