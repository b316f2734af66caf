//! Couriers and the script that runs on a machine.

mod failure_output;
mod large_files;
mod machine_faults;
mod manifests;
mod manifests_crash;
mod new_hosts;
mod passphrase;
mod power_loss;
mod receive;
mod receive_crash;
mod ssh;
mod ssh_config;
mod sudo;
mod transfer;
mod trust;
mod unpacking;
mod unreachable;
