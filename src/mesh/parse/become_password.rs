//! Validates `become_password`.

use super::items::Items;
use super::raw;
use crate::mesh::BecomePassword;
use crate::mesh::diagnostics::span::Problem;

/// The setting of a machine, whose `raw` includes its defaults.
pub(super) fn read(
    raw: &raw::Node,
    items: &Items<'_>,
    problems: &mut Vec<Problem>,
) -> Option<BecomePassword> {
    let declared = raw.become_password.as_ref()?;
    let declare = "declare the password as `[secrets.NAME]` and write `{ secret = \"NAME\" }`";
    let secret = |name: &crate::types::SecretName| items.secrets.get(name.as_str());
    let (message, hint) = match (&declared.value.0, raw.become_root) {
        (None, _) => (
            "`become_password` must be \"prompt\" or `{ secret = \"NAME\" }`",
            declare,
        ),
        (Some(BecomePassword::Secret(name)), _) if secret(name).is_none() => (
            "the secret of `become_password` is not declared in `[secrets]`",
            declare,
        ),
        (Some(BecomePassword::Secret(name)), _)
            if secret(name)
                .and_then(|secret| secret.table("").ok()?.get("generate"))
                .is_some() =>
        {
            (
                "the secret of `become_password` cannot be generated",
                "give the secret `stored = true`, a `file`, a `command` or an `env`",
            )
        }
        (Some(_), None) => (
            "`become_password` requires `become`",
            "add `become = \"sudo\"`",
        ),
        // A machine may opt out of the defaults.
        (Some(_), Some(raw::Become::None)) => return None,
        (Some(password), Some(raw::Become::Sudo)) => return Some(password.clone()),
    };
    // The value may be the password itself.
    problems.push(Problem {
        hidden: true,
        ..Problem::new(declared.span, message, hint)
    });
    None
}
