//! Compares two manifests and describes the differences.

mod compare;

use std::fmt;

use crate::compose::manifest::Step;
use crate::words::{MeshName, NodeName, ServiceName};
pub use compare::differences;

/// An account added to or removed from a grant list.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Account {
    /// The consumer.
    pub consumer: ServiceName,
    /// The account's generation.
    pub generation: u32,
    /// Whether the consumer has another generation in either list. If so, generation 1 is printed explicitly.
    #[serde(skip)]
    #[schemars(skip)]
    pub is_one_of_several: bool,
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.consumer)?;
        if self.generation > 1 || self.is_one_of_several {
            write!(f, " (generation {})", self.generation)?;
        }
        Ok(())
    }
}

/// A change to a machine's site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SiteChange {
    /// The site switches to the identity with this number.
    Identity(u32),
    /// The peer list gains newly minted identities.
    Peers,
    /// The peer list changes otherwise: sites are added or removed, addresses change, or old pins are dropped.
    List,
    /// The trusted certificate authorities change.
    Authorities,
}

impl fmt::Display for SiteChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identity(number) => write!(f, "its site gets identity {number}"),
            Self::Peers => f.write_str("its site hears of renewed identities"),
            Self::List => f.write_str("its site's list of sites changed"),
            Self::Authorities => f.write_str("its site's certificate authorities changed"),
        }
    }
}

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
        /// Any of `test`, `load`, `verify`, `apply`, `check` and `remove`.
        steps: Vec<String>,
    },
    /// Timeouts, `wait`, or a provider's host or settings change.
    Settings {
        /// The service.
        service: ServiceName,
        /// Any of `time limits`, `wait`, `host` and `provides`.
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
                write!(f, "{service} comes, {}", count(*files, "file"))
            }
            Self::Leaves { service } => write!(f, "{service} leaves"),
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
                    write!(f, " what accounts may do")?;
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
                write!(f, "{service} gets other settings of {provider}")
            }
            Self::List { provider } => write!(f, "the list of {provider} is written otherwise"),
            Self::Reload { provider } => write!(
                f,
                "{provider} left another machine, so its list is loaded again"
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
            Self::Again { service } => write!(f, "{service} is put in force again"),
            Self::Stayed { provider } => write!(
                f,
                "the list of {provider} stayed when the rest was rolled back"
            ),
            Self::Forgotten { service } => write!(f, "{service} was taken as gone from it"),
            Self::OtherMesh { was } => write!(f, "it was sent to as part of the mesh {was}"),
            Self::OtherMachine { was } => write!(f, "it was sent to as {was}"),
            Self::OtherFormat => f.write_str("another grid composed what it holds"),
        }
    }
}

fn count(n: usize, what: &str) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{n} {what}{plural}")
}

impl Difference {
    /// Whether the difference concerns the service `name`.
    fn is_of(&self, name: &ServiceName) -> bool {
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
