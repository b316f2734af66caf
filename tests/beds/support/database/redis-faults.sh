# shellcheck shell=bash disable=SC2034
# The Redis and Valkey cases of database-faults.sh.
KIND_CASES='unknown_command lost_mark_with_prefix saved_accounts included_users delivered_configuration'

remove_mark() { admin ACL SETUSER "$1" clearselectors; }

unknown_command() {
  CONSUMERS+=(['typo']='commands = ["scna"]' ['correct']='commands = ["scan"]')
  push 4
  matches 'the server rejected the permissions of bed.typo.1: .*Unknown command'
  client correct SCAN 0 >/dev/null
  is_known
  unset 'CONSUMERS[typo]' 'CONSUMERS[correct]'
  push
  seen "an unknown command failed only the consumer that declared it"
}

restart() {
  admin SAVE
  server_stop "$SERVER"
  start
}

lost_mark_with_prefix() {
  CONSUMERS+=(['web']='prefix = "web:"' ['whole']='prefix = "", access = "read"')
  push
  remove_mark bed.web.1
  remove_mark bed.whole.1
  unset 'CONSUMERS[web]' 'CONSUMERS[whole]'
  push 4
  says 'account bed.web.1 may still be open'
  says 'account bed.whole.1 may still be open'
  delete_account bed.web.1
  delete_account bed.whole.1
  push
  seen "an account with a declared prefix and without its mark was named"
}

saved_accounts() {
  local user SETTINGS="$SETTINGS, persist = false"
  user=$(entry shop username)
  remember shop
  grid 0 rotate db/shop --cut
  for _ in first again; do
    push 4
    says "a restart would reopen the closed accounts $user; delete the \`user\` lines with grid.bed.db from $SERVER/redis.conf"
  done
  sed -i '/^user .*grid\.bed\.db/d' "$SERVER/redis.conf"
  push
  restart
  refused "$LOGIN_FAILED" get old first
  SETTINGS=${SETTINGS%, persist*} push
  seen "with persist = false, a closed account that remained in redis.conf was named"
}

included_users() {
  mkdir "$SERVER/conf.d"
  echo "include $SERVER/conf.d/*.conf" >>"$SERVER/redis.conf"
  echo 'maxmemory-samples 6' >"$SERVER/conf.d/memory.conf"
  restart
  grid 0 rotate db/shop
  push

  echo "include \"$SERVER/users\"" >"$SERVER/conf.d/nested.conf"
  echo 'user monitor on nopass +ping' >"$SERVER/users"
  restart
  cp "$SERVER/redis.conf" "$B/before"
  remember shop
  grid 0 rotate db/shop --cut
  push 4
  says "the included file $SERVER/users has a \`user\`"
  says aclfile
  says "a restart would reopen the closed accounts $(entry old username)"
  refused "$LOGIN_FAILED" get old first
  is_known
  cmp "$B/before" "$SERVER/redis.conf"
  restart
  rm "$SERVER/conf.d/nested.conf"
  push
  seen "a configuration that includes users was not rewritten, and the server still starts"
}

delivered_configuration() {
  local main=$SERVER
  local SERVER=$B/second
  mkdir "$SERVER"
  touch "$SERVER/users.acl"
  echo 'maxmemory-samples 6' | tee "$SERVER/redis.conf" >"$MESH/redis.conf"
  redis_start "$SERVER" $((PORT + 1))
  local TABLES
  TABLES=$(printf '[services.cache]\nnode = "atlas"\nprovides = { %s }\nfiles = [{ path = "%s", source = "redis.conf" }]\n%s' \
    "$(server_provides "$SERVER")" "$SERVER/redis.conf" $'[services.cached]\nnode = "borealis"\nconsumes = ["cache"]')
  SERVER=$main push 4
  says "CONFIG REWRITE is unsafe, because grid delivers $SERVER/redis.conf"
  cmp "$MESH/redis.conf" "$SERVER/redis.conf"
  server_stop "$SERVER"
  echo "aclfile $SERVER/users.acl" | tee -a "$SERVER/redis.conf" >>"$MESH/redis.conf"
  redis_start "$SERVER" $((PORT + 1))
  SERVER=$main push
  SERVER=$main push
  silent drifted
  grep -q bed.cached.1 "$SERVER/users.acl" || fail "the account was not saved"
  seen "a delivered configuration was not rewritten, and works with an aclfile"
}
