//! Operations for git.
