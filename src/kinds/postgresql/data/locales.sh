# shellcheck shell=sh disable=SC2154,SC2034
# Finds the locales of a description that this server lacks. Only a forced restore replaces one.

define_has_locale="CREATE FUNCTION pg_temp.has_locale(name text) RETURNS bool STRICT LANGUAGE plpgsql AS \$\$
	BEGIN RETURN set_config('lc_time', name, true) IS NOT NULL;
	EXCEPTION WHEN invalid_parameter_value THEN RETURN false; END \$\$;"
money_locale="SELECT d->>'lc_monetary' FROM $description"
setting_locales="$money_locale UNION SELECT value FROM $settings WHERE starts_with(name, 'lc_')"

# Prints those results of the query $1 that are missing.
missing_locales() {
	sql "$with_details $define_has_locale SELECT name FROM ($1) used (name) WHERE NOT pg_temp.has_locale(name)"
}

on_locales() {
	read_description
	missing_locales "$setting_locales
		UNION SELECT m[1] FROM $description, regexp_matches(d->>'options', 'LC_[A-Z]+ ''([^'']+)', 'g') m
		UNION SELECT c->>1 FROM $description, jsonb_array_elements(d->'collations') c
		UNION SELECT jsonb_array_elements_text(d->'locales') FROM $description"
}

# $1 is the server's error, or the names.
accept_missing_locale() {
	cause="this server lacks a locale of $db ($(printf '%s\n' "${1#*ERROR:  }" | sed 1q))"
	remedy="install it and restart PostgreSQL"
	[ "$action" = preflight ] || remedy="$remedy, or accept the nearest one with \`grid restore --force\`"
	[ "${is_forced-}" ] || fail "$cause; $remedy"
	note "$cause, so the nearest one replaces it, and ${2:-text may sort differently}"
}

# A dump has amounts of money as text. The locale C would read 1.234 pesos as 1.23, so it replaces only its own format.
replace_setting_locales() {
	missing=$(missing_locales "$setting_locales") || return
	[ "$missing" ] || return 0
	money=$(missing_locales "$money_locale") || return
	case ${money%.*} in
	"" | C | en_US | en_CA | en_AU | en_NZ) ;;
	*) fail "this server lacks the locale $money, in which $db has amounts of money; install it and restart PostgreSQL" ;;
	esac
	accept_missing_locale "$(one_line "$missing")" "values may be formatted differently"
	details=$(sql "$with_details $define_has_locale
		SELECT encode(convert_to((d || jsonb_build_object(
			'lc_monetary', CASE WHEN NOT pg_temp.has_locale(d->>'lc_monetary') THEN 'C' ELSE d->>'lc_monetary' END,
			'settings', ARRAY(SELECT s FROM jsonb_array_elements(d->'settings') s
				WHERE pg_temp.has_locale(substring(s->>1 FROM '^lc_[a-z]+=(.*)')) IS NOT FALSE)
		))::text, 'UTF8'), 'hex') FROM $description") || return
	use_details
}
