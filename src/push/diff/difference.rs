//! The kinds of difference between two releases, and their descriptions.

use std::fmt;

use super::grants::Account;
use super::site::SiteChange;
use crate::state::manifest::Step;
use crate::types::{MeshName, NodeName, ServiceName};

/// A difference between a machine's acknowledged and desired release.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "what")]
pub enum Difference {
    /// A service is added.
    Comes {
        /// The service.
        service: ServiceName,
        /// The number of files.
        files: usize,
    },
    /// A service is removed.
    Leaves {
        /// The service.
        service: ServiceName,
    },
    /// The entries of a grant list change.
    Grants {
        /// The provider.
        provider: ServiceName,
        /// The accounts added.
        added: Vec<Account>,
        /// The accounts removed.
        removed: Vec<Account>,
    },
    /// A consumer's account is added, replaced or removed.
    Binding {
        /// The service.
        service: ServiceName,
        /// The provider.
        provider: ServiceName,
        /// The new generation, or null if the binding is removed.
        generation: Option<u32>,
    },
    /// A binding keeps its account, but its host, port or permissions change.
    Rebound {
        /// The service.
        service: ServiceName,
        /// The provider.
        provider: ServiceName,
    },
    /// A grant list's text changes, but its accounts do not.
    List {
        /// The provider.
        provider: ServiceName,
    },
    /// An unchanged grant list is reloaded, because the provider left another machine that may share its accounts.
    Reload {
        /// The provider.
        provider: ServiceName,
    },
    /// Files of a service change.
    Files {
        /// The service.
        service: ServiceName,
        /// The number of files.
        changed: usize,
    },
    /// Only the owner or mode of files changes.
    Access {
        /// The service.
        service: ServiceName,
        /// The number of files.
        files: usize,
    },
    /// The site's identity, peers or certificate authorities change.
    Site {
        /// The service that the site is delivered as.
        service: ServiceName,
        /// The changes.
        changes: Vec<SiteChange>,
    },
    /// Commands of a service change.
    Commands {
        /// The service.
        service: ServiceName,
        /// Any of `test`, `migrate`, `load`, `verify`, `apply`, `check` and `remove`.
        steps: Vec<String>,
    },
    /// Timeouts, `wait`, or a provider's host or settings change.
    Settings {
        /// The service.
        service: ServiceName,
        /// Any of `time limits`, `version`, `wait`, `host` and `provides`.
        of: Vec<String>,
    },
    /// An unchanged service is reapplied: it was forgotten, the machine lost its token, or the machine was sent to at
    /// another location in between.
    Again {
        /// The service.
        service: ServiceName,
    },
    /// A newer grant list stayed loaded after a rollback and is not part of a release yet.
    Stayed {
        /// The provider.
        provider: ServiceName,
    },
    /// `grid forget` marked a service as gone from the machine.
    Forgotten {
        /// The service.
        service: ServiceName,
    },
    /// The acknowledged release has a different mesh name.
    OtherMesh {
        /// The previous name.
        was: MeshName,
    },
    /// The acknowledged release has a different machine name.
    OtherMachine {
        /// The previous name.
        was: NodeName,
    },
    /// The acknowledged release has a different manifest format.
    OtherFormat,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Comes { service, files } => {
                write!(f, "{service} added, {}", count(*files, "file"))
            }
            Self::Leaves { service } => write!(f, "{service} removed"),
            Self::Grants {
                provider,
                added,
                removed,
            } => {
                write!(f, "grants of {provider}:")?;
                for account in added {
                    write!(f, " +{account}")?;
                }
                for account in removed {
                    write!(f, " -{account}")?;
                }
                if added.is_empty() && removed.is_empty() {
                    write!(f, " permissions changed")?;
                }
                Ok(())
            }
            Self::Binding {
                service,
                provider,
                generation: Some(generation),
            } => write!(f, "{service} gets generation {generation} of {provider}"),
            Self::Binding {
                service, provider, ..
            } => write!(f, "{service} no longer uses {provider}"),
            Self::Rebound { service, provider } => {
                write!(f, "binding of {service} to {provider} changed")
            }
            Self::List { provider } => write!(f, "grant list of {provider} changed"),
            Self::Reload { provider } => write!(
                f,
                "{provider} left another machine, so its grant list needs reloading"
            ),
            Self::Files { service, changed } => {
                write!(f, "{} of {service} changed", count(*changed, "file"))
            }
            Self::Access { service, files } => write!(
                f,
                "owner or mode of {} of {service} changed",
                count(*files, "file")
            ),
            Self::Site { changes, .. } => {
                for (n, change) in changes.iter().enumerate() {
                    let comma = if n == 0 { "" } else { ", " };
                    write!(f, "{comma}{change}")?;
                }
                Ok(())
            }
            Self::Commands { service, steps } => {
                let plural = if steps.len() == 1 { "" } else { "s" };
                // By the keys of the declaration: what reads a list back is the `check` of `provides`.
                let keys = steps.iter().map(|step| match step.as_str() {
                    step if step == Step::Verify.name() => "check of provides",
                    step => step,
                });
                let keys: Vec<&str> = keys.collect();
                write!(
                    f,
                    "command{plural} of {service} changed: {}",
                    keys.join(", ")
                )
            }
            Self::Settings { service, of } => {
                write!(f, "settings of {service} changed: {}", of.join(", "))
            }
            Self::Again { service } => write!(f, "{service} needs reapplying"),
            Self::Stayed { provider } => {
                write!(f, "grant list of {provider} stayed loaded after a rollback")
            }
            Self::Forgotten { service } => write!(f, "{service} was forgotten"),
            Self::OtherMesh { was } => write!(f, "mesh renamed from {was}"),
            Self::OtherMachine { was } => write!(f, "machine renamed from {was}"),
            Self::OtherFormat => f.write_str("manifest format changed"),
        }
    }
}

fn count(n: usize, what: &str) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{n} {what}{plural}")
}

impl Difference {
    /// Whether the difference concerns the service `name`.
    pub(super) fn is_of(&self, name: &ServiceName) -> bool {
        match self {
            Self::Comes { service, .. }
            | Self::Leaves { service }
            | Self::Grants {
                provider: service, ..
            }
            | Self::Binding { service, .. }
            | Self::Rebound { service, .. }
            | Self::List { provider: service }
            | Self::Reload { provider: service }
            | Self::Files { service, .. }
            | Self::Access { service, .. }
            | Self::Site { service, .. }
            | Self::Commands { service, .. }
            | Self::Settings { service, .. }
            | Self::Again { service }
            | Self::Stayed { provider: service }
            | Self::Forgotten { service } => service == name,
            Self::OtherMesh { .. } | Self::OtherMachine { .. } | Self::OtherFormat => false,
        }
    }
}
