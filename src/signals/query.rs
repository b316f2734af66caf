//! The query of `GET /v1/site/signals`: `target=<provider>` and `collect[]=<metric>`, or `collect=<metric>`.
//!
//! The first `target` is used; `collect` can be repeated. Names are compared exactly after percent-decoding, and an
//! unknown name gives an empty response. Other parameters are ignored for forward compatibility.
//!
//! With `full=true`, a local client accepts a response larger than gateways do.

use std::collections::BTreeSet;

use super::row::Row;

/// Maximum length of a query string.
pub const MAX_BYTES: usize = 8 * 1024;

/// Maximum number of metrics in one query.
pub const MAX_NAMES: usize = 128;

/// Why a query is rejected with status 400.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    #[error("query is too long: {0} bytes (limit {MAX_BYTES})")]
    TooLong(usize),
    #[error("query selects more than {MAX_NAMES} metrics")]
    TooManyNames,
    #[error("the query is not percent-encoded UTF-8")]
    Encoding,
}

/// A filter on rows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Query {
    target: Option<String>,
    collect: BTreeSet<String>,
    full: bool,
}

impl Query {
    /// Parses a query string, without the leading `?`. An empty query selects all rows.
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        if text.len() > MAX_BYTES {
            return Err(QueryError::TooLong(text.len()));
        }
        let mut query = Self::default();
        for pair in text.split('&') {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            match decode(name)?.as_str() {
                "target" if query.target.is_none() => query.target = Some(decode(value)?),
                "collect" | "collect[]" => {
                    query.collect.insert(decode(value)?);
                    if query.collect.len() > MAX_NAMES {
                        return Err(QueryError::TooManyNames);
                    }
                }
                "full" => query.full = value == "true",
                _ => {}
            }
        }
        Ok(query)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full
    }

    /// Whether the client leaves the choice of metrics to the site.
    pub(crate) fn is_plain(&self) -> bool {
        !self.full && self.collect.is_empty()
    }

    /// Whether the query selects `row`.
    pub fn picks(&self, row: &Row) -> bool {
        let target = self.target.as_deref();
        target.is_none_or(|name| name == row.provider.as_str())
            && (self.collect.is_empty() || self.collect.contains(row.name.as_str()))
    }
}

/// Decodes a query component: `%XX` is a byte and `+` is a space.
fn decode(text: &str) -> Result<String, QueryError> {
    // The crate passes malformed escapes through.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !text.split('%').skip(1).all(is_escape) {
        return Err(QueryError::Encoding);
    }
    let bytes = percent_encoding::percent_decode_str(&text.replace('+', " ")).collect();
    String::from_utf8(bytes).map_err(|_| QueryError::Encoding)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::sample::row;

    fn picked(query: &str) -> Vec<String> {
        let query = Query::parse(query).unwrap();
        let rows = [
            row("atlas", "broker", "queue_size", 1.0, 0),
            row("atlas", "broker", "vllm:running", 1.0, 0),
            row("atlas", "pool", "queue_size", 1.0, 0),
        ];
        let picked = rows.iter().filter(|row| query.picks(row));
        picked
            .map(|row| format!("{} {}", row.provider, row.name))
            .collect()
    }

    #[test]
    fn empty_query_selects_all_rows() {
        assert_eq!(picked("").len(), 3);
        assert_eq!(picked("&&x=1&=&verbose").len(), 3);
    }

    #[test]
    fn first_target_wins_and_collect_is_repeatable() {
        assert_eq!(picked("target=pool&target=broker"), ["pool queue_size"]);
        assert_eq!(
            picked("collect[]=queue_size&target=broker"),
            ["broker queue_size"]
        );
        assert_eq!(
            picked("collect%5B%5D=vllm%3Arunning&collect=queue_size").len(),
            3
        );
        assert_eq!(picked("collect=vllm%3arunning"), ["broker vllm:running"]);
    }

    #[test]
    fn unknown_name_selects_no_rows() {
        for none in [
            "target=nobody",
            "target=",
            "target",
            "target=Broker",
            "target=broker%20",
            "target=+broker",
            "collect=queue",
            "collect=queue_size_",
            "collect=",
            "collect[]",
        ] {
            assert!(picked(none).is_empty(), "{none}");
        }
    }

    #[test]
    fn undecodable_or_oversized_query_is_rejected() {
        for invalid in [
            "target=%",
            "target=%4",
            "target=%zz",
            "%",
            "collect=%ff",
            "a=1&%c3=2",
        ] {
            assert_eq!(
                Query::parse(invalid),
                Err(QueryError::Encoding),
                "{invalid}"
            );
        }
        let long = "a".repeat(MAX_BYTES + 1);
        assert_eq!(Query::parse(&long), Err(QueryError::TooLong(MAX_BYTES + 1)));
        let names = |count: usize| {
            let names: Vec<String> = (0..count).map(|n| format!("collect=m{n}")).collect();
            Query::parse(&names.join("&"))
        };
        assert!(names(MAX_NAMES).is_ok());
        assert_eq!(names(MAX_NAMES + 1), Err(QueryError::TooManyNames));
        let same = "collect=m&".repeat(MAX_NAMES + 1);
        assert!(Query::parse(&same).is_ok());
    }
}
