//! The URL that each SQL client library needs, selected by the consumer option `client`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::url::{UrlForm, ca_file, declared_ca_file};
use crate::kinds::{Connection, TlsDialect};

/// A client library of an SQL server.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SqlClient {
    /// Rails and ActiveRecord, with the gem `pg` or `mysql2`.
    Activerecord,
    /// PostgreSQL: asyncpg.
    Asyncpg,
    /// Django with dj-database-url.
    Django,
    /// PostgreSQL: psql, psycopg and other programs that use libpq.
    #[serde(alias = "psql", alias = "psycopg")]
    Libpq,
    /// MySQL: SQLAlchemy with mysqlclient.
    Mysqlclient,
    /// MySQL: the npm package `mysql2`.
    NodeMysql2,
    /// PostgreSQL: the npm package `pg`.
    NodePostgres,
    /// MySQL: SQLAlchemy with PyMySQL.
    Pymysql,
    /// SQLAlchemy with its default driver.
    Sqlalchemy,
}

impl SqlClient {
    pub(super) fn tls_dialect(self) -> TlsDialect {
        match self {
            Self::NodePostgres => TlsDialect::NodePostgres,
            Self::NodeMysql2 => TlsDialect::NodeMysql,
            Self::Activerecord
            | Self::Asyncpg
            | Self::Django
            | Self::Libpq
            | Self::Mysqlclient
            | Self::Pymysql
            | Self::Sqlalchemy => TlsDialect::Native,
        }
    }
}

/// The URL form for a PostgreSQL client, or the names of the valid clients.
pub(crate) fn postgresql(
    client: Option<SqlClient>,
    to: &Connection,
) -> Result<UrlForm, &'static str> {
    use SqlClient as C;
    let root_certificate = match client {
        None => None,
        Some(C::NodePostgres) => declared_ca_file(to),
        // These would look for ~/.postgresql/root.crt.
        Some(C::Activerecord | C::Asyncpg | C::Django | C::Libpq | C::Sqlalchemy) => {
            Some(ca_file(to))
        }
        Some(C::Mysqlclient | C::NodeMysql2 | C::Pymysql) => {
            return Err("activerecord, asyncpg, django, libpq, node-postgres or sqlalchemy");
        }
    };
    let form = UrlForm::new("postgresql");
    Ok(if to.tls {
        form.with("sslmode", "verify-full")
            .with("sslrootcert", root_certificate.unwrap_or_default())
    } else {
        form
    })
}

/// Fails if a client of PostgreSQL uses libpq, and that would reject the `sslmode` of `form`.
pub(crate) fn check_sslmode(client: Option<SqlClient>, form: &UrlForm) -> Result<(), String> {
    const MODES: [&str; 6] = [
        "disable",
        "allow",
        "prefer",
        "require",
        "verify-ca",
        "verify-full",
    ];
    let is_strict = matches!(
        client,
        Some(
            SqlClient::Activerecord | SqlClient::Django | SqlClient::Libpq | SqlClient::Sqlalchemy
        )
    );
    match form.parameter("sslmode") {
        Some(mode) if is_strict && !MODES.contains(&mode) => {
            Err(format!("`sslmode` must be one of {}", MODES.join(", ")))
        }
        _ => Ok(()),
    }
}

/// The URL form for a MySQL client, or the names of the valid clients.
pub(crate) fn mysql(client: Option<SqlClient>, to: &Connection) -> Result<UrlForm, &'static str> {
    use SqlClient as C;
    let verify = || "VERIFY_IDENTITY".to_owned();
    let (scheme, tls) = match client {
        None => ("mysql", vec![("ssl-mode", verify())]),
        // Older versions of the gem or of MySQL's library understand only `sslverify`.
        Some(C::Activerecord) => (
            "mysql2",
            vec![
                ("ssl_mode", "verify_identity".to_owned()),
                ("sslverify", "true".to_owned()),
                ("sslca", ca_file(to)),
            ],
        ),
        Some(C::Django) => (
            "mysql",
            vec![("ssl_mode", verify()), ("ssl-ca", ca_file(to))],
        ),
        Some(C::Mysqlclient | C::Sqlalchemy) => (
            "mysql+mysqldb",
            vec![("ssl_mode", verify()), ("ssl_ca", ca_file(to))],
        ),
        Some(C::NodeMysql2) => ("mysql", vec![("ssl", node_tls_options(to))]),
        Some(C::Pymysql) => (
            "mysql+pymysql",
            vec![
                ("ssl_check_hostname", "true".to_owned()),
                ("ssl_ca", ca_file(to)),
            ],
        ),
        Some(C::Asyncpg | C::Libpq | C::NodePostgres) => {
            return Err("activerecord, django, mysqlclient, node-mysql2, pymysql or sqlalchemy");
        }
    };
    let parameters = tls.into_iter().filter(|_| to.tls);
    Ok(
        parameters.fold(UrlForm::new(scheme), |form, (name, value)| {
            form.with(name, value)
        }),
    )
}

/// mysql2 reads its options as JSON, and takes the certificates themselves rather than a path.
fn node_tls_options(to: &Connection) -> String {
    // For an IP address, mysql2 expects a certificate for "localhost". A private CA is then the only possible check.
    let checks_name = to.ca.is_none() || to.endpoint.host.parse::<std::net::IpAddr>().is_err();
    let ca = to.ca.as_deref().map(serde_json::Value::from);
    let ca = ca.map(|ca| format!(r#","ca":{ca}"#)).unwrap_or_default();
    format!(r#"{{"rejectUnauthorized":true,"verifyIdentity":{checks_name}{ca}}}"#)
}
