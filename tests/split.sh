# shellcheck shell=bash disable=SC2034 # tests/run reads both lists
# Divides CI between `tests/run` and `tests/run rest`. Each part runs the complement of the other's list.

# The beds of `tests/run`: an account on another machine, both transports of signals, and a project on a bare machine.
# `tests/setup core` installs their requirements.
CORE_BEDS=(django three-sites sites-gossip built-store-cross-node)

# The Rust modules of `tests/run rest`. Each is expensive, and its feature has other tests in `tests/run`.
REST_MODULES=(
  cli::backups::{buckets,interruptions,layouts,listings,retention,slow_buckets,snapshots,versions}::
  cli::errors::
  cli::managed_servers::
  cli::runtime::failures::
  delivery::{receive,receive_crash,manifests_crash}::
  push::{controller_faults,data_simulation}::
  store::{s3,etcd,restore}::
)
