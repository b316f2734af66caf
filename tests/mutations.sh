#!/bin/sh
# Checks that the simulation fails when any one clause of the rules is removed, and prints a table of results.
#   tests/mutations.sh [HISTORIES] [CLAUSE...]       (1000, all)   needs python3 and cargo; SCRATCH is where the copy is built
set -eu
cd "$(dirname "$0")/.."
exec python3 -B tests/mutations/run.py "${SCRATCH:-target/mutations}" "$@"
