//! Loading and validation of declarations.

mod arbitrary_input;
mod extensions;
mod files;
mod folder;
mod machines;
mod misplaced;
mod providers;
mod services;
mod signals;
mod syntax;
mod whole;
