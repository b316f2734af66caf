//! The variables of Go code: in calls, constants, tables of options, struct tags and viper's keys.

mod tags;
mod viper;

use std::collections::{BTreeMap, BTreeSet};

use super::{Fallback, Occurrence, Read, literal, visit_occurrences};
use crate::init::formats::code::SourceFile;
use crate::init::formats::scope::until;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, parent};

const COMPUTED_READ: &str = r#"\bos\.Environ\(|\bos\.(?:Getenv|LookupEnv)\([^"]"#;
const CONSTANT_READ: &str = r"\b(?i:\w*env\w*)\((?:\w+\.)?(\w+)[,)]";
/// The options of urfave/cli and kingpin, and the second argument of viper's `BindEnv`.
const NAMED_OPTION: &str =
    r#"(?:\b(?:Env|EnvVars?|EnvName|EnvKey): *(?:\[\]string\{)?|\.BindEnv\("[^"]*", *)"\z"#;

#[derive(Default)]
pub(crate) struct Reads {
    pub all: Vec<(String, Read)>,
    /// The start that a library or a helper gives to names.
    pub prefix: String,
}

/// The facts of other files that a read depends on.
struct Context<'a> {
    /// The names of the constants that are passed to a reader.
    constants: BTreeSet<&'a str>,
    /// The packages that read variables whose names are computed.
    tables: BTreeSet<&'a str>,
    /// The field that each constant is parsed into, as in `parse(&config.Port, EnvPort)`.
    targets: BTreeMap<&'a str, &'a str>,
    /// The initial values of fields in the packages of `tables`.
    initial_values: BTreeMap<&'a str, Vec<&'a str>>,
    /// The start that the project's own helper adds, and the helper's package.
    helper: Option<(&'a str, &'a str)>,
    /// The project's functions that read a name as it is given.
    plain_helpers: BTreeSet<&'a str>,
}

pub(crate) fn find(project: &Project, files: &[&SourceFile]) -> Reads {
    let readers: Vec<_> = files
        .iter()
        .copied()
        .filter(|file| file.code.contains("env") || file.code.contains("Env"))
        .collect();
    let computing = || {
        readers
            .iter()
            .filter(|file| file.code.has_match(COMPUTED_READ))
    };
    let mut context = Context {
        constants: readers
            .iter()
            .flat_map(|file| file.code.captures(CONSTANT_READ))
            .collect(),
        tables: computing()
            // A program that starts another one passes its whole environment on.
            .filter(|file| !file.code.contains("exec.Command"))
            .map(|file| parent(&file.path))
            .collect(),
        targets: BTreeMap::new(),
        initial_values: BTreeMap::new(),
        helper: readers
            .iter()
            .find_map(|file| Some((helper_prefix(file)?, parent(&file.path)))),
        plain_helpers: computing().flat_map(|file| plain_helpers(file)).collect(),
    };
    for file in &readers {
        context.add_fields(file);
    }
    let mut reads = viper::find(project, files);
    tags::add(files, &mut reads);
    for file in files {
        visit_occurrences(file, |occurrence| {
            reads.all.extend(context.read(&occurrence, file))
        });
    }
    if let Some((prefix, _)) = context.helper.filter(|_| reads.prefix.is_empty()) {
        prefix.clone_into(&mut reads.prefix);
    }
    reads
}

/// The part of the module's path with which names start, like `SHOP_` for `example.com/shop/server`.
/// This is a guess: the module of a client has the name of the other party.
pub(crate) fn module_prefix(project: &Project, reads: &Reads) -> Option<String> {
    let manifest = project.read("go.mod");
    // An earlier part is the owner, whose other products have keys and addresses of their own.
    let name = manifest
        .capture(r"^module\s+(\S+)")?
        .rsplit('/')
        .find(|part| !part.has_match(r"^(?:api|app|server|web|backend|v\d+)$"))?;
    let prefix = format!("{}_", name.to_uppercase().replace('-', "_"));
    let is_used = reads.all.iter().any(|(name, _)| name.starts_with(&prefix));
    is_used.then_some(prefix)
}

