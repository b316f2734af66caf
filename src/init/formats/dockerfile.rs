//! Reads the settings of a Dockerfile's stage, including those that it inherits from earlier stages.
//!
//! Nothing is known about a base image but its name. A reference to one of its variables stays in the text.

use std::collections::{BTreeMap, BTreeSet};

use crate::init::pattern::Search as _;

const MAX_EXPANSION_MIB: usize = 1;
/// A variable, a URL, or the result of a build outside the image.
const UNCLEAR_SOURCE: &str = r"[$:]|\.(?:[jw]ar|whl|gem|phar|zip|tar|t?gz|xz)$|(?:^|/)(?:dist|_?build|target|out|publish|\.next|\.output)(?:/|$)";

#[derive(Debug, thiserror::Error)]
#[error("its variables and paths expand to more than {MAX_EXPANSION_MIB} MiB")]
pub(crate) struct ExpansionError;

#[derive(Debug, Default)]
pub(crate) struct Stage {
    pub base: String,
    pub workdir: String,
    pub ports: Vec<u16>,
    pub volumes: BTreeSet<String>,
    pub has_healthcheck: bool,
    /// The values of `ARG` and `ENV`.
    pub variables: BTreeMap<String, String>,
    /// The values of `ENV`.
    pub environment: BTreeMap<String, String>,
    pub entrypoint: Vec<String>,
    pub command: Vec<String>,
    /// The values that the build gives to `ARG`.
    arguments: BTreeMap<String, String>,
    expanded_bytes: usize,
}

struct Instruction {
    keyword: String,
    arguments: String,
}

struct Section {
    base: String,
    name: Option<String>,
    instructions: Vec<Instruction>,
}

#[derive(Default)]
pub(crate) struct Dockerfile {
    /// The instructions before the first `FROM`.
    preamble: Vec<Instruction>,
    sections: Vec<Section>,
}

pub(crate) fn last_stage(text: &str) -> Result<Stage, ExpansionError> {
    Dockerfile::parse(text).stage(None)
}

impl Dockerfile {
    pub fn parse(text: &str) -> Self {
        let mut file = Self::default();
        for instruction in instructions(text) {
            if instruction.keyword == "FROM" {
                let mut words = instruction
                    .words()
                    .into_iter()
                    .filter(|word| !word.starts_with("--"));
                file.sections.push(Section {
                    base: words.next().unwrap_or_default(),
                    name: words.nth(1).map(|name| name.to_lowercase()),
                    instructions: Vec::new(),
                });
            } else if let Some(section) = file.sections.last_mut() {
                section.instructions.push(instruction);
            } else {
                file.preamble.push(instruction);
            }
        }
        file
    }

    /// The stage for production, if the last one is for development or tests.
    pub fn production_target(&self) -> Option<String> {
        self.sections
            .last()?
            .name
            .as_ref()
            .filter(|name| name.has_match("^(?:dev|test|debug|local)"))?;
        let mut names = self
            .sections
            .iter()
            .filter_map(|section| section.name.clone());
        names.rfind(|name| name.has_match("^(?:prod|production|release|runtime|runner|final)$"))
    }

    /// The stage named `target`, or else the last.
    pub fn stage(&self, target: Option<&str>) -> Result<Stage, ExpansionError> {
        self.stage_with(target, BTreeMap::new())
    }

    pub fn stage_with(
        &self,
        target: Option<&str>,
        arguments: BTreeMap<String, String>,
    ) -> Result<Stage, ExpansionError> {
        let mut stage = Stage {
            arguments,
            ..Stage::default()
        };
        self.preamble
            .iter()
            .try_for_each(|instruction| stage.apply(instruction))?;
        let (mut wanted, mut ancestors) = (target.map(str::to_lowercase), Vec::new());
        for section in self.sections.iter().rev() {
            if wanted.is_none() || wanted == section.name {
                stage.base = stage.expand(&section.base)?;
                wanted = Some(stage.base.to_lowercase());
                ancestors.push(&section.instructions);
            }
        }
        ancestors
            .into_iter()
            .rev()
            .flatten()
            .try_for_each(|instruction| stage.apply(instruction))?;
        Ok(stage)
    }

