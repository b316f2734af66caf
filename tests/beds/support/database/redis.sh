# shellcheck shell=bash disable=SC2034
# The Redis and Valkey commands for databases.sh. The managed server has an ACL file; the other rewrites its configuration.
SHARED='prefix = "bed:shop:"'
DENIED=NOPERM
LOGIN_FAILED=WRONGPASS
HALFWAY='SETUSER bed.late'

start() {
  local options=(--loglevel verbose)
  if [ "$MANAGED" ]; then
    mkdir -p "$SERVER"
    touch "$SERVER/users.acl"
    options+=(--aclfile "$SERVER/users.acl" --acl-pubsub-default allchannels --port 0 --tls-port "$PORT"
      --tls-cert-file "$B/tls.pem" --tls-key-file "$B/tls.key" --tls-auth-clients no)
  fi
  redis_start "$SERVER" "$PORT" "${options[@]}"
}
admin() { redis_admin "$SERVER" "$@" >/dev/null; }
client() {
  local reply
  # After a failed login, redis-cli continues as the default user.
  reply=$(redis-cli -e --no-auth-warning -u "$(entry "$1" uri)" ${MANAGED:+--cacert "$B/bound/$1/certificates"} "${@:2}" 2>&1) &&
    [[ $reply != *'AUTH failed'* ]] && echo "$reply" && return
  echo "$reply" >&2
  return 1
}
put() { client "$1" SET "$(entry "$1" prefix)$2" "$3" >/dev/null; }
get() { client "$1" GET "$(entry "$1" prefix)$2"; }
read_shop() { client "$1" GET bed:shop:first; }
administer() { client "$1" FLUSHALL; }
hold() { client "$1" SUBSCRIBE "$(entry "$1" prefix)events"; }
sessions() { redis_admin "$SERVER" CLIENT LIST TYPE pubsub | sed 's/.* user=\([^ ]*\).*/\1/'; }

create_operator() { admin ACL SETUSER operator on ">$ADMIN_PASSWORD" +acl +info '+config|rewrite'; }
create_stranger() { admin ACL SETUSER "$1" on '>stranger'; }
stranger_logs_in() { admin AUTH "$1" stranger; }
delete_account() { admin ACL DELUSER "$1"; }
disable_account() { admin ACL SETUSER "$1" resetpass '>changed'; }
widen_account() { admin ACL SETUSER "$1" +set; }
read_only() { if [ "$1" = on ]; then admin REPLICAOF 127.0.0.1 "$PORT"; else admin REPLICAOF NO ONE; fi; }
half_loaded() { [[ $(redis_admin "$SERVER" ACL LIST) = *bed.late.1* ]] && ! grep -qs bed.late.1 "$SERVER"/*.{conf,acl}; }

before_rotation() { returns 1 client shop EVAL 'return redis.call("INCR", KEYS[1])' 1 bed:shop:counter; }
after_rotation() { returns 2 client shop INCR bed:shop:counter; }
declare_queue() { # NAME KEYS
  TABLES="[services.$1]
node = 'borealis'
consumes.db.client = 'rq'
apply = ['cp', '-rT', 'bindings/db', '$B/bound/queue']
${2-}"
}
has_keys() {
  returns "$1" get queue own
  returns 4 client queue GET rq:job
}
renames() {
  local TABLES
  declare_queue one && push
  put queue own 1
  client queue SET rq:job 4 >/dev/null
  declare_queue two 'renamed_from = "one"' && push
  returns bed.two.1 entry queue username
  has_keys 1
  declare_queue two && push
  has_keys 1
  declare_queue three && push
  put queue own 3
  declare_queue three 'renamed_from = "two"' && push
  has_keys 3
  declare_queue four 'renamed_from = ["two", "three"]' && push
  has_keys 3
  idle
  seen "a renamed consumer kept its prefix and its framework's keys, and one that already ran kept its own"
}
kind_steps() {
  refused "$DENIED" client shop SCAN 0
  refused "$DENIED" client shop PUBLISH elsewhere text
  refused "$DENIED" client reports PUBLISH bed:shop:events text
  CONSUMERS['browser']='prefix = "", access = "read", commands = ["scan"]'
  push
  returns 1 read_shop browser
  client browser SCAN 0 >/dev/null
  renames

  local file=$SERVER/redis.conf
  [ -z "$MANAGED" ] || file=$SERVER/users.acl
  # A link to itself fails CONFIG REWRITE, and a directory fails ACL SAVE, even for root.
  mv "$file" "$B/saved"
  if [ "$MANAGED" ]; then mkdir "$file"; else ln -s "$file" "$file"; fi
  grid 0 rotate db/browser
  push 4
  says 'the accounts would not survive a restart'
  SETTINGS="$SETTINGS, persist = false" push
  returns 1 read_shop browser
  rm -d "$file"
  mv "$B/saved" "$file"
  push
  grep -q bed.browser.2 "$file" || fail "the account was not saved"
  seen "a server that cannot save its accounts fails the push, unless persist = false"
}
