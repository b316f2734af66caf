//! Lists a bucket page by page, and reads the parts of a page that `object_store` ignores or refuses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::path::Path as Key;

use super::bucket::Bucket;
use super::error::Failure;

const MAX_LISTED: usize = 1_000_000;
/// Also ends a listing whose pages are empty.
const MAX_PAGES: usize = MAX_LISTED / 100;

pub(super) struct Listed {
    /// The name within the listed directory.
    pub name: String,
    pub bytes: u64,
    /// In Unix seconds.
    pub modified: i64,
}

#[derive(Default)]
pub(super) struct Listing {
    pub objects: BTreeMap<String, Listed>,
    pub directories: BTreeSet<String>,
    /// Whether the server has further names, but offers no way to list them.
    pub is_cut: bool,
    /// The bucket that the server has listed.
    pub bucket: Option<String>,
}

/// An extension of the response that has one page.
#[derive(Debug, Clone, Default)]
pub(super) struct PageFacts {
    bucket: Option<String>,
    is_truncated: bool,
    /// Sorts after every key that the page stands for.
    end: Option<String>,
}

pub(super) async fn list(
    bucket: Arc<Bucket>,
    prefix: String,
    delimiter: Option<&'static str>,
) -> Result<Listing, Failure> {
    let mut options = PaginatedListOptions {
        delimiter: delimiter.map(Into::into),
        ..PaginatedListOptions::default()
    };
    let mut listing = Listing::default();
    for _ in 0..MAX_PAGES {
        let store = &bucket.settings.store;
        let request = || store.list_paginated(Some(prefix.as_str()), options.clone());
        let mut page = match bucket.send(0, request).await {
            // The server took the bucket's name in the path for a key.
            Err(failure) if failure.code() == "NoSuchKey" => Err(Failure::BucketInEndpoint),
            page => page,
        }?;
        bucket.observe(&page.result.extensions);
        let facts: PageFacts = page.result.extensions.remove().unwrap_or_default();
        listing.bucket = facts.bucket;
        let name = |key: &Key| Some(key.as_ref().strip_prefix(prefix.as_str())?.to_owned());
        for object in page.result.objects {
            if let Some(name) = name(&object.location) {
                let listed = Listed {
                    name: name.clone(),
                    bytes: object.size,
                    modified: object.last_modified.timestamp(),
                };
                listing.objects.insert(name, listed);
            }
        }
        let directories = page.result.common_prefixes.iter().filter_map(name);
        listing.directories.extend(directories);
        if listing.objects.len() + listing.directories.len() > MAX_LISTED {
            break;
        }
        options.page_token = page.page_token.filter(|token| !token.is_empty());
        if options.page_token.is_none() {
            // A server that ignores `start-after` repeats its page.
            if !facts.is_truncated || facts.end <= options.offset {
                listing.is_cut = facts.is_truncated;
                return Ok(listing);
            }
            options.offset = facts.end;
        }
    }
    Err(Failure::Other(format!(
        "the listing exceeds {MAX_LISTED} objects"
    )))
}

/// Also returns the page without the names that would make `object_store` refuse all of it. grid writes no such name.
pub(super) fn read_page(page: &str) -> (PageFacts, String) {
    let mut end = None;
    let page = retain_entries(page, "Contents", |entry| {
        let key = element(entry, "Key").unwrap_or_default();
        end = end.take().max(Some(key.clone()));
        Key::parse(key).is_ok()
    });
    let page = retain_entries(&page, "CommonPrefixes", |entry| {
        let prefix = element(entry, "Prefix").unwrap_or_default();
        end = end.take().max(Some(format!("{prefix}{}", char::MAX)));
        Key::parse(prefix).is_ok()
    });
    let facts = PageFacts {
        bucket: element(&page, "Name").filter(|name| !name.is_empty()),
        is_truncated: element(&page, "IsTruncated").is_some_and(|text| text.trim() == "true"),
        end,
    };
    (facts, page)
}

fn retain_entries(page: &str, name: &str, mut keeps: impl FnMut(&str) -> bool) -> String {
    let (open, close) = (format!("<{name}>"), format!("</{name}>"));
    let pieces = page.split_inclusive(&close);
    let kept = pieces.map(|piece| match piece.split_once(&open) {
        Some((before, entry)) if !keeps(entry) => before,
        _ => piece,
    });
    kept.collect()
}

/// The text of the first element with this name.
fn element(xml: &str, name: &str) -> Option<String> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    let mut pieces = rest.split_once('<')?.0.split('&');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (reference, rest) = piece.split_once(';')?;
        text.push(character(reference)?);
        text.push_str(rest);
    }
    Some(text)
}

fn character(reference: &str) -> Option<char> {
    match reference {
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        _ => char::from_u32(match reference.strip_prefix("#x") {
            Some(digits) => u32::from_str_radix(digits, 16).ok()?,
            None => reference.strip_prefix('#')?.parse().ok()?,
        }),
    }
}