    /// Whether an `ARG`, or a reference like `${NAME:-VALUE}`, gives the argument `name` a default.
    pub fn has_default(&self, name: &str) -> bool {
        let stages = self
            .sections
            .iter()
            .flat_map(|section| &section.instructions);
        self.preamble.iter().chain(stages).any(|instruction| {
            let has = |pattern| instruction.arguments.captures(pattern).contains(&name);
            has(r"\$\{(\w+):?-") || (instruction.keyword == "ARG" && has(r#"(\w+)=["']?[^\s"']"#))
        })
    }

    /// The variables of `ENV` whose values depend on one of the build's `arguments`.
    pub fn variables_from<'a>(
        &self,
        target: Option<&str>,
        arguments: impl Iterator<Item = &'a String>,
    ) -> BTreeSet<String> {
        // The text of a project's file has no NUL.
        let marked = arguments.map(|name| (name.clone(), "\0".to_owned()));
        let mut stage = self
            .stage_with(target, marked.collect())
            .unwrap_or_default();
        stage.environment.retain(|_, value| value.contains('\0'));
        stage.environment.into_keys().collect()
    }

    /// The patterns of all files that any stage takes from the context. `None` if they are unknown, or if the build may
    /// get the project's code in another way.
    pub fn copied_patterns(&self) -> Option<Vec<String>> {
        let mut patterns = Vec::new();
        for instruction in self
            .sections
            .iter()
            .flat_map(|section| &section.instructions)
        {
            let text = &instruction.arguments;
            match instruction.keyword.as_str() {
                "ONBUILD" => return None,
                "RUN" if may_fetch_code(text) => return None,
                "COPY" if text.contains("--from=") => {
                    if !self.is_stage_or_image(text.capture(r#"--from=["']?([^\s"']+)"#)?) {
                        return None;
                    }
                }
                "COPY" | "ADD" if text.has_match(r"[\\`]") || instruction.sources().is_empty() => {
                    return None;
                }
                _ => patterns.extend(instruction.sources()),
            }
        }
        let is_unclear = patterns.is_empty()
            || patterns.iter().any(|path| path.has_match(UNCLEAR_SOURCE))
            || self
                .sections
                .iter()
                .any(|section| section.base.contains("onbuild"));
        let pattern = |path: &String| match resolve("", path) {
            path if path.is_empty() => "*".to_owned(),
            path => path,
        };
        (!is_unclear).then(|| patterns.iter().map(pattern).collect())
    }

    /// Any other name may be a further build context, which can have the project's code.
    fn is_stage_or_image(&self, name: &str) -> bool {
        let mut stages = self.sections.iter().filter_map(|stage| stage.name.as_ref());
        name.has_match(r"^\d+$|[:/@]") || stages.any(|stage| stage.eq_ignore_ascii_case(name))
    }

    /// The files from which any stage installs Python libraries.
    pub fn requirements_files(&self) -> BTreeSet<&str> {
        let all = self
            .sections
            .iter()
            .flat_map(|section| &section.instructions);
        all.flat_map(|instruction| {
            instruction
                .arguments
                .captures(r"pip3? [^&;]*-r +[./]*([\w./-]+\.txt)")
        })
        .collect()
    }

    /// The literal paths that any stage copies from the build context.
    pub fn context_paths(&self) -> BTreeSet<String> {
        let all = self
            .sections
            .iter()
            .flat_map(|section| &section.instructions);
        let local = all.filter(|instruction| !instruction.arguments.contains("--from="));
        local
            .flat_map(Instruction::sources)
            .filter(|path| !path.contains(['$', '*', '?', '[', ':', '<']))
            .collect()
    }
}

/// A mount without a type is one of the context.
fn may_fetch_code(command: &str) -> bool {
    let mounts = command.captures(r"--mount=\S+");
    command.has_match(r"\bgit(?: clone|\+)")
        || mounts
            .iter()
            .any(|mount| !mount.has_match("type=(?:cache|secret|ssh|tmpfs)"))
}

/// Joins continued lines, and drops comments and here-documents.
fn instructions(text: &str) -> Vec<Instruction> {
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let joined = lines.collect::<Vec<_>>().join("\n").replace("\\\n", " ");
    let (mut lines, mut instructions) = (joined.lines(), Vec::new());
    while let Some(line) = lines.next() {
        let Some((keyword, arguments)) = line.split_once(char::is_whitespace) else {
            continue;
        };
        let instruction = Instruction {
            keyword: keyword.to_ascii_uppercase(),
            arguments: arguments.to_owned(),
        };
        if line.contains("<<") {
            for end in instruction
                .words()
                .iter()
                .filter_map(|word| word.capture(r"^<<-?([A-Za-z_]\w*)$"))
            {
                lines.find(|line| *line == end);
            }
        }
        instructions.push(instruction);
    }
    instructions
}

impl Instruction {
    /// The arguments in JSON or shell form.
    fn words(&self) -> Vec<String> {
        let text = &self.arguments;
        let json = text
            .find('[')
            .and_then(|start| serde_json::from_str(text.get(start..)?).ok());
        json.or_else(|| shlex::split(text)).unwrap_or_default()
    }

    fn sources(&self) -> Vec<String> {
        if !matches!(self.keyword.as_str(), "COPY" | "ADD") {
            return Vec::new();
        }
        let mut words = self.words();
        words.pop();
        words.retain(|word| !word.starts_with("--"));
        words
    }
}

impl Stage {
    pub fn has_command(&self) -> bool {
        !self.command.is_empty() || !self.entrypoint.is_empty()
    }

    fn apply(&mut self, instruction: &Instruction) -> Result<(), ExpansionError> {
        match instruction.keyword.as_str() {
            keyword @ ("ARG" | "ENV") => {
                let words = self.expanded_words(instruction)?;
                let mut pairs = assignments(&words);
                if keyword == "ENV" {
                    self.environment.extend(pairs.clone());
                } else {
                    let names = words.iter().filter_map(|word| word.split('=').next());
                    let stated = names.filter_map(|name| self.arguments.get_key_value(name));
                    pairs.extend(stated.map(|(name, value)| (name.clone(), value.clone())));
                }
                self.variables.extend(pairs);
            }
            "EXPOSE" => {
                let port = |word: &String| {
                    word.to_lowercase()
                        .trim_end_matches("/tcp")
                        .parse::<u16>()
                        .ok()
                };
                let words = self.expanded_words(instruction)?;
                self.ports
                    .extend(words.iter().filter_map(port).filter(|port| *port != 0));
            }
            "VOLUME" => {
                let paths = self.expanded_words(instruction)?;
                self.volumes
                    .extend(paths.iter().map(|path| resolve("", path)));
            }
            "WORKDIR" => {
                let path = self.expanded_words(instruction)?.join(" ");
                self.workdir = resolve(&self.workdir, &path);
                self.count_expansion(self.workdir.len())?;
            }
            "HEALTHCHECK" => {
                self.has_healthcheck = !instruction.arguments.trim().eq_ignore_ascii_case("NONE")
            }
            "ENTRYPOINT" => self.entrypoint = instruction.words(),
            "CMD" => self.command = instruction.words(),
            _ => {}
        }
        Ok(())
    }

    fn expanded_words(&mut self, instruction: &Instruction) -> Result<Vec<String>, ExpansionError> {
        instruction
            .words()
            .iter()
            .map(|word| self.expand(word))
            .collect()
    }

    fn expand(&mut self, word: &str) -> Result<String, ExpansionError> {
        let mut parts = word.split('$');
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let name_end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
            let braced = part.strip_prefix('{').and_then(|rest| rest.split_once('}'));
            let (reference, rest) = braced.unwrap_or(part.split_at(name_end.unwrap_or(part.len())));
            let (name, default) = match reference.split_once('-') {
                Some((name, default)) => (name.trim_end_matches(':'), Some(default)),
                None => (reference, None),
            };
            let text = match self.variables.get(name).map(String::as_str).or(default) {
                Some(value) => format!("{value}{rest}"),
                None => format!("${part}"),
            };
            self.count_expansion(text.len())?;
            expanded.push_str(&text);
        }
        Ok(expanded)
    }

    fn count_expansion(&mut self, bytes: usize) -> Result<(), ExpansionError> {
        self.expanded_bytes += bytes;
        (self.expanded_bytes <= MAX_EXPANSION_MIB << 20)
            .then_some(())
            .ok_or(ExpansionError)
    }
}

/// `NAME=VALUE...`, or the older `NAME VALUE`.
fn assignments(words: &[String]) -> Vec<(String, String)> {
    match words {
        [name, value @ ..] if !name.contains('=') && !value.is_empty() => {
            vec![(name.clone(), value.join(" "))]
        }
        _ => {
            let pairs = words.iter().filter_map(|word| word.split_once('='));
            pairs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect()
        }
    }
}

/// An absolute path without a trailing slash, so the root is empty.
pub(crate) fn resolve(directory: &str, path: &str) -> String {
    if path.starts_with('$') {
        return path.to_owned();
    }
    let mut resolved = if path.starts_with('/') { "" } else { directory }.to_owned();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => resolved.truncate(resolved.rfind('/').unwrap_or(0)),
            _ => resolved.extend(["/", part]),
        }
    }
    resolved
}
