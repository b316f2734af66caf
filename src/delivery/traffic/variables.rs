//! Reads variables from the environment files of a machine's current release, whichever store has sent it.

use std::collections::BTreeMap;
use std::time::Duration;

use zeroize::Zeroizing;

use super::{Operation, Results, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::types::{Secret, Token};

const TIMEOUT: Duration = Duration::from_secs(60);
/// The file is not sourced, because its service's user may have written it. A failure prints no value.
const SCRIPT: &str = r#"found="token $(cat "${GRID_RELEASE%/current}/token" 2>/dev/null)"
for name; do
	file=$GRID_RELEASE/services/${name%/*}/${name%/*}.env
	[ -f "$file" ] || continue
	value=$(sed -n "s/^${name#*/}=//p" "$file") || exit
	found="$found$(printf '\nvariable %s ' "$name")$(printf '%s\n' "$value" | tail -n 1)"
done
printf '%s\nend\n' "$found""#;

pub(crate) struct Variables {
    /// The token of the send that has delivered them.
    pub token: Option<Token>,
    /// By `SERVICE/VARIABLE`, as the file has them, with any quotes.
    pub values: BTreeMap<String, Secret>,
}

pub(super) fn invocation(names: &[&str]) -> Invocation {
    Invocation::new(SCRIPT, names, TIMEOUT)
}

impl TrafficControl {
    /// `names` have the form `SERVICE/VARIABLE`.
    pub fn variables(&self, targets: &[Target], names: &[&str]) -> Results<Variables> {
        let parse = |output: String| {
            let output = Zeroizing::new(output);
            if fields(&output, "end").next().is_none() {
                return Err("the answer is incomplete".to_owned().into());
            }
            let pairs = fields(&output, "variable").filter_map(|line| line.split_once(' '));
            let values =
                pairs.map(|(name, value)| (name.to_owned(), Secret::new(value.to_owned())));
            Ok(Variables {
                token: fields(&output, "token").find_map(|text| text.parse().ok()),
                values: values.collect(),
            })
        };
        let answers = self.run(targets, Operation::Variables(names), str::to_owned);
        let answers = answers.into_iter();
        answers
            .map(|(node, answer)| (node, answer.and_then(parse)))
            .collect()
    }
}
