//! The faults that generated scripts find. `shell_library/verdicts.sh` prints the keywords before the message.

pub(super) const PREFIX: &str = "grid-verdict: ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict<'a> {
    /// This unit, named without `.service`, is not running properly.
    Unit(&'a str),
    /// Nothing listens on this port of the machine.
    ClosedPort(u16),
    /// The container listens on the ports `others` instead.
    WrongContainerPort { port: u16, others: &'a str },
    /// Any other failure of a request or a container's check.
    Unready,
}

impl<'a> Verdict<'a> {
    pub fn parse(keywords: &'a str) -> Option<Self> {
        let mut words = keywords.splitn(3, ' ');
        Some(match (words.next()?, words.next(), words.next()) {
            ("unit", Some(unit), _) => Self::Unit(unit.trim_end_matches(".service")),
            ("closed-port", Some(port), _) => Self::ClosedPort(port.parse().ok()?),
            ("container-port", Some(port), Some(others)) if !others.is_empty() => {
                Self::WrongContainerPort {
                    port: port.parse().ok()?,
                    others,
                }
            }
            _ => Self::Unready,
        })
    }
}
