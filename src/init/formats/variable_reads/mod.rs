//! Finds the environment variables that code reads: directly, through a helper, or with a schema.

pub(crate) mod go;

use super::code::{Language, SourceFile};
use super::scope::{Scope, is_word, until};
use crate::init::pattern::Search as _;

/// The amount of code on each side of a name that is examined.
const CONTEXT_BYTES: usize = 400;
const WSGI_KEY: &str = "^(?:CONTENT|HTTP|QUERY|RAW|REMOTE|REQUEST|SCRIPT|SERVER)_|^PATH_INFO$";

#[derive(Default)]
pub(crate) struct Read {
    /// The application fails to start without a value.
    pub is_required: bool,
    /// The statement fails without a value, but may never run.
    pub may_be_required: bool,
    pub is_in_function: bool,
    pub fallback: Option<Fallback>,
}

pub(crate) enum Fallback {
    Literal(String),
    Expression,
}

/// A word in capitals, with the code around it.
struct Occurrence<'a, 'f> {
    before: &'a str,
    name: &'a str,
    after: &'a str,
    scope: &'a Scope<'f>,
}

pub(crate) fn find(file: &SourceFile) -> Vec<(String, Read)> {
    if !["env", "Env", "ENV", "onfig", "BaseSettings", "DATABASE_"]
        .iter()
        .any(|word| file.code.contains(word))
    {
        return Vec::new();
    }
    let has_schema = file.language == Language::JavaScript
        && ["process.env", "createEnv", "Env.schema", "validationSchema"]
            .iter()
            .any(|word| file.code.contains(word));
    let mut reads = settings_fields(&file.code);
    visit_occurrences(file, |occurrence| {
        let read = if occurrence.before.ends_with(['"', '\'']) {
            occurrence.argument(file)
        } else {
            occurrence
                .property()
                .or_else(|| has_schema.then(|| occurrence.schema_entry())?)
        };
        reads.extend(read.map(|read| (occurrence.name.to_owned(), read)));
    });
    reads
}

fn visit_occurrences(file: &SourceFile, mut visit: impl FnMut(Occurrence<'_, '_>)) {
    let code = file.code.as_str();
    let (mut position, mut scope) = (0, Scope::new(file));
    for line in code.split_inclusive('\n') {
        scope.advance(line);
        for piece in line.split_inclusive(|c| !is_word(c)) {
            let (name, start) = (piece.trim_end_matches(|c| !is_word(c)), position);
            position += piece.len();
            if name.len() < 2
                || !name.starts_with(char::is_uppercase)
                || name.contains(char::is_lowercase)
            {
                continue;
            }
            let end = start + name.len();
            let before =
                code.get(code.ceil_char_boundary(start.saturating_sub(CONTEXT_BYTES))..start);
            let after = code.get(end..code.floor_char_boundary(end + CONTEXT_BYTES));
            if let Some((before, after)) = before.zip(after) {
                visit(Occurrence {
                    before,
                    name,
                    after,
                    scope: &scope,
                });
            }
        }
    }
}

impl Occurrence<'_, '_> {
    /// A read at this place, which `raises` an error without a value.
    fn read(&self, raises: bool, fallback: Option<Fallback>) -> Read {
        let is_in_function = self.scope.is_in_function(self.before);
        Read {
            is_required: raises && self.scope.runs_on_load(self.before),
            may_be_required: raises && is_in_function,
            is_in_function,
            fallback,
        }
    }

    /// `getenv("NAME", "fallback")` or `environ["NAME"]`.
    fn argument(&self, file: &SourceFile) -> Option<Read> {
        let after = self.after.strip_prefix(['"', '\''])?.trim_start();
        let call = self
            .before
            .strip_suffix(['"', '\''])?
            .trim_end()
            .strip_suffix(['(', '[', ':'])?;
        let callee = call
            .rsplit(|c| !is_word(c) && !".:!<>".contains(c))
            .next()?;
        let is_reader = callee
            .has_match(r"(?i)env|^(?:decouple\.)?config$|configService\.get|^viper\.")
            && !callee.has_match(r"(?i)set_?(?:default|env)|\.pop$|request\.");
        // WSGI passes a request as `environ`.
        let is_mapping = (callee == "config" && after.starts_with(']'))
            || (callee == "environ"
                && self.name.has_match(WSGI_KEY)
                && self.scope.is_parameter(self.before, callee));
        if !is_reader || is_mapping || after.starts_with("] = ") {
            return None;
        }
        let is_demanded = file.is_elixir() && after.has_match(r"\A\)\s*\|\|\s*raise\b");
        let fallback = match after.strip_prefix(',').map(|rest| until(rest, &[]).trim()) {
            _ if is_demanded => None,
            Some(rest) if rest.contains("default=") => rest.split("default=").nth(1).map(literal),
            Some(rest) => (!rest.is_empty() && !rest.starts_with("cast=")).then(|| literal(rest)),
            None => alternative(after.trim_start_matches([')', ']'])),
        };
        let raises = match file.language {
            Language::Python => {
                callee.has_match(r"environ$|^env(?:\.\w+)?$|config$") && callee != "env.get"
            }
            Language::Ruby => callee == "ENV.fetch" && file.path.starts_with("config/"),
            _ => is_demanded || callee.has_match("fetch_env!|getOrThrow"),
        };
        let is_guarded = after
            .lines()
            .next()
            .is_some_and(|rest| rest.contains(" if "));
        let raises = raises && fallback.is_none() && !is_guarded;
        let mut read = self.read(raises, fallback);
        // Elixir's configuration has conditions that production usually meets.
        read.may_be_required |= raises && file.is_elixir();
        Some(read)
    }

