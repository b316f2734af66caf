//! The commands that a container runs when it starts, as far as the project's files show them.

use std::collections::BTreeSet;

use crate::init::formats::dockerfile::Stage;
use crate::init::needs::processes::MIGRATION;
use crate::init::pattern::Search as _;
use crate::init::project::file_name;
use crate::init::questions::Topic;
use crate::init::survey::Survey;

const MAX_WORDS: usize = 200;
pub(super) const DEVELOPMENT_SERVER: &str = r"runserver|--reload|nodemon|[ :]dev$|\.dev\.sh";

pub(super) struct Startup {
    /// Compose's, or else the image's.
    pub entrypoint: Vec<String>,
    /// The command that Compose or Kamal gives in place of the image's.
    pub stated_command: Option<Vec<String>>,
    /// The command line, with the scripts that it leads to.
    pub code: String,
    /// The same for the entrypoint alone.
    pub entrypoint_code: String,
}

impl Startup {
    pub fn read(stage: &Stage, survey: &Survey) -> Self {
        let answer = survey.answers.get(Topic::WebCommand);
        let web =
            survey.stack.web.as_ref().filter(|web| {
                answer.is_none() && !web.command_line().has_match(DEVELOPMENT_SERVER)
            });
        let stated_entrypoint = web.and_then(|web| web.entrypoint.clone());
        // A new entrypoint drops the image's command.
        let stated_command = web
            .and_then(|web| web.command.clone())
            .or_else(|| survey.kamal.as_ref()?.web.command())
            .filter(|words| answer.is_none() && !words.is_empty())
            .or(stated_entrypoint.as_ref().map(|words| {
                if words.is_empty() {
                    stage.command.clone()
                } else {
                    Vec::new()
                }
            }));
        let entrypoint = stated_entrypoint.unwrap_or_else(|| stage.entrypoint.clone());
        let answer = answer.map(|line| vec![line.to_owned()]);
        let command = answer
            .as_ref()
            .or(stated_command.as_ref())
            .unwrap_or(&stage.command);
        Self {
            code: with_scripts(
                [entrypoint.as_slice(), command.as_slice()]
                    .concat()
                    .join(" "),
                survey,
            ),
            entrypoint_code: with_scripts(entrypoint.join(" "), survey),
            entrypoint,
            stated_command,
        }
    }

    pub fn migrates(&self) -> bool {
        self.code.has_match(MIGRATION)
    }

    pub fn runs_procfile(&self) -> bool {
        self.code
            .has_match(r"\b(?:Procfile|foreman|honcho|overmind|hivemind)\b")
    }

    /// Whether the entrypoint executes its arguments as a command.
    pub fn runs_arguments(&self) -> bool {
        self.entrypoint
            .last()
            .is_none_or(|word| word.has_match("^(?:--|exec)$|tini$|dumb-init$"))
            || self
                .entrypoint_code
                .has_match(r"\$\{?[@*]|exec\(\*ARGV|process\.argv\.slice")
    }
}

fn with_scripts(line: String, survey: &Survey) -> String {
    let (mut pending, mut texts, mut seen) = (vec![line], Vec::new(), BTreeSet::new());
    while let Some(text) = pending.pop() {
        let mut previous = "exec";
        for word in text.captures(r"[\w./:-]+") {
            // Any other word is an argument, even if a script has its name.
            let is_program = word
                .has_match(r"/|\.sh$|^(?:Procfile|foreman|honcho|overmind|hivemind|supervisord)$")
                || previous.has_match(r"\b(?:exec|sh|bash|entrypoint)$|^--$");
            let script = survey
                .package
                .scripts
                .get(word)
                .filter(|_| previous.has_match("^(?:p?npm|yarn|run|run-s)$"));
            if (is_program || script.is_some())
                && seen.len() < MAX_WORDS
                && seen.insert(word.to_owned())
            {
                pending.extend(script.cloned().or_else(|| script_file(word, survey)));
            }
            previous = word;
        }
        texts.push(text);
    }
    texts.join("\n")
}

/// The code of the project's script, or process list, that has the same file name as `word`.
fn script_file(word: &str, survey: &Survey) -> Option<String> {
    let name = match file_name(word) {
        "foreman" | "honcho" | "overmind" | "hivemind" => "Procfile",
        "supervisord" => "supervisord.conf",
        name if name.has_match(r"\.sh$|entrypoint|^[^.]+$") => name,
        _ => return None,
    };
    // An image may have a script in another directory. But `bundler/setup` is a library, and not bin/setup.
    let may_have_moved = !word.has_match(r"^\w[^.]*/[^.]*$|^\.\./");
    let files = survey
        .project
        .files_in("")
        .filter(|file| file_name(file) == name && (may_have_moved || word.ends_with(file)));
    Some(
        survey
            .project
            .code(files.min_by_key(|file| !word.ends_with(file))?),
    )
}
