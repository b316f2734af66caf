//! Writes the databases of a provider, or the persistent paths of a service, to an archive.
//!
//! Each deployed dataset is either in the archive or reported. Only the live copy is read, because an empty or
//! outdated one would displace good backups.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::slice;

use super::action::{Action, Call, CopyRole, Outputs, new_tag};
use super::archive::{Entry, FILES, Header, Writer};
use super::control::{DataControl, Defects, Observations, ask_each};
use super::event::Phase;
use super::inventory::{Dataset, Inventory};
use super::streams::Interruptible;
use super::transfer::Ledger;
use super::{DataError, Result, schema};
use crate::delivery::invocation::ScriptExit;
use crate::delivery::sanitize;
use crate::mesh::Recipient;
use crate::mesh::persist::suggests_uploads;
use crate::state::data::{Item, LiveCopy, Part, Place};
use crate::types::{NodeName, Severity};

/// Starts the defect with which files/reread.sh names a file. It leaves the rest of the dump sound.
const CHANGING_FILE: &str = "a file kept changing while it was read: ";

/// The `command` of a backup's transfer.
const COMMAND: &str = "backup";

/// A dataset that is ready to be dumped.
#[derive(Debug, Clone)]
pub(crate) struct Source {
    place: Place,
    item: Item,
    pub entry: Entry,
    defects: Defects,
}

/// The data of a service before a backup.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub sources: Vec<Source>,
    /// The causes for the data that cannot be read.
    pub failures: Vec<DataError>,
    /// The mark of another provider on the same Redis server, which is then left out.
    pub shared_with: Option<String>,
}

/// The result of the dumps so far.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The size of each finished dump, in the order of the sources.
    pub sizes: Vec<u64>,
    pub defects: Defects,
    /// One message for each file whose copy may be torn.
    pub changing_files: Vec<String>,
}

