//! Runs the data scripts on a machine.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use super::Result;
use crate::compose::sources::Sources;
use crate::delivery::exec::{ExecRequest, Input, InputEvent};
use crate::delivery::{Couriers, Gate, Secrets, Target, sanitize};
use crate::kinds::{Connection, LoadReport, Owner, Provider, data_argument};
use crate::mesh::{Mesh, Node, Service};
use crate::state::data::{Finding, Item, LiveCopy, Place};
use crate::state::persist;
use crate::types::StoreId;
use crate::types::shell::ShellScript;

const INSPECTION_TIMEOUT: Duration = Duration::from_secs(300);
/// For an action whose time grows with the data.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);
const MAX_ANSWER_BYTES: usize = 16 << 20;
const MAX_CAUSE_LINES: usize = 4;
/// The machine starts a process for each frame of input.
const FRAME_BYTES: usize = 512 * 1024;
const MAX_QUEUED_FRAMES: usize = 16;

/// Reaches the data of one service.
#[derive(Clone, Copy)]
pub(crate) struct DataControl<'a> {
    pub mesh: &'a Mesh,
    pub service: &'a Service,
    pub sources: &'a dyn Sources,
    pub couriers: &'a Couriers,
    pub secrets: &'a Secrets,
    pub gate: &'a Gate,
    pub store: StoreId,
    pub note: &'a dyn Fn(String),
}

/// One run of a script.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub action: &'a str,
    pub place: &'a Place,
    pub items: &'a [Item],
    /// The copy that the action reads: `live`, or a transfer's `old` or `new`.
    pub copy: &'a str,
    pub tag: &'a str,
    pub number: u64,
    /// Whether a dump comes from the same mesh, provider and database.
    pub is_same: bool,
}

impl<'a> Call<'a> {
    pub fn new(action: &'a str, place: &'a Place, items: &'a [Item]) -> Self {
        Self {
            action,
            place,
            items,
            copy: "live",
            tag: "",
            number: 0,
            is_same: true,
        }
    }
}

/// What an inspection found of a database, or of all persistent paths.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Sighting {
    pub number: Option<u64>,
    /// The mark of the mesh that the database belongs to, or `none`. `None` if it does not exist.
    pub owner: Option<String>,
    pub has_content: bool,
}

impl Sighting {
    /// Whether the place of `copy` still has it.
    pub fn is_of(&self, copy: &LiveCopy) -> bool {
        let exists = self.number.is_some() || self.owner.is_some();
        let is_flagged = matches!(
            copy.finding_at(&copy.place),
            Finding::Empty | Finding::Outdated
        );
        exists
            && !is_flagged
            && self.number.unwrap_or(0) >= copy.number
            && (self.has_content || !copy.has_content)
    }
}

/// A script that is ready to run, on any thread.
pub(super) struct Job<'a> {
    couriers: &'a Couriers,
    target: Target,
    request: ExecRequest,
    /// The start of the input.
    first: Vec<u8>,
}

/// The exit code and the lines of standard error, or the reason that the script did not finish.
type Ending = std::result::Result<(u8, Vec<String>), String>;

impl Job<'_> {
    fn run(self, rest: Option<mpsc::Receiver<InputEvent>>, output: &mut dyn Write) -> Ending {
        let input = Box::new(QueuedInput {
            first: Some(self.first),
            rest,
            has_ended: false,
        });
        let result = self
            .couriers
            .exec_raw(&self.target, &self.request, false, input, output);
        result.map_err(|failure| failure.message().replace(" (--timeout)", ""))
    }

    /// Writes the script's output to `output`.
    pub fn produce(self, gate: &Gate, output: &mut dyn Write) -> Ending {
        self.run(None, &mut Interruptible { output, gate })
    }
}

