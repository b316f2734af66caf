#!/bin/sh
# The compiler wrapper of tests/run, which lints the crate while building it. `cargo clippy` would check every dependency
# a second time. The library's code is linted once, with its unit tests.
case " $* " in
*" --crate-type lib "*" incremental="*) exec "$@" ;;
# A full run repays an optimised library. A profile would optimise the tests too, which takes longer than it saves.
# At level 1, the library would call its dependencies' unoptimised copies of generic functions.
*" --crate-type lib "*) exec "$@" -C opt-level=2 -C lto=off -C debug-assertions=on ;;
esac
# The tests start thousands of processes, and relocating the debug build takes a third of each start.
[ "$(uname)" != Linux ] || set -- "$@" -C relocation-model=static
# A finding must not keep the tests from running. tests/run fails on the warnings.
exec clippy-driver "$@" --cap-lints warn
