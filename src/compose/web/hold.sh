# shellcheck shell=sh disable=SC2154
# The action for a request whose backend has no healthy server. Health checks and agents never take a web service down.
#
# While grid has drained the last server, the request waits for as long as the mark holding.KEY says. Otherwise it goes
# to a server that accepts connections and is not drained, or waits 5 s for a crashed process to return.
# Lua in HAProxy 2.6 does not see the servers that were added at run time, so the action asks a read-only socket.
print_hold_action() {
	echo "local run = '$run'"
	cat <<-'END'
		local function ask(command, separator)
			local socket, rows = core.tcp(), {}
			socket:settimeout(1)
			local is_sent = socket:connect("unix@" .. run .. "/states.sock") and socket:send(command .. "\n")
			local answer = is_sent and socket:receive("*a") or ""
			socket:close()
			for line in answer:gmatch("[^\n]+") do table.insert(rows, core.tokenize(line, separator)) end
			return rows
		end

		local function find_fallbacks(backend)
			local is_in_service, healthy, names = {}, {}, {}
			for _, row in ipairs(ask("show servers state " .. backend, " ")) do
				local name, health, admin, weight, agent = row[4], row[6], row[7], row[8], row[15]
				if admin == "0" and (weight ~= "0" or agent ~= "0") then
					is_in_service[name] = true
					if health == "2" then table.insert(healthy, name) end
				end
			end
			if healthy[1] then return healthy end
			for _, row in ipairs(ask("show stat " .. backend .. " 4 -1", ",")) do
				local name, check, status = row[2], row[37] or "", row[38]
				-- A hop answers 425 for a process that refuses connections.
				if is_in_service[name] and check:find("L7") and status ~= "425" then table.insert(names, name) end
			end
			return names
		end

		local caches = {}
		local function choose_fallback(backend)
			local clock = core.now()
			local now = clock.sec + clock.usec / 1e6
			if not caches[backend] or math.abs(now - caches[backend].time) > 1 then
				caches[backend] = { time = 0, names = {} }
			end
			local cache = caches[backend]
			if now - cache.time > 0.1 then
				cache.time = now
				cache.names = find_fallbacks(backend)
			end
			return cache.names[1] and cache.names[math.random(#cache.names)]
		end

		local function read_hold(backend)
			local mark = io.open(run .. "/holding." .. backend)
			if not mark then return nil end
			local _, seconds = mark:read("n", "n")
			mark:close()
			return seconds or 60
		end

		core.register_action("hold", { "http-req" }, function(txn)
			local backend, waited, limit = txn:get_var("txn.backend"), 0, 5
			while waited < limit do
				local stopping = txn.f:stopping()
				if txn.f:nbsrv(backend) > 0 or stopping == 1 or stopping == true then return end
				local hold = read_hold(backend)
				local fallback = not hold and choose_fallback(backend)
				if fallback then
					txn:set_var("txn.fallback", fallback)
					return
				end
				limit, waited = hold or limit, waited + 0.05
				core.msleep(50)
			end
		end)
	END
}
