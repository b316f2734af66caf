//! The options of a consumer that decide how its client connects.

use super::database::url::Query;
use super::variables::Variables;

/// The way that a client library takes its TLS settings from a URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TlsDialect {
    /// The consumer names no `client`.
    Unknown,
    /// libpq, MySQL's C libraries, and the clients that imitate them.
    Native,
    NodePostgres,
    NodeMysql,
    RedisPy,
    /// The client reads only the scheme.
    SchemeOnly,
}

pub(crate) struct ClientOptions<'a> {
    pub dialect: TlsDialect,
    /// The names in `query`.
    pub parameters: Vec<&'a str>,
    /// False if `env` passes only parts of the binding.
    pub gets_url: bool,
}

impl<'a> ClientOptions<'a> {
    pub(super) fn new(
        dialect: Option<TlsDialect>,
        query: Option<&'a Query>,
        env: Option<&Variables>,
    ) -> Self {
        let names = query.into_iter().flat_map(Query::keys);
        Self {
            dialect: dialect.unwrap_or(TlsDialect::Unknown),
            parameters: names.map(|name| name.as_str()).collect(),
            gets_url: env.is_none_or(|env| env.values().any(|entry| entry == "uri")),
        }
    }
}