    /// `process.env.NAME`, or `const { NAME } = process.env`.
    fn property(&self) -> Option<Read> {
        let Some(object) = self
            .before
            .strip_suffix('.')
            .and_then(|text| text.trim_end().strip_suffix("env"))
        else {
            let (inside, source) = self.after.split_once('}')?;
            let is_environment = (source.starts_with(" = process.env")
                || source.get(7..12) == Some("$env/"))
                && !inside.contains('{');
            let fallback = inside.strip_prefix(" = ").map(literal);
            return is_environment.then(|| self.read(false, fallback));
        };
        if object.ends_with("meta.") || self.after.starts_with(" = ") {
            return None;
        }
        let object = object.trim_end_matches("process.").trim_end();
        let is_asserted = (self.after.starts_with('!') && !self.after.starts_with("!="))
            || ["invariant(", "assert("]
                .iter()
                .any(|call| object.ends_with(call))
            || (object.ends_with("(!")
                && self
                    .after
                    .has_match(r"\A\)\s*(?:throw|\{[^}]*(?:throw|process\.exit))"));
        Some(self.read(is_asserted, alternative(self.after)))
    }

    /// `NAME: z.string()`, and the equivalents of Joi, envalid and AdonisJS.
    fn schema_entry(&self) -> Option<Read> {
        let rule = until(self.after.strip_prefix(':')?, &[',']).trim();
        let library =
            rule.capture(r"\A(z|[Jj]oi|Env|str|num|bool|port|url|host|email|json)\s*[.(]")?;
        let fallback = rule.capture(r"\bdefault[(:]\s*(.*)").map(literal);
        let is_required = match library {
            "Joi" | "joi" => rule.contains(".required("),
            _ => !rule.has_match("optional|nullish"),
        };
        Some(Read {
            is_required: is_required && fallback.is_none(),
            fallback,
            ..Read::default()
        })
    }
}

/// The fields of Pydantic's settings classes.
fn settings_fields(code: &str) -> Vec<(String, Read)> {
    let mut reads = Vec::new();
    for class in code.split("BaseSettings):\n").skip(1) {
        let prefix = class
            .capture(r#"env_prefix\s*=\s*['"](\w+)"#)
            .unwrap_or_default();
        let body = class.capture(r"\A(?:(?:[ \t].*)?\n?)*").unwrap_or_default();
        for field in body.captures(r"^(?:    |\t)([A-Za-z]\w*: .*(?:\n     .*|\n    [\])].*)*)") {
            let name = field.split(':').next().unwrap_or_default();
            let default = field
                .split_once(" = ")
                .map(|(_, value)| value)
                .filter(|value| !value.starts_with("Field(..."));
            let fallback = default.map(|default| {
                literal(
                    default
                        .trim_start_matches("Field(")
                        .trim_start_matches("default="),
                )
            });
            reads.push((
                format!("{prefix}{name}").to_uppercase(),
                Read {
                    is_required: default.is_none(),
                    fallback,
                    ..Read::default()
                },
            ));
        }
    }
    reads
}

/// The fallback after `||`, `??` or `or`, or in Ruby's block.
fn alternative(text: &str) -> Option<Fallback> {
    let rest = ["||", "??", "?:", "or ", "{ "]
        .iter()
        .find_map(|operator| text.trim_start().strip_prefix(operator));
    rest.map(literal)
}

/// The string, number or boolean at the start of an expression.
fn literal(expression: &str) -> Fallback {
    let text = expression.trim_start_matches([' ', '\n', '\\']);
    let value = match text.split_at_checked(1) {
        Some((quote @ ("\"" | "'" | "`"), rest)) => rest.split(quote).next(),
        _ if text.has_match(r"\A(?:None|nil|null|undefined)\b") => Some(""),
        _ => text
            .split(|c| !is_word(c))
            .next()
            .filter(|word| word.has_match(r"(?i)^(?:\d+|true|false)$")),
    };
    value.map_or(Fallback::Expression, |text| {
        Fallback::Literal(text.to_owned())
    })
}
