//! Load signals and Kubernetes resources.

mod corpus;
mod diff;
mod get;
mod provider_options;
mod render;
mod top;
