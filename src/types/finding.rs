//! The observations of a push, probe, backup, restore or move. Text, JSON and metrics all render this one type.

use std::fmt::{self, Display};

use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Serialize};

use super::{NodeName, ServiceName};

/// Precedes the remedy in a script's line. Sanitized text has no tab, and shows this as an ordinary semicolon.
pub(crate) const REMEDY_SEPARATOR: &str = ";\t";

/// The weight of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Severity {
    /// A lasting failure, which makes its service unhealthy.
    Fault,
    /// A recent failure, a likely mistake, or a condition that may lead to a failure.
    Warning,
    /// An unreached peer that is on hold, is not deployed yet, or may be starting.
    Expected,
    /// Information.
    Note,
}

/// Users select by these names, so they are stable. docs/reference/status.md lists them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FindingKind {
    Access,
    Backup,
    Data,
    Declaration,
    General,
    Health,
    Login,
    Machine,
    Process,
    Route,
    Site,
}

/// An observation of a command.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
pub(crate) struct Finding {
    /// Only a fault affects the exit code.
    pub severity: Severity,
    /// The subject, such as `login` or `machine`. Later releases add kinds.
    #[schemars(with = "String")]
    pub kind: FindingKind,
    /// The machine, if the finding concerns one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeName>,
    /// The service, if the finding concerns one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceName>,
    /// The observation and its cause.
    pub message: String,
    /// The step that helps, unless the message has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

impl FindingKind {
    pub fn with(self, severity: Severity, message: impl Display) -> Finding {
        Finding {
            severity,
            kind: self,
            node: None,
            service: None,
            message: message.to_string(),
            remedy: None,
        }
    }

    pub fn warning(self, message: impl Display) -> Finding {
        self.with(Severity::Warning, message)
    }

    pub fn note(self, message: impl Display) -> Finding {
        self.with(Severity::Note, message)
    }

    /// Classifies the line `[warning[(KIND)]: ]MESSAGE[;<tab>REMEDY]` of a script. The prefix raises a note to a warning.
    pub fn parse(self, severity: Severity, line: &str) -> Finding {
        let warning = stated_kind(line).or(line.strip_prefix("warning: ").map(|text| (self, text)));
        let (severity, (kind, text)) = match warning {
            Some(stated) => (severity.min(Severity::Warning), stated),
            None => (severity, (self, line)),
        };
        match text.rsplit_once(REMEDY_SEPARATOR) {
            Some((message, remedy)) => kind.with(severity, message).with_remedy(remedy.to_owned()),
            None => kind.with(severity, text),
        }
    }

    /// Also accepts the notes of users and of released scripts. Those state no kind, and their remedy follows a
    /// semicolon and quotes a command or a setting.
    pub fn parse_note(self, severity: Severity, line: &str) -> Finding {
        let is_stated = stated_kind(line).is_some() || line.contains(REMEDY_SEPARATOR);
        match line.split_once("; ") {
            Some((message, remedy)) if !is_stated && remedy.contains('`') => {
                self.parse(severity, message).with_remedy(remedy.to_owned())
            }
            _ => self.parse(severity, line),
        }
    }
}

fn stated_kind(line: &str) -> Option<(FindingKind, &str)> {
    let (name, text) = line.strip_prefix("warning(")?.split_once("): ")?;
    let kind = FindingKind::deserialize(StrDeserializer::<Error>::new(name));
    Some((kind.ok()?, text))
}

impl Finding {
    pub fn on(mut self, node: &NodeName) -> Self {
        self.node = Some(node.clone());
        self
    }

    pub fn of(mut self, service: &ServiceName) -> Self {
        self.service = Some(service.clone());
        self
    }

    pub fn with_remedy(mut self, remedy: impl Into<Option<String>>) -> Self {
        self.remedy = remedy.into();
        self
    }

    /// Starts the message with the service and the machine, for output outside that machine's row.
    pub fn with_subject(mut self) -> Self {
        let service = self.service.iter().map(ServiceName::as_str);
        let names: Vec<_> = service
            .chain(self.node.iter().map(NodeName::as_str))
            .collect();
        self.message = format!("{}: {}", names.join(" on "), self.message);
        self
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.remedy
            .iter()
            .try_for_each(|remedy| write!(f, "; {remedy}"))
    }
}
