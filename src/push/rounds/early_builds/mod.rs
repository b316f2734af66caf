//! Early builds: the machines of later waves build while a wave activates or soaks.

pub(super) mod execution;
pub(super) mod planning;
