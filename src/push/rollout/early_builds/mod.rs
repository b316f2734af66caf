//! Early builds: the machines of later waves build while a wave activates or soaks.

pub(in crate::push) mod execution;
pub(in crate::push) mod planning;
