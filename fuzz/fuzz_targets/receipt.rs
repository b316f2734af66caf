#![no_main]

// Resolves the imports of the private parser, which is included by path.
use grid::testing::types;

#[path = "../checks/receipt.rs"]
mod receipt;

libfuzzer_sys::fuzz_target!(|data: &[u8]| receipt::check(data));
