# shellcheck shell=sh
# `leastconn` chooses the highest weight / (requests + 1), but puts a server without requests first, whatever its
# weight. With little traffic, a server that others have filled would therefore get most of it.
#
# While a server has no request, this action draws among all servers by the fourth power of that quotient. Similar
# servers then share sequential requests, and a full one gets too few to affect the p99 in benches/balancing.py.
# Weights differ at most tenfold, so `leastconn` is right beyond ten requests for each server.
#
# A server that fails requests at once looks idle too, so the action also draws while failures are uneven. Only then
# does a server's recent success rate scale its weight. That rate falls slowly after many successes, so the failures
# that the best server would have avoided also count as open requests. Requests that fail everywhere favour no server.
# HAProxy's `observe` would let such requests mark all servers down.
print_tie_action() {
	cat <<-'END'
		local half_life_seconds, histories = 30, {}
		-- The last result of `survey` for each backend.
		local surveys = {}

		local function count_recent(key, stats, now)
			-- `eresp` has the timeouts and closed connections.
			local failed = (stats.hrsp_5xx or 0) + (stats.eresp or 0)
			local served = (stats.hrsp_2xx or 0) + (stats.hrsp_3xx or 0)
			local last = histories[key] or { time = now, failed = 0, served = 0, failures = 0, successes = 0 }
			local decay = 0.5 ^ (math.max(now - last.time, 0) / half_life_seconds)
			-- An operator may have cleared the counters.
			local failures = (last.failures + math.max(failed - last.failed, 0)) * decay
			local successes = (last.successes + math.max(served - last.served, 0)) * decay
			histories[key] = {
				time = now, failed = failed, served = served, failures = failures, successes = successes,
			}
			return failures, successes
		end

		local function list_candidates(backend, now)
			local candidates = {}
			for name, server in pairs(core.backends[backend].servers) do
				local stats = server:get_stats()
				local failures, successes = count_recent(backend .. "/" .. name, stats, now)
				-- One assumed success restores the rate of a server that gets no requests.
				local responses = failures + successes + 1
				if stats.status == "UP" and stats.bck == 0 and stats.weight > 0 then
					table.insert(candidates, {
						name = name,
						weight = stats.weight,
						requests = stats.scur + stats.qcur,
						has_room = stats.scur < (stats.slim or math.huge),
						failures = failures,
						responses = responses,
						success_rate = 1 - failures / responses,
					})
				end
			end
			return candidates
		end

		local function survey(backend, now)
			local candidates = list_candidates(backend, now)
			local has_idle, fewest, most, best_rate = false, math.huge, 0, 0
			for _, server in ipairs(candidates) do
				has_idle = has_idle or server.requests == 0
				fewest, most = math.min(fewest, server.failures), math.max(most, server.failures)
				best_rate = math.max(best_rate, server.success_rate)
			end
			local is_uneven = most > 2 * fewest + 3
			return { time = now, candidates = candidates, has_idle = has_idle, is_uneven = is_uneven, best_rate = best_rate }
		end

		core.register_action("break-tie", { "http-req" }, function(txn)
			local backend, now = txn.f:be_name(), core.now().sec
			local usable, last = txn.f:nbsrv(backend), surveys[backend]
			local is_busy = txn.f:be_conn(backend) > 10 * usable
			-- A survey costs more than ten requests. A drain ends its reuse, since `use-server` ignores drains.
			local is_reused = is_busy and last and last.time == now and last.usable == usable
			if not is_reused then
				last = survey(backend, now)
				last.usable = usable
				surveys[backend] = last
			end
			local is_uneven = last.is_uneven
			if not is_uneven and (is_busy or not last.has_idle) then return end
			local total = 0
			for _, server in ipairs(last.candidates) do
				-- A wait for a server at its `maxconn` is better than a failure.
				if server.has_room or is_uneven then
					local weight, requests = server.weight, server.requests
					-- HAProxy would overwrite the slash of "BACKEND/SERVER" in Lua's own string.
					if is_reused then requests = txn.f:srv_conn(server.name) + txn.f:srv_queue(server.name) end
					if is_uneven then
						weight = weight * server.success_rate
						requests = requests + server.responses * (last.best_rate - server.success_rate)
					end
					local odds = (weight / (requests + 1)) ^ 4
					total = total + odds
					if math.random() * total < odds then txn:set_var("txn.drawn", server.name) end
				end
			end
		end)
	END
}
# Filters the lines of a backend. The action precedes the declared request rules, because `allow` skips all later ones.
insert_tie_rule() {
	awk -v rule="${breaks_ties:+http-request lua.break-tie}" '
		rule && $1 == "http-request" { print rule; rule = "" }
		{ print }
		END { if (rule) print rule }'
}
