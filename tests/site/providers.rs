//! The metrics of known providers become signals without a mapping, locally and at a peer.
