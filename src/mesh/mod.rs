//! The declaration: the desired state of every machine in a mesh.
//!
//! [`load()`] parses and validates it. In a loaded [`Mesh`], every referenced name is declared, every path is safe,
//! and no services wait for each other in a cycle.

pub(crate) mod diagnostics;
pub(crate) mod edit;
pub(crate) mod faults;
mod load;
pub(crate) mod model;
mod name_setting;
pub(crate) mod parse;
pub(crate) mod persist_directories;
mod store_setting;
mod tree;
mod validate;

pub use diagnostics::Diagnostics;
pub(crate) use diagnostics::{Diagnostic, DiagnosticKind};
pub(crate) use edit::{EditError, set_hold, set_nodes};
pub(crate) use load::{
    CheckoutState, SourceNeed, load_as, load_to_check, load_with, reload, this_version,
};
pub use load::{Loaded, load};
pub(crate) use model::policy::{DeployPolicies, DeployPolicy, WaveSize};
pub(crate) use model::provider_options::{ProviderOptions, ScrapeAuth};
pub(crate) use model::select::{SelectError, Selector, select};
pub(crate) use model::variables::Variables;
pub(crate) use model::{
    Become, BecomePassword, Consumption, CourierKind, FileContent, FileDeclaration, FileMode,
    FilePath, Hold, Limits, Move, Node, Owner, Provides, Resources, SITE_SERVICE, SecretSource,
    Service, Signals, application, backup, caches, copies, drain, engine_option, env_text,
    firewall, image, is_generated_service, is_unattended_service, links, notify, persist, runtime,
    setup, supervisor, tunnel, web,
};
pub use model::{Mesh, Recipient};
pub(crate) use name_setting::declared_name;
pub(crate) use parse::environment::list as environments;
pub(crate) use parse::names::{Names, ServiceNames, names_in};
pub(crate) use parse::raw::schema::schema;
pub(crate) use parse::source::require_environment;
pub(crate) use parse::strings::reason as hold_reason;
pub(crate) use parse::web::is_domain;
pub(crate) use parse::{calendar, corrections, strings};
pub(crate) use store_setting::declared_store;
pub(crate) use tree::{
    DockerIgnore, EmptySubmodule, Gap, GitignoreSource, IgnoredFile, SourceDirectory,
    fetch_submodule_command, lfs,
};
