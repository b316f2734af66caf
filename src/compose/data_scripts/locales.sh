# shellcheck shell=sh
# Installs glibc locales for a running PostgreSQL server. The server has mapped the locale archive, and would see an
# addition only after a restart. So a locale gets a directory, and /etc/locale.gen keeps it across upgrades of glibc.
supported_locales=/usr/share/i18n/SUPPORTED

# Prints "NAME CHARSET" for the locale $1, whose character set has several spellings.
find_supported_locale() {
	wanted=$1 awk '
		function plain(name) { gsub(/-/, "", name); return tolower(name) }
		{ with_charset = $1; sub(/@|$/, "." $2 "&", with_charset); wanted = plain(ENVIRON["wanted"]) }
		wanted == plain($1) || wanted == plain(with_charset) { print; exit }' $supported_locales
}

# Reads the names. The load reports a locale that is still missing.
install_locales() (
	[ "$(id -u)" = 0 ] && [ -f $supported_locales ] || exit 0
	umask 022
	while read -r wanted; do
		entry=$(find_supported_locale "$wanted") || exit
		[ "$entry" ] || continue
		name=${entry% *}
		error=$(localedef --no-archive -i "${name%.*}" -f "${entry#* }" "$name" 2>&1) ||
			fail "failed to install the locale $name: $error"
		grep -qsxF "$entry" /etc/locale.gen || printf '\n%s\n' "$entry" >>/etc/locale.gen || exit
		sync -f /usr/lib/locale /etc/locale.gen || exit
		note "installed the locale $name"
	done
)
