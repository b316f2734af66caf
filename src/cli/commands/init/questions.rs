//! Takes the answers of `grid init` from its flags and from the terminal.

use std::collections::BTreeSet;

use clap::Args;

use crate::cli::exit::CommandError;
use crate::cli::ui::{Line, Ui};
use crate::init::is_variable_name;
use crate::init::questions::{Answers, NONE, Question, Topic};
use crate::init::recipe::Proposal;

const MAX_ANSWER_BYTES: usize = 2000;
const DATABASES: [&str; 4] = ["postgresql", "mysql", "sqlite", NONE];

#[derive(Debug, Args)]
#[group(id = "answers", multiple = true, conflicts_with = "inventory")]
pub(super) struct AnswerFlags {
    /// The Compose service that gets the domain
    #[arg(long, value_name = "NAME")]
    web_service: Option<String>,
    /// The command line that starts the server on $PORT
    #[arg(long, value_name = "COMMAND")]
    web_command: Option<String>,
    /// The database: postgresql, mysql, sqlite or none
    #[arg(long, value_name = "KIND")]
    database: Option<String>,
    /// The variable that gets the database's URL, or the path of an SQLite file
    #[arg(long, value_name = "NAME")]
    database_variable: Option<String>,
    /// A directory to keep besides those that grid finds, or none. Repeatable
    #[arg(long, value_name = "DIRECTORY")]
    persist: Vec<String>,
    /// The command line that migrates the database, or none
    #[arg(long, value_name = "COMMAND")]
    migrate: Option<String>,
}

impl AnswerFlags {
    pub(super) fn answers(&self) -> Result<Answers, CommandError> {
        let persist = (!self.persist.is_empty()).then(|| self.persist.join(","));
        let mut answers = Answers::default();
        for (topic, text) in [
            (Topic::WebService, &self.web_service),
            (Topic::WebCommand, &self.web_command),
            (Topic::Database, &self.database),
            (Topic::DatabaseVariable, &self.database_variable),
            (Topic::Persist, &persist),
            (Topic::Migrate, &self.migrate),
        ] {
            if let Some(text) = text {
                record(&mut answers, topic, text).map_err(|cause| {
                    CommandError::usage(format!("invalid value for `{}`: {cause}", topic.flag()))
                })?;
            }
        }
        Ok(answers)
    }
}

/// The error says what was expected.
fn record(answers: &mut Answers, topic: Topic, text: &str) -> Result<(), String> {
    let text = text.trim();
    if text.is_empty() || text.len() > MAX_ANSWER_BYTES || text.contains(char::is_control) {
        return Err(format!(
            "expected one line of 1 to {MAX_ANSWER_BYTES} bytes"
        ));
    }
    let word = text.to_lowercase();
    let is_refusal = [NONE, "no", "n"].contains(&word.as_str());
    let is_consent = ["yes", "y"].contains(&word.as_str());
    let text = if is_refusal { NONE } else { text };
    if (is_refusal || is_consent) && topic == Topic::WebCommand {
        return Err("expected the command line of a server".to_owned());
    }
    if is_consent && topic == Topic::Persist {
        return Err("expected directories, like uploads/, or none".to_owned());
    }
    if is_consent && topic == Topic::Migrate {
        return Err("expected the command line of the migration, or none".to_owned());
    }
    if topic == Topic::Database && !DATABASES.contains(&text) {
        return Err(format!("expected one of {}", DATABASES.join(", ")));
    }
    if topic == Topic::DatabaseVariable && (is_refusal || is_consent || !is_variable_name(text)) {
        return Err("expected the name of a variable, like DATABASE_URL".to_owned());
    }
    if topic == Topic::DatabaseVariable && text == "PORT" {
        return Err("expected another variable than PORT, which has the server's port".to_owned());
    }
    answers.set(topic, text);
    Ok(())
}

fn prompt(topic: Topic) -> &'static str {
    match topic {
        Topic::WebService => "Which service gets the domain?",
        Topic::WebCommand => "Which command starts the server on $PORT?",
        Topic::Database => "Which database: postgresql, mysql, sqlite or none?",
        Topic::DatabaseVariable => "Which variable gets the database's address?",
        Topic::Persist => "Which further directories must be kept, separated by commas?",
        Topic::Migrate => "Which command migrates the database?",
    }
}

/// Drafts again after each answer, until no question is left or the input ends.
pub(super) fn ask(
    ui: &mut Ui,
    mut answers: Answers,
    propose: impl Fn(&Answers) -> Result<Proposal, String>,
) -> Result<Proposal, String> {
    let mut proposal = propose(&answers)?;
    let mut skipped = BTreeSet::new();
    loop {
        let open = proposal.questions.iter();
        let open = open.filter(|question| !skipped.contains(&question.topic));
        let Some(Question {
            topic,
            doubt,
            guess,
        }) = open.min_by_key(|question| question.topic)
        else {
            return Ok(proposal);
        };
        ui.stderr_printer()(&Line::of(doubt));
        let default = guess.as_deref().unwrap_or("decide later");
        let Some(typed) = ui.ask_for_line(&format!("{} [{default}]", prompt(*topic))) else {
            return Ok(proposal);
        };
        let typed = Some(typed.trim()).filter(|text| !text.is_empty());
        let Some(text) = typed.or(guess.as_deref()) else {
            skipped.insert(*topic);
            continue;
        };
        let mut tried = answers.clone();
        match record(&mut tried, *topic, text).and_then(|()| propose(&tried)) {
            Ok(next) => (answers, proposal) = (tried, next),
            Err(cause) => ui.stderr_printer()(&Line::of(cause)),
        }
    }
}
