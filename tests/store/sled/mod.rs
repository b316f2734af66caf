//! The embedded store on a real disk: crash recovery, damage detection, encryption and locking.

mod crash;
mod damage;
mod encryption;
mod fixture;
mod locking;
mod rekey;
mod rekey_crash;
mod transactions;
