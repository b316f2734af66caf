# shellcheck shell=sh
# Removes the units, accounts and data that a run has left on a bare machine.
systemctl stop 'grid.*' 'grid-watch.*' 'peer.*'
find /etc/systemd/system \( -name 'grid.*' -o -name 'grid-watch.*' -o -name 'peer.*' \) -prune -exec rm -r {} +
rm -rf /var/lib/grid /run/grid.* /etc/peer.*
case $(hostname) in
rabbitmq)
  rabbitmqctl eval '[rabbit_vhost:delete(V, <<"bench">>) || V <- rabbit_vhost:list_names()],
    [rabbit_auth_backend_internal:delete_user(U, <<"bench">>)
      || [{user, U} | _] <- rabbit_auth_backend_internal:list_users(), U =/= <<"guest">>].'
  rm -rf /var/lib/rabbitmq/mnesia/rabbit@template*
  ;;
postgresql)
  runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 <<'END'
SELECT format('DROP DATABASE %I', datname) FROM pg_database WHERE oid >= 16384 \gexec
SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE oid >= 16384 \gexec
END
  ;;
esac
