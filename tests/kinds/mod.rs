//! Provider kinds.

mod databases;
mod exec_options;
mod rabbitmq;
mod scripts;
