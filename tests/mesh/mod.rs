//! What a user sees of a declaration that is wrong, and that no text whatever makes the reader fall.

mod arbitrary_input;
mod files;
mod folder;
mod machines;
mod misplaced;
mod providers;
mod services;
mod signals;
mod syntax;
mod whole;
