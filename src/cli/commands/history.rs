//! `grid history`: the journal.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;
use clap::Args;

use crate::cli::context::{Context, is_missing};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::output::phrases::list;
use crate::cli::ui::{Line, TextStyle};
use crate::cli::view::{HistoryEntry, HistoryView, UnfinishedPush};
use crate::mesh::{self, SourceNeed};
use crate::ops::status::overview::has_sent_to;
use crate::ops::store::MAX_JOURNAL_ENTRIES;
use crate::ops::store::ownership::check_environment;
use crate::store::{
    AddedRecipient, BrokenLink, Entry, Holder, JournalRecord, Outcome, State, Store as _, Touch,
};
use crate::types::NodeName;

const DEFAULT_ENTRIES: u32 = 20;
/// The word for each effect on a machine, with or without a repair.
const EFFECTS: [(Touch, bool, &str); 11] = [
    (Touch::Applied, false, "sent"),
    (Touch::Verified, true, "repaired"),
    (Touch::Verified, false, "verified"),
    (Touch::NotReached, false, "not reached"),
    (Touch::Uncomposed, false, "not composed"),
    (Touch::Refused, false, "refused"),
    (Touch::RolledBack, false, "rolled back"),
    (Touch::Uncertain, false, "uncertain"),
    (Touch::Fenced, false, "fenced"),
    (Touch::Forgotten, false, "forgotten"),
    (Touch::Cleared, false, "cleared"),
];

/// Arguments of `grid history`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid history                 the newest entries\n  \
        grid history 413             one push, machine by machine\n  \
        grid history --node atlas    the pushes that sent to atlas\n\n\
        The journal records each command with its user, git commit and result. A push is recorded before it sends \
        anything; if it has no result and is no longer running, it was killed or its host was lost.")]
pub struct Arguments {
    /// Push number to show in detail
    #[arg(value_parser = parse_push)]
    push: Option<u64>,
    /// Number of entries to list
    #[arg(long, value_name = "N", default_value_t = DEFAULT_ENTRIES, value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "push")]
    last: u32,
    /// List only the pushes that sent to this machine or repaired it, among the newest 1,000 journal entries
    #[arg(long, value_name = "NODE", value_parser = parse_node, conflicts_with = "push")]
    node: Option<NodeName>,
}

fn parse_push(text: &str) -> Result<u64, String> {
    text.parse()
        .map_err(|_| "expected a push number from `grid history`".to_owned())
}

fn parse_node(text: &str) -> Result<NodeName, String> {
    NodeName::new(text).map_err(|_| "expected the name of one machine".to_owned())
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let directory = context.folder()?;
    // A push has a start and an end record, which are listed as one entry.
    let last = usize::try_from(arguments.last).unwrap_or(usize::MAX);
    let read = match arguments.push {
        Some(_) => JournalRecord::MAX_LISTED,
        None if arguments.node.is_some() => MAX_JOURNAL_ENTRIES,
        None => last.saturating_mul(2),
    };
    let opened = context.open_reading(&directory, "history");
    let journal = opened.and_then(|mut store| {
        check_environment(&mut store, context.environment())?;
        Ok((
            store.check_journal()?,
            store.journal(read)?,
            store.added_recipients()?,
            arguments.node.as_ref().map(|_| store.load()).transpose()?,
        ))
    });
    let (broken, records, mut added, state) = match journal {
        Err(error) if is_missing(&error) => (None, Vec::new(), Vec::new(), None),
        other => other?,
    };
    let newest = records.iter().filter_map(|record| record.entry.push).max();
    let is_partial = records.first().is_some_and(|first| first.number > 1);
    let mut entries = listed(records, &added, context.running(&directory).as_ref());
    if let Some(node) = &arguments.node {
        keep_sends(context, state.as_ref(), node, &mut entries)?;
        if is_partial && entries.len() < last {
            let note =
                format!("only the newest {MAX_JOURNAL_ENTRIES} journal entries were searched");
            context.ui.chat(&Line::note(note));
        }
    }
    let mut older = 0;
    match arguments.push {
        Some(push) => entries.retain(|entry| entry.entry.push == Some(push)),
        None => {
            older = entries.len().saturating_sub(last);
            entries.drain(..older);
        }
    }
    if let (Some(push), true) = (arguments.push, entries.is_empty()) {
        let last = match newest {
            Some(newest) => format!("the last one is push {newest}"),
            None => "there are no pushes yet".to_owned(),
        };
        let error = CommandError::usage(format!("the journal has no push {push}; {last}"));
        return Err(error.hint("`grid history` lists recent entries"));
    }
    added.retain(|one| entries.iter().any(|entry| entry.number == one.entry));
    if context.ui.json {
        let view = HistoryView {
            entries,
            recipients_added: added,
        };
        context.ui.json(&view, false)?;
        return broken.map_or(Ok(Exit::Done), |broken| Err(altered(&broken)));
    }
    let recipients = RecipientNames::of(context, &directory, &entries);
    let mut rows: Vec<_> = entries
        .iter()
        .map(|entry| row(entry, &added, &recipients))
        .collect();
    let mut headers = vec!["started", "result", "push", "user", "command"];
    if let Some(node) = &arguments.node {
        const AFTER_PUSH: usize = 3;
        headers.insert(AFTER_PUSH, "machine");
        for (row, listed) in rows.iter_mut().zip(&entries) {
            row.insert(AFTER_PUSH, Line::of(effect_on(&listed.entry, node)));
        }
    }
    let mut table = context.ui.table(&headers, rows).into_iter();
    let mut lines: Vec<_> = table.next().into_iter().collect();
    for (row, entry) in table.zip(&entries) {
        lines.push(row);
        let removed = entry.entry.taken_out.iter();
        lines.extend(removed.map(|name| Line::of(format!("      recipient removed: {name}"))));
        for AddedRecipient { name, key, .. } in added.iter().filter(|one| one.entry == entry.number)
        {
            lines.push(Line::of(format!("      recipient added: {name} {key}")));
        }
        if arguments.push.is_some() || context.ui.verbose {
            lines.extend(details(&entry.entry, &recipients));
        }
    }
    if lines.is_empty() {
        context.ui.chat(&Line::of(match &arguments.node {
            Some(node) => format!("found no push that sent to {node}"),
            None => "no history yet".to_owned(),
        }));
    }
    context.ui.results(&lines)?;
    // A user who passed --last needs no hint.
    if older > 0 && arguments.last == DEFAULT_ENTRIES && !context.ui.quiet {
        let node = arguments
            .node
            .as_ref()
            .map(|node| format!(" --node {node}"));
        context.ui.hint(&format!(
            "`grid history --last 100{}` lists older ones too",
            node.unwrap_or_default()
        ));
    }
    let lost = |entry: &HistoryEntry| entry.unended == Some(UnfinishedPush::KilledOrLost);
    if arguments.push.is_some() && entries.iter().any(lost) {
        context.ui.hint(
            "the outcome of its sends is uncertain: `grid status` lists the machines, and `grid push --behind` resumes",
        );
    }
    broken.map_or(Ok(Exit::Done), |broken| Err(altered(&broken)))
}

