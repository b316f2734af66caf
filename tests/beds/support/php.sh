# shellcheck shell=bash
# examples/php on the bare machine `box`, without HTTPS. Source it after bare.sh.

edit() { sed -i "$1" "$MESH/mesh.toml"; }
copy_example() {
  grid 0 init "$B/fresh"
  cp -a "$REPOSITORY/examples/php/." "$MESH"
  edit "s/10\.0\.0\.10/$(address box)/; s/^email = .*/https = false/"
}
visit() { get box "$1" --max-time 90 --header "Host: shop.example" "${@:2}"; } # PATH [OPTION…]
greeting() { visit / | cut -d, -f1; }
