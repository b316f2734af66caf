//! Selects machines by name or `@tag`.

use std::collections::BTreeSet;

use super::Mesh;
use crate::types::{NodeName, Tag, nearest};

/// One machine, or all machines with a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Selector {
    /// A machine.
    Node(String),
    /// `@tag`.
    Tag(String),
}

impl std::str::FromStr for Selector {
    type Err = std::convert::Infallible;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(match text.strip_prefix('@') {
            Some(tag) => Self::Tag(tag.to_owned()),
            None => Self::Node(text.to_owned()),
        })
    }
}

impl std::fmt::Display for Selector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Node(name) => f.write_str(name),
            Self::Tag(tag) => write!(f, "@{tag}"),
        }
    }
}

/// A selector matched no machine. This is a usage error rather than an empty selection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SelectError {
    /// No such machine.
    #[error("unknown machine {name}{}", nearest.as_ref().map(|n| format!("; did you mean {n}?")).unwrap_or_default())]
    UnknownNode {
        /// The requested name.
        name: String,
        /// A similar name, if any.
        nearest: Option<String>,
    },
    /// No machine has the tag.
    #[error("no machine has the tag @{tag}{}", nearest.as_ref().map(|n| format!("; did you mean @{n}?")).unwrap_or_default())]
    UnknownTag {
        /// The requested tag.
        tag: String,
        /// A similar tag, if any.
        nearest: Option<String>,
    },
}

/// The machines that match any of the selectors.
pub fn select(mesh: &Mesh, selectors: &[Selector]) -> Result<BTreeSet<NodeName>, SelectError> {
    let mut chosen = BTreeSet::new();
    for selector in selectors {
        match selector {
            Selector::Node(name) => match mesh.nodes.get_key_value(name.as_str()) {
                Some((name, _)) => {
                    chosen.insert(name.clone());
                }
                None => {
                    return Err(SelectError::UnknownNode {
                        name: name.clone(),
                        nearest: nearest(name, mesh.nodes.keys().map(NodeName::as_str)),
                    });
                }
            },
            Selector::Tag(tag) => {
                let before = chosen.len();
                let carrying = mesh
                    .nodes
                    .values()
                    .filter(|node| node.tags.contains(tag.as_str()));
                let mut any = false;
                for node in carrying {
                    any = true;
                    chosen.insert(node.name.clone());
                }
                if !any && chosen.len() == before {
                    let tags: BTreeSet<&str> = mesh
                        .nodes
                        .values()
                        .flat_map(|node| node.tags.iter().map(Tag::as_str))
                        .collect();
                    return Err(SelectError::UnknownTag {
                        tag: tag.clone(),
                        nearest: nearest(tag, tags.into_iter()),
                    });
                }
            }
        }
    }
    Ok(chosen)
}
