//! The struct tags of caarlos0/env, cleanenv, go-envconfig and envconfig.

use std::collections::BTreeSet;

use super::Reads;
use crate::init::formats::code::SourceFile;
use crate::init::formats::variable_reads::{Fallback, Read};
use crate::init::pattern::Search as _;

const MAX_DEPTH: usize = 8;
const MAX_FIELDS: usize = 2000;
const NAME: &str = r#"\b(?:env|envconfig):"([A-Za-z]\w*)"#;
const PREFIX: &str = r#"(?:\b(?:envPrefix|env-prefix):"|\benv:"[^"]*\bprefix=)(\w+)"#;
const COMMON_PREFIX: &str = r#"(?:\benv\.Options\{[^}]*\bPrefix: *|\.PrefixLookuper\()"(\w+)""#;
const DEFAULT: &str = r#"(?:\b(?:envDefault|env-default|default):"|\benv:"[^"]*\bdefault=)([^"]*)"#;
const REQUIRED: &str = r#"\benv:"[^"]*, *(?:required|notEmpty)\b|\brequired:"true""#;

struct Field<'a> {
    /// The name of its struct. A struct without a name has that of its field, after its owner's.
    owner: String,
    kind: String,
    tag: &'a str,
}

pub(super) fn add(files: &[&SourceFile], reads: &mut Reads) {
    let tagged = files
        .iter()
        .filter(|file| file.code.has_match(r#"\benv(?:config|Prefix|-prefix)?:""#));
    let fields = tagged.flat_map(|file| fields(&file.code));
    let fields: Vec<_> = fields.take(MAX_FIELDS).collect();
    let prefix = files
        .iter()
        .find_map(|file| file.code.capture(COMMON_PREFIX))
        .unwrap_or_default();
    for field in &fields {
        let Some(name) = field.tag.capture(NAME) else {
            continue;
        };
        let default = field.tag.capture(DEFAULT);
        for start in prefixes(&field.owner, &fields) {
            let read = Read {
                is_required: default.is_none() && field.tag.has_match(REQUIRED),
                fallback: default.map(|text| Fallback::Literal(text.to_owned())),
                ..Read::default()
            };
            let name = if field.tag.contains("envconfig:") {
                name.to_uppercase()
            } else {
                format!("{prefix}{start}{name}")
            };
            reads.all.push((name, read));
        }
    }
    if !prefix.is_empty() {
        prefix.clone_into(&mut reads.prefix);
    }
}

/// The prefix of each place at which a struct is used.
fn prefixes(owner: &str, fields: &[Field<'_>]) -> BTreeSet<String> {
    let (mut open, mut complete) = (BTreeSet::from([(owner, String::new())]), BTreeSet::new());
    for _ in 0..MAX_DEPTH {
        for (owner, prefix) in std::mem::take(&mut open).into_iter().take(MAX_DEPTH) {
            let mut uses = fields
                .iter()
                .filter(|field| field.kind == owner && field.owner != owner)
                .peekable();
            if uses.peek().is_none() {
                complete.insert(prefix.clone());
            }
            open.extend(uses.map(|field| {
                let start = field.tag.capture(PREFIX).unwrap_or_default();
                (field.owner.as_str(), format!("{start}{prefix}"))
            }));
        }
    }
    complete
}

/// Relies on the layout of gofmt.
fn fields(code: &str) -> Vec<Field<'_>> {
    let (mut open, mut fields) = (Vec::<String>::new(), Vec::new());
    for line in code.lines().map(str::trim) {
        let (text, tag) = line.split_once('`').unwrap_or((line, ""));
        if text.ends_with("struct {") {
            let name = text.capture(r"\A(?:type |var )?(\w+)").unwrap_or_default();
            open.push(match open.last() {
                Some(owner) => format!("{owner:.200}.{name}"),
                None => name.to_owned(),
            });
            continue;
        }
        let kind = if text.starts_with('}') {
            open.pop()
        } else {
            text.capture(r"(\w+)\s*\z").map(str::to_owned)
        };
        if let Some((owner, kind)) = open.last().cloned().zip(kind) {
            fields.push(Field { owner, kind, tag });
        }
    }
    fields
}