impl DataControl<'_> {
    pub fn owner(&self) -> Owner<'_> {
        Owner {
            mesh: &self.mesh.name,
            provider: &self.service.name,
        }
    }

    /// The mark of another mesh or provider that `seen` belongs to.
    pub fn other_owner<'s>(&self, seen: &'s Sighting) -> Option<&'s str> {
        seen.owner
            .as_deref()
            .filter(|owner| *owner != "none" && *owner != self.owner().mark())
    }

    pub(super) fn job(&self, call: Call<'_>) -> Result<Job<'_>> {
        let Place {
            node,
            address,
            root,
            server,
        } = call.place;
        let declared = self
            .mesh
            .nodes
            .get(node)
            .ok_or_else(|| format!("{node} is no longer declared, so it cannot be reached"))?;
        let address = if declared.host() == address {
            declared.address.clone()
        } else {
            Some(address.clone())
        };
        let node = Arc::new(Node {
            address,
            root: root.clone(),
            ..declared.clone()
        });
        let (mut script, mut first) = (ShellScript::default(), Vec::new());
        script
            .set("action", call.action)
            .set("copy", call.copy)
            .set("tag", call.tag)
            .set("service", self.service.name.as_str())
            .set("store", &self.store.to_string())
            .include(include_str!("machine.sh"));
        let items = Vec::from_iter(call.items.iter().map(|item| match item {
            Item::Database { name, account } => data_argument(self.owner(), name, account),
            Item::Path(path) => persist::line(path.trim_end_matches('/'), path.ends_with('/')),
        }));
        if let Some(server) = server {
            let (number, is_same) = (call.number.to_string(), if call.is_same { "1" } else { "" });
            let variables = [("tag", call.tag), ("number", &number), ("is_same", is_same)];
            let engine = self.service.provides.as_ref().and_then(|provides| {
                let engine = provides.provider.data_script(
                    self.owner(),
                    Connection::new(server.clone()),
                    &variables,
                )?;
                Some((&provides.provider, provides.runs.of(engine)))
            });
            let (provider, engine) =
                engine.ok_or("the service no longer provides SQL databases")?;
            if let Some(name) = provider.kind().admin_secret() {
                first.extend(
                    self.sources
                        .secret(name)
                        .map_err(|error| error.to_string())?
                        .expose()
                        .bytes(),
                );
            }
            first.push(b'\n');
            let loads_in_place = if matches!(provider.without_tls(), Provider::Mysql(_)) {
                "1"
            } else {
                ""
            };
            script
                .set("engine", &engine.0)
                .set("items", &items.join(" "))
                .set("loads_in_place", loads_in_place);
            script.include(include_str!("server.sh"));
        } else {
            script.set("items", &items.join("\n")).set(
                "owner",
                self.service
                    .owner
                    .as_ref()
                    .map_or("", |owner| owner.as_str()),
            );
            script
                .include(include_str!("../delivery/receive/safe_paths.sh"))
                .include(include_str!("files.sh"));
        }
        let timeout = match call.action {
            "inspect" | "mark" | "create" | "reach" => INSPECTION_TIMEOUT,
            _ => TRANSFER_TIMEOUT,
        };
        let request = ExecRequest::script(&script.with_prelude(), &[], timeout)
            .map_err(|error| error.to_string())?;
        Ok(Job {
            couriers: self.couriers,
            target: Target {
                mesh: self.mesh.name.clone(),
                node,
            },
            request,
            first,
        })
    }

    /// Shows a script's notes, and turns any exit code but 0 into an error.
    pub(super) fn conclude(&self, call: Call<'_>, ending: Ending) -> Result<()> {
        let (name, place) = (&self.service.name, call.place);
        let failed = |cause| {
            format!(
                "failed to {} the data of {name} on {place}: {cause}",
                verb(call.action)
            )
        };
        let (code, lines) = ending.map_err(failed)?;
        let mut errors = Vec::new();
        for line in lines.into_iter().filter(|line| !line.trim().is_empty()) {
            let line = sanitize(&self.secrets.redact(line));
            match LoadReport::parse(&line) {
                LoadReport::Note(text) => {
                    (self.note)(format!("{name} on {}: {}", place.node, text.trim_end()))
                }
                _ => errors.push(line),
            }
        }
        // MariaDB's client repeats a failed statement before the error.
        let start = errors
            .iter()
            .position(|line| line.to_lowercase().contains("error"))
            .unwrap_or(0);
        match code {
            0 => Ok(()),
            _ if errors.is_empty() => Err(failed(format!("the script exited with {code}"))),
            _ => Err(failed(
                Vec::from_iter(errors.into_iter().skip(start).take(MAX_CAUSE_LINES)).join("; "),
            )),
        }
    }

    /// Runs a script, and returns its output.
    pub(super) fn ask(&self, call: Call<'_>) -> Result<String> {
        let mut answer = Answer(Vec::new());
        self.conclude(call, self.job(call)?.run(None, &mut answer))?;
        Ok(String::from_utf8_lossy(&answer.0).into_owned())
    }

    /// Runs a script on what `produce` writes. If that fails, the script is stopped and never sees the end of its input.
    pub(super) fn feed(
        &self,
        call: Call<'_>,
        produce: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<()> {
        let (job, (sender, receiver)) = (self.job(call)?, mpsc::sync_channel(MAX_QUEUED_FRAMES));
        std::thread::scope(|scope| {
            let consumer = scope.spawn(move || job.run(Some(receiver), &mut io::sink()));
            let mut frames = io::BufWriter::with_capacity(
                FRAME_BYTES,
                Frames {
                    sender,
                    is_closed: false,
                },
            );
            let produced = produce(&mut Interruptible {
                output: &mut frames,
                gate: self.gate,
            });
            let is_complete = produced.is_ok() && frames.flush().is_ok();
            let (Frames { sender, is_closed }, _) = frames.into_parts();
            let is_complete = is_complete && sender.send(InputEvent::End).is_ok();
            drop(sender);
            let ending = consumer
                .join()
                .unwrap_or_else(|_| Err("the thread stopped".to_owned()));
            match is_closed || is_complete {
                true => self.conclude(call, ending).and(produced),
                false => produced.and_then(|()| self.conclude(call, ending)),
            }
        })
    }

    /// By database, or under `None` for all paths.
    pub fn inspect(
        &self,
        place: &Place,
        items: &[Item],
    ) -> Result<BTreeMap<Option<String>, Sighting>> {
        let call = Call::new("inspect", place, items);
        let known = |word: &str| (word != "-").then(|| sanitize(word));
        let found = BTreeMap::from_iter(self.ask(call)?.lines().filter_map(|line| {
            let ["found", name, number, owner, content @ ("0" | "1")] =
                Vec::from_iter(line.split(' '))[..]
            else {
                return None;
            };
            let name = place.server.is_some().then(|| name.to_owned());
            Some((
                name,
                Sighting {
                    number: number.parse().ok(),
                    owner: known(owner),
                    has_content: content == "1",
                },
            ))
        }));
        if !items
            .iter()
            .all(|item| found.contains_key(&item.database().map(str::to_owned)))
        {
            self.conclude(call, Err("the answer is incomplete".to_owned()))?;
        }
        Ok(found)
    }

    /// Writes the number of the copies on their server.
    pub fn mark(&self, place: &Place, items: &[Item], number: u64) -> Result<()> {
        self.ask(Call {
            number,
            ..Call::new("mark", place, items)
        })
        .map(drop)
    }

    /// Creates empty databases that no account can reach yet.
    pub fn create(&self, place: &Place, items: &[Item]) -> Result<()> {
        self.ask(Call::new("create", place, items)).map(drop)
    }

    /// Lets writers back into a copy that the move with `tag` left.
    pub fn reopen(&self, place: &Place, items: &[Item], tag: &str) -> Result<()> {
        self.ask(Call {
            tag,
            ..Call::new("undo", place, items)
        })
        .map(drop)
    }
}

fn verb(action: &str) -> &str {
    match action {
        "shut" => "shut the writers out of",
        "summarize" => "verify",
        "undo" => "reopen",
        "finish" => "switch to",
        other => other,
    }
}

struct Answer(Vec<u8>);

impl Write for Answer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.0.len() < MAX_ANSWER_BYTES {
            true => self.0.write(bytes),
            false => Err(io::Error::other("the answer exceeds 16 MiB")),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Interruptible<'a> {
    output: &'a mut dyn Write,
    gate: &'a Gate,
}

impl Write for Interruptible<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.gate.is_shut() {
            true => Err(io::Error::other("interrupted")),
            false => self.output.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

struct Frames {
    sender: mpsc::SyncSender<InputEvent>,
    /// Whether the script ended first.
    is_closed: bool,
}

impl Write for Frames {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let frame = bytes.get(..FRAME_BYTES).unwrap_or(bytes);
        self.is_closed = self.sender.send(InputEvent::Data(frame.to_vec())).is_err();
        if self.is_closed {
            Err(io::ErrorKind::BrokenPipe.into())
        } else {
            Ok(frame.len())
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct QueuedInput {
    first: Option<Vec<u8>>,
    rest: Option<mpsc::Receiver<InputEvent>>,
    has_ended: bool,
}

impl Input for QueuedInput {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let event = match (
            self.first.take().filter(|first| !first.is_empty()),
            &self.rest,
        ) {
            (Some(first), _) => InputEvent::Data(first),
            _ if self.has_ended => return Ok(None),
            (_, None) => InputEvent::End,
            (_, Some(rest)) => match rest.recv_timeout(Duration::from_millis(10)) {
                Ok(event) => event,
                Err(mpsc::RecvTimeoutError::Timeout) => return Ok(None),
                Err(mpsc::RecvTimeoutError::Disconnected) => {
                    return Err(io::Error::other("the input is incomplete"));
                }
            },
        };
        self.has_ended = matches!(event, InputEvent::End);
        Ok(Some(event))
    }
}
