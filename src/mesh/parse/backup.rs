//! Parses `[backup]`. Its errors hide the values, since the key or a URL may have a secret.

use super::application::invalid_calendar;
use super::input::Input;
use super::items::Items;
use super::notify::invalid_setting;
use super::raw;
use super::reader;
use crate::mesh::backup::{BACKUP_SECRET, Backup};
use crate::mesh::diagnostics::span::{At, Problem};
use crate::types::{EnvironmentName, S3Url, ScrapeUrl};

const DEFAULT_SCHEDULE: &str = "03:00 UTC";

pub(crate) fn read(
    items: &Items<'_>,
    environment: Option<&EnvironmentName>,
    problems: &mut Vec<Problem>,
) -> Option<Backup> {
    let mut found = Vec::new();
    let raw = read_table(items.backup?, &mut found);
    if let Some(raw) = &raw {
        problems.extend(raw.schedule.as_ref().and_then(invalid_calendar));
        found.extend(invalid_setting(&raw.key, Backup::check_key));
    }
    if let Some(secret) = items.secrets.get(BACKUP_SECRET) {
        let message =
            format!("[backup] generates the secret {BACKUP_SECRET}, which is declared too");
        problems.push(Problem::new(secret.key, message, "rename that secret"));
    }
    let backup = raw.map(|raw| {
        let mut convert = |text: &At<String>, parse: fn(&str) -> Result<String, String>| {
            let failed = |cause| found.push(Problem::bare(text.span, cause));
            parse(text.value.trim()).map_err(failed).unwrap_or_default()
        };
        Backup {
            to: convert(&raw.to, bucket_url),
            endpoint: raw.endpoint.map(|text| convert(&text, endpoint)),
            region: raw.region.map(|text| convert(&text, region)),
            key: raw.key.value,
            schedule: (raw.schedule).map_or(DEFAULT_SCHEDULE.to_owned(), |text| text.value),
            environment: environment.cloned(),
        }
    });
    found.iter_mut().for_each(|problem| problem.hidden = true);
    problems.append(&mut found);
    backup
}

fn read_table(input: Input<'_>, problems: &mut Vec<Problem>) -> Option<raw::Backup> {
    let table = input.table("`backup`");
    reader::read(table.map_err(|one| problems.push(one)).ok()?, problems)
}

fn bucket_url(text: &str) -> Result<String, String> {
    let url = text.strip_prefix("s3://").map(S3Url::parse);
    let url = url.and_then(Result::ok).map(|url| url.to_string());
    url.ok_or_else(|| {
        "invalid `to`: expected s3://BUCKET/PATH of letters, digits, `.`, `_` and `-`; \
         a server's address belongs in `endpoint`"
            .to_owned()
    })
}

fn endpoint(text: &str) -> Result<String, String> {
    match ScrapeUrl::new(text) {
        Ok(url) if !url.path().contains('?') => Ok(text.trim_end_matches('/').to_owned()),
        _ => Err("invalid `endpoint`: expected https://HOST[:PORT], without a login".to_owned()),
    }
}

fn region(text: &str) -> Result<String, String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if (1..=64).contains(&text.len()) && text.bytes().all(is_plain) {
        Ok(text.to_owned())
    } else {
        Err("invalid `region`: expected a name such as eu-west-1".to_owned())
    }
}
