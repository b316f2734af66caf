# shellcheck shell=sh disable=SC2034,SC2154,SC3043
# The files that a service can recreate: those of `caches`, which a push deletes, and the disposable names, which it
# sets aside.
#
# Needs: BASICS, $svc; for all but read_caches, a newline as IFS and `set -f`
# Provides: read_caches, build_cache_test, is_cache, is_within_cache, is_named_cache, is_upload, is_derived,
#   is_disposable, is_data_file

default_caches="__pycache__/$nl*.pyc$nl.cache/$nl.pytest_cache/$nl.mypy_cache/$nl*.pid"

# Sets $caches to the patterns of $svc in the given release directories, and those of $declared_caches.
read_caches() {
	local release pattern
	caches=$default_caches${declared_caches:+$nl$declared_caches}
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

is_upload() { case /$1 in */uploads/* | */media/*) ;; *) return 1 ;; esac }
# Whether the relative path $1 derives from the code, and so must not outlive its version.
is_derived() {
	case /$1 in
	*[cC]ache/* | */.next/* | */templates_c/* | */compiled_templates/* | */framework/views/*) ;;
	# Yii publishes each bundle under a checksum.
	*/web/assets/[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]*/*) ;;
	*.tpl.php | *.pyo | *.class | *.elc) ;;
	*) return 1 ;;
	esac
	! is_upload "$1"
}
# Whether the file $1 stops neither a push nor a backup, unless it is a database.
is_disposable() {
	! is_upload "$1" || return 1
	case /$1 in */tmp/* | */temp/* | */.npm/* | */log/* | */logs/* | */runtime/debug/*) return 0 ;; esac
	case ${1##*/} in
	# LevelDB and RocksDB keep their latest writes there.
	00[0-9][0-9][0-9][0-9].log) return 1 ;;
	*.log | *.log[.-]* | error_log | access_log | php_errorlog | nohup.out | .*_history) ;;
	*.lock | *.lck | *.pid | *.sock | celerybeat-schedule*) ;;
	core | core.[0-9]* | *.core | *.dmp | *.hprof | *.heapsnapshot | erl_crash.dump) ;;
	report.????????.??????.*.json) ;;
	*) is_derived "$1" ;;
	esac
}
# Whether the delivered file $1 is data once the application has rewritten it.
is_data_file() {
	case ${1##*/} in
	*[.-]lock.json | *manifest.json | package.json | npm-shrinkwrap.json | composer.json | [jt]sconfig*.json) return 1 ;;
	*.json | *.jsonl | *.ndjson | *.csv | *.tsv | *.dat | *.db | *.sqlite | *.sqlite3) ;;
	*) return 1 ;;
	esac
}