impl DataControl<'_> {
    /// Inspects and describes the data on the selected machines. `will_stop`: the service stops for the dumps.
    pub fn survey(
        &self,
        inventory: &Inventory<'_>,
        is_selected: impl Fn(&NodeName) -> bool,
        will_stop: bool,
    ) -> Result<Survey> {
        if let Some(transfer) = &inventory.records.transfer {
            return Err(DataError::Refused(format!(
                "its {} is unfinished",
                transfer.command
            )));
        }
        self.note_unused_databases(inventory);
        let mut survey = Survey::default();
        for node in inventory
            .unrecorded_machines()
            .filter(|node| is_selected(node))
        {
            survey.failures.push(DataError::Missing(format!(
                "the store has no record of its data on {node}"
            )));
        }
        let places = inventory.items_by_place();
        for (place, items) in places.iter().filter(|(place, _)| is_selected(&place.node)) {
            if let Err(cause) = self.survey_place(inventory, place, items, will_stop, &mut survey) {
                survey.failures.push(cause);
            }
        }
        Ok(survey)
    }

    /// The databases with tables at `place` that neither this mesh nor another one knows.
    pub fn unmarked_databases(
        &self,
        inventory: &Inventory<'_>,
        place: &Place,
    ) -> Result<Vec<String>> {
        let answer = self.ask(Call::new(Action::ListUnmarked, place, &[]))?;
        let copies = &inventory.records.copies;
        let is_known = |name: &str| {
            copies
                .iter()
                .any(|copy| copy.database.as_deref() == Some(name))
        };
        let names = answer
            .lines()
            .filter_map(|line| line.strip_prefix("unmarked "));
        Ok(names.filter(|name| !is_known(name)).map(sanitize).collect())
    }

    fn note_unused_databases(&self, inventory: &Inventory<'_>) {
        for copy in &inventory.records.copies {
            if inventory.datasets_of(copy).is_empty() {
                let subject = copy.describe(&self.service.name);
                let text = format!("{subject} is not backed up: no service uses it any more");
                self.report(Severity::Warning, &copy.place, text);
            }
        }
    }

    fn survey_place(
        &self,
        inventory: &Inventory<'_>,
        place: &Place,
        items: &[Item],
        will_stop: bool,
        survey: &mut Survey,
    ) -> Result<()> {
        self.refuse_snapshot(inventory, place)?;
        let call = Call {
            describes: true,
            ..Call::new(Action::Inspect, place, items)
        };
        let answer = self.ask(call)?;
        let found = &self.observations(call, &answer)?;
        self.note_empty_databases(inventory, place, found);
        let mut live = Vec::new();
        for copy in inventory
            .records
            .copies
            .iter()
            .filter(|copy| copy.place == *place)
        {
            let keys = found
                .get(&copy.database)
                .filter(|_| copy.traits().is_whole_server);
            if let Some(other) = keys.and_then(|found| self.other_owner(found)) {
                survey.shared_with = Some(other.to_owned());
                continue;
            }
            for dataset in inventory.datasets_of(copy) {
                let is_empty = require_live(copy, dataset, found)
                    .and_then(|()| self.is_empty(place, &dataset.item, found));
                match is_empty {
                    Ok(is_empty) => live.push((dataset, is_empty)),
                    Err(cause) => survey.failures.push(cause),
                }
            }
        }
        // A single file may be an SQLite database, whose rows need the uploads that were written before them.
        live.sort_by_key(|(dataset, _)| {
            let name = dataset.item.name();
            name.ends_with('/').then(|| suggests_uploads(name))
        });
        let items = live.iter().map(|(dataset, _)| &dataset.item);
        let items: Vec<_> = items
            .filter(|item| description_in(&answer, item).is_none())
            .collect();
        let mut others = self.describe(place, &items, will_stop).into_iter();
        for (dataset, is_empty) in live {
            let described = match description_in(&answer, &dataset.item) {
                Some(description) => Ok((description.to_owned(), Defects::new())),
                None => others.next().unwrap_or_else(|| Ok(Default::default())),
            };
            match described
                .and_then(|found| self.source(inventory, place, dataset, is_empty, found))
            {
                Ok(source) => survey.sources.push(source),
                Err(cause) => survey.failures.push(cause),
            }
        }
        Ok(())
    }

    /// `found` has one answer for all paths together.
    fn is_empty(&self, place: &Place, item: &Item, found: &Observations) -> Result<bool> {
        let is_empty = |found: &Observations| {
            let observation = found.get(&item.database().map(str::to_owned));
            observation.is_some_and(|found| !found.has_content)
        };
        if is_empty(found) || item.database().is_some() {
            return Ok(is_empty(found));
        }
        Ok(is_empty(&self.inspect(place, slice::from_ref(item))?))
    }

    fn describe(
        &self,
        place: &Place,
        items: &[&Item],
        will_stop: bool,
    ) -> Vec<Result<(String, Defects)>> {
        // The script would warn of files that are in use.
        if will_stop && place.server.is_none() {
            return items
                .iter()
                .map(|_| Ok((FILES.to_owned(), Defects::new())))
                .collect();
        }
        let call = |item| Call::new(Action::Describe, place, slice::from_ref(item));
        let calls: Vec<_> = items.iter().map(|item| (*self, call(*item))).collect();
        ask_each(&calls)
    }

    fn source(
        &self,
        inventory: &Inventory<'_>,
        place: &Place,
        dataset: &Dataset,
        is_empty: bool,
        (description, defects): (String, Defects),
    ) -> Result<Source> {
        let item = &dataset.item;
        if description.trim().is_empty() {
            return Err(DataError::Missing(format!(
                "{} does not exist on {place}",
                item.name()
            )));
        }
        let entry = Entry {
            name: item.name().to_owned(),
            node: place.node.clone(),
            consumers: dataset.consumers.clone(),
            has_writers: dataset.has_writers,
            description: description.trim().to_owned(),
            is_empty,
            versions: schema::live_versions(inventory, schema::migrators(self.service, dataset)),
            secrets: BTreeMap::new(),
        };
        Ok(Source {
            place: place.clone(),
            item: item.clone(),
            entry,
            defects,
        })
    }

    /// Writes the archive of `sources`, whose entries `header` has. With a `ledger`, the service stops on one machine
    /// at a time. After a failure, `progress` ends before the source that failed.
    pub fn back_up(
        &self,
        header: &Header,
        sources: &[Source],
        mut ledger: Option<&mut Ledger<'_>>,
        recipients: &[Recipient],
        output: &mut dyn Write,
        progress: &mut Progress,
    ) -> Result<()> {
        let mut writer = Writer::new(output, recipients, header).map_err(write_error)?;
        for sources in sources.chunk_by(|one, other| one.place == other.place) {
            let mut dump = || self.dump(sources, &mut writer, progress);
            match &mut ledger {
                Some(ledger) => {
                    self.transfer(ledger, COMMAND, part(sources).as_slice(), |_, _| dump())?
                }
                None => dump()?,
            }
        }
        writer.finish().map_err(write_error)
    }

    /// Stops the service on all machines of `sources`, until [`Self::settle`]. That must also follow a failure.
    pub fn stop_for_backup(&self, ledger: &mut Ledger<'_>, sources: &[Source]) -> Result<()> {
        let places = sources.chunk_by(|one, other| one.place == other.place);
        let parts: Vec<_> = places.filter_map(part).collect();
        self.reach(&parts)?;
        self.check_gate()?;
        self.shut(ledger, COMMAND, &parts, &new_tag())
    }

    fn dump(
        &self,
        sources: &[Source],
        writer: &mut Writer<impl Write>,
        progress: &mut Progress,
    ) -> Result<()> {
        let requests: Vec<_> = sources
            .iter()
            .map(|source| self.request(source.dump_call()))
            .collect();
        let mut dumps = Dumps {
            control: self,
            left: sources.iter(),
            writer,
            progress,
            failure: None,
        };
        let Err(error) = self.machines.run_actions(&requests, &mut dumps) else {
            return Ok(());
        };
        let error = match (dumps.failure, dumps.left.next()) {
            (Some(failure), _) => failure,
            (None, Some(source)) => self.action_error(source.dump_call(), error),
            (None, None) => error,
        };
        Err(self.stream_error(error))
    }

    /// Restores `dump` into a scratch place beside its `source`, and removes it again.
    pub fn rehearse(&self, dump: &mut dyn Read, source: &Source) -> Result<()> {
        self.announce(
            Phase::Rehearse,
            &source.place,
            slice::from_ref(&source.item),
        );
        let tag = new_tag();
        let call = Call::new(
            Action::Rehearse,
            &source.place,
            slice::from_ref(&source.item),
        );
        let call = call.in_transfer(&tag).reading(CopyRole::New);
        let answer = self.feed_dump(call, &source.entry.description, |input| {
            let copied = io::copy(dump, input).map(drop);
            copied.map_err(DataError::stream("read the archive"))
        })?;
        match answer.lines().last() {
            Some("rehearsed") => Ok(()),
            _ => Err(self.error(call, "the script did not confirm the result")),
        }
    }
}

