//! The facts that only the operator knows. Flags and the terminal give the same answers.

use std::collections::BTreeMap;

use super::needs::database::Engine;

/// The answer for no database, no further directory or no migration.
pub(crate) const NONE: &str = "none";

/// In the order of asking, since an answer can change the later questions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    WebService,
    WebCommand,
    Database,
    DatabaseVariable,
    Persist,
    Migrate,
}

impl Topic {
    pub fn flag(self) -> &'static str {
        match self {
            Self::WebService => "--web-service NAME",
            Self::WebCommand => "--web-command COMMAND",
            Self::Database => "--database KIND",
            Self::DatabaseVariable => "--database-variable NAME",
            Self::Persist => "--persist DIRECTORY",
            Self::Migrate => "--migrate COMMAND",
        }
    }

    /// The edit of the draft that replaces an answer.
    pub(super) fn remedy(self) -> &'static str {
        match self {
            Self::WebService => "uncomment `check` and `web` to publish the declared image",
            Self::WebCommand => "make sure that `run.web` starts a production server on $PORT",
            Self::Database => "declare the one that production needs",
            Self::DatabaseVariable => "make sure that the application gets it from `env`",
            Self::Persist => "add each directory with the application's data to `persist`",
            Self::Migrate => "set `migrate`, unless the application creates its own tables",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Question {
    pub topic: Topic,
    /// The reason to ask.
    pub doubt: String,
    pub guess: Option<String>,
}

#[derive(Clone, Default)]
pub(crate) struct Answers(BTreeMap<Topic, String>);

impl Answers {
    pub fn set(&mut self, topic: Topic, text: &str) {
        self.0.insert(topic, text.to_owned());
    }

    pub fn get(&self, topic: Topic) -> Option<&str> {
        self.0.get(&topic).map(String::as_str)
    }

    pub fn has(&self, topic: Topic) -> bool {
        self.0.contains_key(&topic)
    }

    pub fn topics(&self) -> impl Iterator<Item = Topic> {
        self.0.keys().copied()
    }

    pub(super) fn is_none(&self, topic: Topic) -> bool {
        self.get(topic) == Some(NONE)
    }

    pub(super) fn engine(&self) -> Option<Engine> {
        Engine::of(self.get(Topic::Database)?)
    }

    pub(super) fn directories(&self) -> impl Iterator<Item = &str> {
        let paths = self.get(Topic::Persist).unwrap_or_default().split(',');
        paths
            .map(str::trim)
            .filter(|path| !path.is_empty() && *path != NONE)
    }
}
