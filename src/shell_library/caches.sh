# shellcheck shell=sh disable=SC2034,SC2154,SC3043
# Matches paths with `caches`, the files that a service can recreate.
#
# Needs: BASICS, $svc; for all but read_caches, a newline as IFS and `set -f`
# Provides: read_caches, build_cache_test, is_cache, is_within_cache, is_named_cache

default_caches="__pycache__/$nl*.pyc$nl.cache/$nl.pytest_cache/$nl.mypy_cache/$nl*.pid"

# Sets $caches to the patterns of $svc in the given release directories.
read_caches() {
	local release pattern
	caches=$default_caches
	for release; do
		[ -f "$release/commands/$svc/caches" ] || continue
		while IFS= read -r pattern || [ "$pattern" ]; do caches=$caches$nl$pattern; done <"$release/commands/$svc/caches"
	done
}
# Sets $cache_test to an expression of find that matches $caches, with one word on each line.
build_cache_test() {
	local pattern test alternatives="-path$nl-"
	for pattern in $caches; do
		case $pattern in /*) test=-path pattern=.$pattern ;; *) test=-name ;; esac
		case $pattern in */) test=-type${nl}d$nl$test pattern=${pattern%/} ;; esac
		alternatives=$alternatives$nl-o$nl$test$nl$pattern
	done
	cache_test="($nl$alternatives$nl)"
}
# Whether the relative path $1, with a trailing slash for a directory, matches one of $caches.
is_cache() {
	local pattern subject
	for pattern in $caches; do
		case $pattern in /*) subject=/$1 ;; *) subject=${1%/} && subject=${subject##*/}${1#"${1%/}"} ;; esac
		# shellcheck disable=SC2254 # a pattern
		case $subject in $pattern | $pattern/) return 0 ;; esac
	done
	return 1
}
# Whether the relative path $1 or one of its parent directories matches $caches.
is_within_cache() {
	local path="$1"
	until is_cache "$path"; do
		path=${path%/}
		case $path in */*) path=${path%/*}/ ;; *) return 1 ;; esac
	done
}
is_named_cache() { has_line "$caches" "/$1" || has_line "$caches" "$1"; }
