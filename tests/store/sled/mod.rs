//! The embedded store as a person's disk sees it: what is kept through deaths, what damage is told, what a thief
//! can read, and who may write.

mod crash;
mod damage;
mod encryption;
mod fixture;
mod locking;
mod rekey;
mod rekey_crash;
mod scale;
mod transactions;
