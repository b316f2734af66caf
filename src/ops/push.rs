//! Operations for push.
