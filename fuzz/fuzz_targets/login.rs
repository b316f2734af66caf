#![no_main]

// Resolves the imports of the private handshakes, which are included by path.
use grid::testing::types;

#[path = "../checks/login.rs"]
mod login;

libfuzzer_sys::fuzz_target!(|data: &[u8]| login::check(data));