/// Describes the files that each service has written at its place outside `persist`.
pub(crate) fn review_files(services: &[(DataControl<'_>, &Place)]) -> Vec<Result<Defects>> {
    let calls: Vec<_> = services
        .iter()
        .map(|(control, place)| (*control, Call::new(Action::ReviewFiles, place, &[])))
        .collect();
    let answers = ask_each(&calls).into_iter();
    answers.map(|answer| Ok(answer?.1)).collect()
}

impl Source {
    fn dump_call(&self) -> Call<'_> {
        Call::new(Action::Dump, &self.place, slice::from_ref(&self.item))
    }
}

/// Writes each dump as an entry of the archive.
struct Dumps<'a, W: Write> {
    control: &'a DataControl<'a>,
    left: slice::Iter<'a, Source>,
    writer: &'a mut Writer<W>,
    progress: &'a mut Progress,
    /// The cause for which [`Outputs::end`] has stopped the dumps.
    failure: Option<DataError>,
}

impl<W: Write> Dumps<'_, W> {
    fn end_dump(&mut self, source: &Source, exit: ScriptExit) -> Result<()> {
        let mut defects = self.control.interpret(source.dump_call(), Ok(exit))?;
        let size = self.writer.end_entry().map_err(write_error)?;
        self.progress.sizes.push(size);
        defects.retain(|defect| !source.defects.contains(defect));
        for defect in source.defects.iter().chain(&defects) {
            match defect.strip_prefix(CHANGING_FILE) {
                Some(file) => self.progress.changing_files.push(format!(
                    "{file} of {} on {} kept changing while it was read, so its copy may be torn; back up with --stop",
                    self.control.service.name, source.place.node
                )),
                None => self.progress.defects.push(format!(
                    "{} will not restore as it is: {defect}",
                    source.entry
                )),
            }
        }
        Ok(())
    }
}

impl<W: Write> Write for Dumps<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (output, gate) = (&mut *self.writer, self.control.gate);
        Interruptible { output, gate }.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<W: Write> Outputs for Dumps<'_, W> {
    fn end(&mut self, exit: ScriptExit) -> io::Result<()> {
        let source = self.left.next().ok_or(io::ErrorKind::InvalidData)?;
        self.end_dump(source, exit).map_err(|failure| {
            self.failure = Some(failure);
            io::Error::other("a dump failed")
        })
    }
}

/// The description of `item`, if the `answer` of an inspection has it. Such a database has no defect.
fn description_in<'a>(answer: &'a str, item: &Item) -> Option<&'a str> {
    let start = format!("described {} ", item.database()?);
    answer.lines().find_map(|line| line.strip_prefix(&start))
}

fn require_live(copy: &LiveCopy, dataset: &Dataset, found: &Observations) -> Result<()> {
    if found
        .get(&copy.database)
        .is_some_and(|found| found.is_of(copy))
    {
        Ok(())
    } else {
        Err(DataError::Missing(format!(
            "{} no longer has the live copy of {}",
            copy.place,
            dataset.item.name()
        )))
    }
}

/// `sources` must have one place.
fn part(sources: &[Source]) -> Option<Part> {
    Some(Part {
        place: sources.first()?.place.clone(),
        is_target: false,
        consumers: Vec::new(),
        items: sources.iter().map(|source| source.item.clone()).collect(),
    })
}

fn write_error(error: io::Error) -> DataError {
    DataError::stream("write the archive")(error)
}
