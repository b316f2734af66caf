//! Provider kinds.

mod exec_options;
mod rabbitmq;
mod scripts;
