#!/bin/sh
# Fails unless the machine's Ruby, or else the one that apt would install, meets each argument, like ">= 3.2".
set -eu
export LC_ALL=C

offered_version() {
	package=$(apt-cache depends ruby 2>/dev/null | sed -n 's/^ *Depends: \(ruby[0-9][0-9.]*\)$/\1/p')
	[ -z "$package" ] || apt-cache policy "$package" | sed -n 's/^ *Candidate: \([0-9.]*\).*/\1/p'
}

version=$(ruby -e 'print RUBY_VERSION' 2>/dev/null || offered_version)
[ -n "$version" ] || version=$(apt-get -qq update >&2 && offered_version)
[ -n "$version" ] || { echo "failed to find Ruby among the machine's packages" >&2 && exit 1; }

for condition; do
	operator=${condition% *}
	# dpkg writes strict comparisons as << and >>.
	case $operator in '<' | '>') operator=$operator$operator ;; esac
	dpkg --compare-versions "$version" "$operator" "${condition#* }" && continue
	echo "the project needs Ruby $condition, but this system has $version" >&2
	echo "add a Dockerfile, delete mesh.toml and repeat \`grid init\`;" \
		"or allow $version in the Gemfile and in \`setup\` of 0-ruby" >&2
	exit 1
done
