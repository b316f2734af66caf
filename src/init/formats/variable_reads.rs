//! Finds the environment variables that code reads: directly, through a helper, or with a schema.

use super::code::{Language, SourceFile};
use crate::init::pattern::Search as _;

/// The amount of code on each side of a name that is examined.
const CONTEXT_BYTES: usize = 400;

#[derive(Default)]
pub(crate) struct Read {
    /// The application fails to start without a value.
    pub is_required: bool,
    pub fallback: Option<Fallback>,
}

pub(crate) enum Fallback {
    Literal(String),
    Expression,
}

/// A word in capitals, with the code around it.
struct Occurrence<'a> {
    before: &'a str,
    name: &'a str,
    after: &'a str,
    /// The statement runs whenever its file is loaded.
    is_unconditional: bool,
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
    visit_occurrences(file, |it| {
        let read = match it.before.ends_with(['"', '\'']) {
            true => it.argument(file),
            false => it
                .property()
                .or_else(|| has_schema.then(|| it.schema_entry())?),
        };
        reads.extend(read.map(|read| (it.name.to_owned(), read)));
    });
    reads
}

fn visit_occurrences(file: &SourceFile, mut visit: impl FnMut(Occurrence<'_>)) {
    let code = file.code.as_str();
    // The indentation of the outermost open condition or function.
    let (mut position, mut block) = (0, None);
    for line in code.split_inclusive('\n') {
        let indentation = line.len() - line.trim_start().len();
        if !line.trim().is_empty() && !line.trim_start().starts_with(')') {
            block = block.filter(|outer| indentation > *outer);
        }
        let is_unconditional = block.is_none();
        block = block.or(opens_block(line.trim()).then_some(indentation));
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
                    is_unconditional,
                });
            }
        }
    }
}

fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

fn opens_block(line: &str) -> bool {
    let keyword = line
        .trim_start_matches(['}', ' '])
        .split(|c| !is_word(c))
        .next()
        .unwrap_or_default();
    [
        "if", "elif", "elsif", "else", "unless", "when", "case", "try", "except", "def", "async",
    ]
    .contains(&keyword)
        || line.contains("function")
        || line.ends_with("=> {")
        || line.ends_with(") {")
}

impl Occurrence<'_> {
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
        let is_mapping = callee == "config" && after.starts_with(']');
        if !is_reader || is_mapping || after.starts_with("] = ") {
            return None;
        }
        let fallback = match after.strip_prefix(',').map(|rest| until(rest, &[]).trim()) {
            Some(rest) if rest.contains("default=") => rest.split("default=").nth(1).map(literal),
            Some(rest) => (!rest.is_empty() && !rest.starts_with("cast=")).then(|| literal(rest)),
            None => alternative(after.trim_start_matches([')', ']'])),
        };
        let raises = match file.language {
            Language::Python => {
                callee.has_match(r"environ$|^env(?:\.\w+)?$|config$") && callee != "env.get"
            }
            Language::Ruby => callee == "ENV.fetch" && file.path.starts_with("config/"),
            _ => callee.has_match("fetch_env!|getOrThrow"),
        };
        let is_guarded = after
            .lines()
            .next()
            .is_some_and(|rest| rest.contains(" if "));
        Some(Read {
            is_required: raises && fallback.is_none() && self.is_unconditional && !is_guarded,
            fallback,
        })
    }

    /// `process.env.NAME`, or `const { NAME } = process.env`.
    fn property(&self) -> Option<Read> {
        let Some(object) = self
            .before
            .strip_suffix('.')
            .and_then(|it| it.trim_end().strip_suffix("env"))
        else {
            let (inside, source) = self.after.split_once('}')?;
            let is_environment = (source.starts_with(" = process.env")
                || source.get(7..12) == Some("$env/"))
                && !inside.contains('{');
            let fallback = inside.strip_prefix(" = ").map(literal);
            return is_environment.then_some(Read {
                is_required: false,
                fallback,
            });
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
        Some(Read {
            is_required: is_asserted && self.is_unconditional,
            fallback: alternative(self.after),
        })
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
                .filter(|it| !it.starts_with("Field(..."));
            let fallback = default.map(|it| {
                literal(
                    it.trim_start_matches("Field(")
                        .trim_start_matches("default="),
                )
            });
            reads.push((
                format!("{prefix}{name}").to_uppercase(),
                Read {
                    is_required: default.is_none(),
                    fallback,
                },
            ));
        }
    }
    reads
}

/// The text before the first of `ends` outside brackets, or before the enclosing bracket closes.
fn until<'a>(text: &'a str, ends: &[char]) -> &'a str {
    let mut depth = 0;
    let is_end = |c| {
        depth += i32::from("([{".contains(c)) - i32::from(")]}".contains(c));
        depth < 0 || (depth == 0 && ends.contains(&c))
    };
    text.split(is_end).next().unwrap_or(text)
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
