# shellcheck shell=bash
# Locates the programs that the tests use. tests/setup installs them.

REPOSITORY=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# Holds one conda-forge environment per tool.
TOOLS=${GRID_TEST_TOOLS:-$REPOSITORY/target/tools}
# No test may contact a cloud metadata address.
export AWS_EC2_METADATA_DISABLED=true
export PATH=$PATH:/usr/sbin:/sbin:$TOOLS/nextest/bin
# Loading a whole locale slows each process start.
[ "${LANG:-}" != C.UTF-8 ] || export LANG=C LC_CTYPE=C.UTF-8
# A version manager's shim takes longer to start than most of the scripts take to run.
if python=$(python3 -c 'import sys; print(sys.executable)' 2>/dev/null) && [ "$python" != "$(command -v python3)" ]; then
  PATH=${python%/*}:$PATH
fi

# Prints why a requirement is not met, or nothing.
unmet() {
  case $1 in
  # Root in an unprivileged container can create neither mounts nor namespaces.
  root) if [ "$(id -u)" != 0 ] || ! unshare --mount --net true 2>/dev/null; then echo "needs root"; fi ;;
  cgroup2) findmnt -t cgroup2 >/dev/null || echo "needs cgroup v2" ;;
  rabbitmq) [ -x /usr/lib/rabbitmq/bin/rabbitmq-server ] || echo "rabbitmq-server is not installed" ;;
  postgresql) compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || echo "postgresql is not installed" ;;
  amqp-client) [ -x "$REPOSITORY/target/beds/client/bin/python" ] || echo "the Python AMQP client is not installed" ;;
  bare) [ -e "$TOOLS/bare/.packages" ] || echo "the system of the bare machines is not installed" ;;
  bare-projects) [ -e "$TOOLS/$1/.packages" ] || echo "the system for Rails and Node is not installed" ;;
  django) [ -e "$TOOLS/bare/.django" ] || echo "Django is not installed" ;;
  bare-debian-12) [ -e "$TOOLS/$1/.django" ] || echo "Debian 12 is not installed" ;;
  bare-upgrade) [ -e "$TOOLS/bare/repo/system/Packages" ] || echo "the upgrade to Debian 13 is not downloaded" ;;
  bare-testing) [ -e "$TOOLS/$1/.packages" ] || echo "Debian testing is not installed" ;;
  bare-servers) [ -e "$TOOLS/$1/.packages" ] || echo "the system for pods and Ceph is not installed" ;;
  database-clients) [ -e "$TOOLS/$1/.packages" ] && command -v ruby >/dev/null || echo "the database clients are not installed" ;;
  rust-date) [ -x "$TOOLS/$1/bin/date" ] || echo "the date of Rust coreutils is not installed" ;;
  runtime-mirror) [ -e "$TOOLS/$1/.packages" ] || echo "the mirror of Python and Node is not built" ;;
  conda:*) [ -e "$TOOLS/${1#*:}/.packages" ] || echo "${1#*:} (conda-forge) is not installed" ;;
  cargo:*) cargo "${1#*:}" --version >/dev/null 2>&1 || echo "cargo ${1#*:} is not installed" ;;
  /*) [ -e "$1" ] || echo "$1 is not installed" ;;
  *) command -v "$1" >/dev/null || echo "$1 is not installed" ;;
  esac
}

# can_run NAME REQUIREMENT...: records a skip of NAME, and fails, unless every requirement is met.
can_run() {
  local requirement reason
  for requirement in "${@:2}"; do
    reason=$(unmet "$requirement")
    if [ -n "$reason" ]; then
      printf '%s\t%s\n' "$reason" "$1" >>"$GRID_TEST_SKIPS"
      return 1
    fi
  done
}
