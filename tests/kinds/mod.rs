//! Provider kinds.

mod databases;
mod exec_options;
mod partial_loads;
mod rabbitmq;
mod rotation_age;
mod scripts;
