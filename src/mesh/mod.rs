//! The declaration: the desired state of every machine in a mesh.
//!
//! [`load()`] parses and validates it. In a loaded [`Mesh`], every referenced name is declared, every path is safe,
//! and no services wait for each other in a cycle.

mod diagnostics;
mod edit;
mod load;
mod model;
mod name_setting;
mod parse;
mod store_setting;
mod tree;
mod validate;

pub use diagnostics::{Diagnostic, DiagnosticKind, Diagnostics, Position};
pub use edit::{EditError, set_hold, set_nodes};
pub use load::{LoadError, Loaded, load, load_to_check, this_version};
pub(crate) use load::{SourceNeed, load_as, reload};
pub use model::policy::{DeployPolicies, DeployPolicy, WaveSize};
pub use model::provider_options::{ProviderOptions, ScrapeAuth};
pub use model::select::{SelectError, Selector, select};
pub use model::variables::{Values, Variables};
pub use model::{
    Become, Consumption, CourierKind, FileContent, FileDeclaration, FileMode, FilePath, Hold,
    Limits, Location, Mesh, Move, Node, Owner, Provides, Recipient, Resources, SITE_SERVICE,
    SecretSource, Service, ServiceSignals, Signals, SiteFiles,
};
pub(crate) use model::{
    BecomePassword, application, caches, drain, engine_option, firewall, image, is_network_service,
    persist, runtime, setup, supervisor, tunnel, web,
};
pub(crate) use name_setting::declared_name;
pub(crate) use parse::environment::list as environments;
pub(crate) use parse::names::names_in;
pub use parse::names::{Names, ServiceNames};
pub use parse::raw::schema::schema;
pub(crate) use parse::source::require_environment;
pub use parse::strings::reason as hold_reason;
pub(crate) use parse::web::is_domain;
pub(crate) use parse::{calendar, corrections, strings};
pub(crate) use store_setting::declared_store;
pub(crate) use tree::{
    DockerIgnore, EmptySubmodule, Gap, GitignoreSource, IgnoredFile, SourceDirectory,
    fetch_submodule_command, lfs,
};
