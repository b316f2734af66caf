//! Load signals and Kubernetes resources.

mod corpus;
mod diff;
mod get;
mod render;