/// Keeps the pushes that sent to `node`, which need not be declared any longer.
fn keep_sends(
    context: &Context,
    state: Option<&State>,
    node: &NodeName,
    entries: &mut Vec<HistoryEntry>,
) -> Result<(), CommandError> {
    entries.retain(|listed| state.is_some_and(|state| has_sent_to(state, &listed.entry, node)));
    if entries.is_empty() && !state.is_some_and(|state| state.fleet.contains_key(node)) {
        // The name may be a typo.
        let (directory, loaded) = context.load()?;
        context.choose(&directory, &loaded.mesh, &[node.to_string()])?;
    }
    Ok(())
}

fn effect_on(entry: &Entry, node: &NodeName) -> &'static str {
    let word = entry.machines.get(node).and_then(|touched| {
        if touched.how == Touch::Verified && touched.why.is_some() {
            return Some("unhealthy");
        }
        let mut effects = EFFECTS.iter();
        let effect = effects
            .find(|(how, is_repaired, _)| touched.how == *how && touched.mended == *is_repaired);
        effect.map(|(.., word)| *word)
    });
    word.unwrap_or("not recorded")
}

/// Journal entries are hash-chained to reveal edits by users with store access.
fn altered(broken: &BrokenLink) -> CommandError {
    let BrokenLink { number, why } = broken;
    let error = anyhow::anyhow!("the journal was altered: its entry {number} {why}");
    CommandError::new(Exit::Store, error).hint(
        "compare with a store backup; each machine also records its sends in the `log` file under its `root`",
    )
}

/// The entries to list. A start record is omitted if its end record exists.
fn listed(
    records: Vec<JournalRecord>,
    added: &[AddedRecipient],
    running: Option<&Holder>,
) -> Vec<HistoryEntry> {
    let ended: BTreeSet<u64> = records
        .iter()
        .filter(|record| record.entry.outcome != Outcome::Begun)
        .filter_map(|record| record.entry.push)
        .collect();
    // Other commands have no number, so their records are paired by start time and user.
    let began = |entry: &Entry| (entry.started, entry.who.clone());
    let done: BTreeSet<_> = records
        .iter()
        .filter(|record| record.entry.outcome != Outcome::Begun && record.entry.push.is_none())
        // A change of access is recorded first and does not mean that the command finished.
        .filter(|record| record.entry.taken_out.is_empty() && !is_addition(added, record.number))
        .map(|record| began(&record.entry))
        .collect();
    records
        .into_iter()
        .filter_map(|record| {
            let entry = record.entry;
            let unended = match (entry.outcome, entry.push) {
                (Outcome::Exit(_), _) => None,
                (Outcome::Begun, Some(push)) if ended.contains(&push) => return None,
                (Outcome::Begun, None) if done.contains(&began(&entry)) => return None,
                (Outcome::Begun, _) => {
                    let runs = running.is_some_and(|holder| entry.is_begun_by(holder));
                    Some(if runs {
                        UnfinishedPush::Runs
                    } else {
                        UnfinishedPush::KilledOrLost
                    })
                }
            };
            Some(HistoryEntry {
                number: record.number,
                unended,
                entry,
            })
        })
        .collect()
}

