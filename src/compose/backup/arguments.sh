# shellcheck shell=sh disable=SC1090,SC2034,SC2154
# Starts a script of `grid backup` for the job: ROOT SERVICE ACTION ITEM. The job reads only the live copy.
GRID_RELEASE=$1/current service=$2 action=$3 items=$4
export GRID_RELEASE
copy=live tag="" is_forced="" parent="" subpath="" excluded="" declared_persist=""
owner="" has_image="" declared_caches="" request_templates=""
. "${0%/*}/source.$service"
store=$(cut -d- -f1 "$1/token")
