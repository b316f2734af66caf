//! Operations for lint.
