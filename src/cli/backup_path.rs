//! Interprets an argument that names a backup or an export: a local path, or a URL.

use std::path::{Path, PathBuf};

use super::exit::CommandError;
use super::ui::Ui;
use crate::ops::backup::storage::Storage;
use crate::store::Objects;
use crate::types::{FindingKind, S3Url};

pub(super) fn directory(ui: &Ui, given: &Path) -> Result<(Storage, PathBuf), CommandError> {
    match parse(ui, given)? {
        Some(url) => connect(&url),
        None => Ok((Storage::Local, given.to_owned())),
    }
}

pub(super) fn file(ui: &Ui, given: &Path) -> Result<(Storage, PathBuf), CommandError> {
    match parse(ui, given)? {
        Some(url) if url.prefix.is_empty() || given.to_string_lossy().trim().ends_with('/') => Err(
            CommandError::usage(format!("{url}/ names no object: add a file name")),
        ),
        Some(url) => connect(&url),
        None => Ok((Storage::Local, given.to_owned())),
    }
}

/// For `grid store export`.
pub(super) fn require_local(ui: &Ui, given: &Path) -> Result<(), CommandError> {
    let text = given.to_string_lossy();
    if scheme(&text).is_some() {
        return Err(
            CommandError::usage("an export goes to a local file, not to a URL")
                .hint("`grid backup --all s3://BUCKET/PATH` saves the store in a bucket"),
        );
    }
    warn_of_host(ui, &text);
    Ok(())
}

/// `None` for a local path. No error quotes the URL, which may contain a password.
fn parse(ui: &Ui, given: &Path) -> Result<Option<S3Url>, CommandError> {
    let text = given.to_string_lossy();
    let Some((scheme, rest)) = scheme(&text) else {
        warn_of_host(ui, &text);
        return Ok(None);
    };
    match rest.strip_prefix("//") {
        Some(rest) if scheme.eq_ignore_ascii_case("s3") => S3Url::parse(rest)
            .map(Some)
            .map_err(|error| CommandError::usage(format!("invalid URL: {error}"))),
        _ => Err(
            CommandError::usage("unsupported URL: expected s3://BUCKET/PATH")
                .hint("start a local path of that name with ./"),
        ),
    }
}

/// Splits text that is meant as a URL, even a mistyped one, at its colon.
fn scheme(text: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = text.trim().split_once(':')?;
    // Other tools nest schemes, as in `rest:https://`.
    let is_url = text
        .split_once("://")
        .is_some_and(|(start, _)| !start.contains('/'));
    (is_url || scheme.eq_ignore_ascii_case("s3")).then_some((scheme, rest))
}

fn warn_of_host(ui: &Ui, text: &str) {
    let Some((host, rest)) = text.split_once(':') else {
        return;
    };
    let is_time_of_day = !host.contains('@')
        && host.ends_with(|last: char| last.is_ascii_digit())
        && rest.starts_with(|first: char| first.is_ascii_digit());
    if !host.contains('/') && !is_time_of_day {
        let warning = FindingKind::Backup.warning(format!(
            "{text} is a path on this computer, not on another host"
        ));
        ui.report(warning.with_remedy("start it with ./ if you mean that".to_owned()));
    }
}

fn connect(url: &S3Url) -> Result<(Storage, PathBuf), CommandError> {
    let objects = Objects::new(url)
        .map_err(|error| CommandError::failed(format!("failed to use {url}: {error}")))?;
    Ok((Storage::Bucket(objects), url.to_string().into()))
}