/// The literal or constant in `os.Getenv(PREFIX + name)`.
fn helper_prefix(file: &SourceFile) -> Option<&str> {
    let start = file
        .code
        .capture(r#"\bos\.(?:Getenv|LookupEnv)\(("[A-Z_]+_"|\w+) *\+ *\w"#)?;
    match start.strip_prefix('"') {
        Some(text) => text.strip_suffix('"'),
        None => constant(&file.code, start).filter(|text| text.has_match("^[A-Z_]+_$")),
    }
}

fn plain_helpers(file: &SourceFile) -> impl Iterator<Item = &str> {
    let functions = file.code.split("\nfunc ").skip(1);
    functions
        .filter(|code| {
            code.has_match(r"\bos\.(?:Getenv|LookupEnv)\(\w+\)")
                && !code.has_match(r#"\bos\.(?:Getenv|LookupEnv)\([\w"]+ *\+"#)
        })
        .filter_map(|code| code.capture(r"\A\w+"))
}

/// The string that `code` assigns to `name`.
fn constant<'a>(code: &'a str, name: &str) -> Option<&'a str> {
    let assignments = code.captures(r#"\w+(?: +string)? *:?= *"[^"\n]*""#);
    let mut own = assignments.into_iter();
    own.find(|text| text.capture(r"\w+") == Some(name))?
        .capture(r#""(.*)""#)
}

impl<'a> Context<'a> {
    fn add_fields(&mut self, file: &'a SourceFile) {
        if !self.tables.contains(parent(&file.path)) {
            return;
        }
        for call in file.code.captures(r"\(&[\w.]*\.(\w+, \w+)\)") {
            self.targets
                .extend(call.split_once(", ").map(|(field, name)| (name, field)));
        }
        let fields = file.code.captures(r#"^\t+(\w+: +(?:".*"|\w+)),$"#);
        for (field, value) in fields.into_iter().filter_map(|line| line.split_once(':')) {
            self.initial_values.entry(field).or_default().push(value);
        }
    }

    /// The initial value of the field that a constant's variable replaces.
    fn initial_value(&self, constant: &str) -> Option<Fallback> {
        Some(
            match self
                .initial_values
                .get(self.targets.get(constant)?)?
                .as_slice()
            {
                [value] => literal(value),
                _ => Fallback::Expression,
            },
        )
    }

    fn read(&self, occurrence: &Occurrence<'_, '_>, file: &SourceFile) -> Option<(String, Read)> {
        let (before, after) = (
            occurrence.before.strip_suffix('"')?,
            occurrence.after.strip_prefix('"')?,
        );
        let line = before.rsplit('\n').next().unwrap_or_default();
        let package = parent(&file.path);
        let callee = before.capture(r"([\w.]+)\(\s*\z").unwrap_or_default();
        let is_own_helper = !callee.contains('.') && !self.plain_helpers.contains(callee);
        let prefix = self
            .helper
            .filter(|(prefix, own)| {
                *own == package && is_own_helper && !occurrence.name.starts_with(prefix)
            })
            .map_or("", |(prefix, _)| prefix);
        let assigned = line.capture(r"(\w+)(?: +string)? *= *\z");
        let has_table = self.tables.contains(package) && occurrence.name.has_match("_|^PORT$");
        let fallback = if occurrence.name.ends_with('_') || line.has_match(r"\w:\z|viper\.\w+\(\z")
        {
            return None;
        } else if occurrence.before.has_match(NAMED_OPTION) {
            option_default(before, after)
        } else if let Some(name) = assigned.filter(|name| {
            self.constants.contains(name) || (has_table && self.targets.contains_key(name))
        }) {
            self.initial_value(name)
        } else if line.has_match(r"(?i)unset_?env\(\z|SetEnvPrefix\(\z") {
            return None;
        } else if let Some(read) = occurrence.argument(file) {
            read.fallback.or_else(|| later_default(line, after, file))
        } else if has_table
            && line.has_match(r"\A\s*(?:case .*)?\z")
            && after.starts_with([':', ','])
        {
            entry_default(line, after)
        } else {
            return None;
        };
        let is_demanded = line.has_match(r"(?i)(?:must|require)\w*\(\z") || exits_if_empty(after);
        let read = Read {
            may_be_required: is_demanded && fallback.is_none(),
            ..occurrence.read(false, fallback)
        };
        Some((format!("{prefix}{}", occurrence.name), read))
    }
}

/// The default in `cmp.Or(os.Getenv("A"), "b")`, or in the `if` that follows the read.
fn later_default(line: &str, after: &str, file: &SourceFile) -> Option<Fallback> {
    let value = if line.contains("cmp.Or(") {
        after.capture(r"\A\), *(.*)")
    } else {
        after.capture(r#"\A\)[;\s]*(?:if )?(?:[\w.]+ == ""|len\([\w.]+\) == 0|!\w+) \{\s*(?:log.*\s*)?[\w.]+ = (.*)"#)
    }?;
    let named = value.capture(r"\A(\w+)\)?\s*\}?\z");
    Some(match named.and_then(|name| constant(&file.code, name)) {
        Some(text) => Fallback::Literal(text.to_owned()),
        None => literal(value),
    })
}

fn exits_if_empty(after: &str) -> bool {
    after.has_match(
        r#"\A\)[;\s]*(?:if )?(?:[\w.]+ )?(?:== ""|!\w+) \{[^}]*(?:Fatal|panic\(|os\.Exit|errors\.New|Errorf)"#,
    )
}

/// The `Value` of the struct that names a variable.
fn option_default(before: &str, after: &str) -> Option<Fallback> {
    let start = before
        .rsplit("Flag{")
        .next()
        .filter(|_| before.contains("Flag{"))?;
    let rest = after.split("Flag{").next().unwrap_or_default();
    [start, rest]
        .into_iter()
        .find_map(|text| text.capture(r"\bValue: *(.*)"))
        .map(literal)
}

/// The default in `"NAME": "value"`, or in `"NAME": {defaultValue: "value"}`.
fn entry_default(line: &str, after: &str) -> Option<Fallback> {
    let value = after
        .strip_prefix(':')
        .filter(|_| !line.contains("case "))?;
    let value = until(value, &[',']).trim();
    if !value.starts_with('"') {
        value.capture(r#"(?i:default|value)\w*: *(".*)"#)
    } else if value.has_match(r#"\A"[A-Za-z][^"=]* [^"=]*"\z"#) {
        // A sentence is a message or a description.
        None
    } else {
        Some(value)
    }
    .map(literal)
}
