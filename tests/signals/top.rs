//! `grid signals top` against a real daemon.