/// Names of current and removed recipients by public key. They distinguish people who share a login.
struct RecipientNames(BTreeMap<String, String>);

impl RecipientNames {
    fn of(context: &Context, directory: &Utf8Path, entries: &[HistoryEntry]) -> Self {
        let taken_out = entries.iter().flat_map(|entry| &entry.entry.taken_out);
        let taken_out = taken_out.filter_map(|who| who.rsplit_once(' '));
        let taken_out = taken_out.map(|(name, key)| (key.to_owned(), name.to_owned()));
        // History must work with an invalid declaration.
        let loaded = mesh::load_as(directory, context.environment(), SourceNeed::Optional);
        let declared = loaded.map(|loaded| loaded.mesh.recipients);
        let declared = declared.unwrap_or_default().into_iter();
        let declared = declared.map(|one| (one.key.trim().to_owned(), one.name.trim().to_owned()));
        Self(taken_out.chain(declared).collect())
    }

    fn name(&self, entry: &Entry) -> Option<&str> {
        Some(self.0.get(entry.identity.as_ref()?)?.as_str())
    }
}

fn outcome(entry: &HistoryEntry) -> (TextStyle, String) {
    match (entry.unended, entry.entry.outcome) {
        (Some(UnfinishedPush::Runs), _) => (TextStyle::Warn, "running".to_owned()),
        (Some(UnfinishedPush::KilledOrLost), _) | (None, Outcome::Begun) => {
            (TextStyle::Bad, "killed or lost".to_owned())
        }
        (None, Outcome::Exit(0)) => (TextStyle::Good, "ok".to_owned()),
        (None, Outcome::Exit(code)) => (TextStyle::Bad, format!("exit {code}")),
    }
}

fn is_addition(added: &[AddedRecipient], entry: u64) -> bool {
    added.iter().any(|one| one.entry == entry)
}

fn row(listed: &HistoryEntry, added: &[AddedRecipient], recipients: &RecipientNames) -> Vec<Line> {
    let (style, outcome) = outcome(listed);
    let entry = &listed.entry;
    let login = &entry.who;
    // Show the recipient name only if it differs from the login.
    let name = recipients.name(entry);
    let name = name.filter(|name| login.split('@').next() != Some(name));
    let push = entry.push.map(|push| format!("push {push}"));
    vec![
        Line::of(format!("{:.0}", entry.started)),
        Line::new().look(style, outcome),
        Line::new().look(TextStyle::Strong, push.unwrap_or_default()),
        Line::of(name.map_or_else(|| login.clone(), |name| format!("{name} as {login}"))),
        Line::of(if !entry.taken_out.is_empty() {
            format!("store re-encrypted before `grid {}`", entry.command)
        } else if is_addition(added, listed.number) {
            // After a change of access, the command's result has its own entry.
            format!("access granted before `grid {}`", entry.command)
        } else {
            format!("grid {}", entry.command)
        }),
    ]
}

fn details(entry: &Entry, recipients: &RecipientNames) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut line = |text: String| lines.push(Line::of(format!("      {text}")));
    if let Some(commit) = &entry.commit {
        let changes = if commit.dirty { ", with changes" } else { "" };
        line(format!("commit {}{changes}", commit.hash));
    }
    if let Some(identity) = &entry.identity {
        let name = recipients.name(entry);
        let name = name.map_or_else(String::new, |name| format!(", {name}"));
        line(format!("identity {identity}{name}"));
    }
    if let Some(job) = &entry.ci {
        line(format!("job {job}"));
    }
    for (how, is_repaired, word) in EFFECTS {
        let touched: Vec<_> = entry
            .machines
            .iter()
            .filter(|(_, touched)| touched.how == how && touched.mended == is_repaired)
            .collect();
        if touched.is_empty() {
            continue;
        }
        let names = touched.iter().map(|(node, touched)| match &touched.why {
            Some(why) => format!("{node} ({why})"),
            None => node.to_string(),
        });
        line(format!("{word}: {}", list(names)));
        for (node, touched) in touched {
            for printed in phrases::folded(&touched.output) {
                line(format!("  {node} | {printed}"));
            }
        }
    }
    lines
}
