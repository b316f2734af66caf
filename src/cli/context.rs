//! The state shared by all commands: output streams, mesh and store locations, and the operator's identity.

mod basis;
mod couriers;
mod in_progress;
mod location;
mod notify;
mod queries;
pub(super) mod recipients;
mod selection;
mod store;
mod stored_secrets;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;

use super::exit::CommandError;
use super::output::phrases;
use super::ui::{Line, TextStyle, Ui};
use super::{GlobalArgs, interrupt, mesh_dir, who};
use crate::delivery::host_key_prompt::HostKeyAnswers;
use crate::delivery::sudo::SudoPasswords;
use crate::delivery::{Couriers, Gate};
use crate::mesh::{self, Loaded, Recipient, SourceNeed};
use crate::ops::notify::Activity;
use crate::ops::sources::{DigestCache, FsSources, HashMeter};
use crate::ops::store::{Basis, IdentityLoader};
pub use crate::ops::store::{Reading, Writing};
use crate::store::{Holder, Identity, StoreDir, StoreLocation};
use crate::types::EnvironmentName;
pub(super) use in_progress::InProgress;
pub(super) use store::{is_missing, superseded_hint};

/// The state shared by all commands.
#[derive(Debug)]
pub struct Context {
    /// The output streams.
    pub ui: Ui,
    /// `--yes`.
    pub yes: bool,
    /// The command's start time.
    pub started: Timestamp,
    /// The local date, which decides whether a hold has expired.
    pub today: jiff::civil::Date,
    /// The command as typed, for the journal.
    pub typed: String,
    /// Whether `grid try` runs the command.
    pub(super) is_demo: bool,
    mesh_dir: Option<Utf8PathBuf>,
    environment: Option<EnvironmentName>,
    source_need: SourceNeed,
    basis: Basis,
    /// Set once the errors of a checkout that the command can do without are printed.
    shown_errors: OnceLock<()>,
    /// Set once the secrets that the checkout would have reverted are printed.
    shown_kept_secrets: OnceLock<()>,
    store_dir: Option<PathBuf>,
    store: location::StoreAccess,
    access: recipients::AccessState,
    identity: IdentityLoader,
    stored_secrets: stored_secrets::Snapshot,
    sudo_passwords: OnceLock<Arc<SudoPasswords>>,
    /// Shared by all pushes of the command, so that a declined key is not offered again.
    pub(super) host_key_answers: HostKeyAnswers,
    /// Set for a command with several phases: its first couriers, whose sessions the later ones use.
    first_couriers: Option<OnceLock<Couriers>>,
    interrupted: Option<Arc<AtomicBool>>,
    /// The sends in progress, shared with the signal handler.
    pub(super) under_way: InProgress,
    /// The subject of the message to `notify.webhook`.
    pub(super) activity: Arc<Mutex<Activity>>,
}

/// The value of `$GRID_STORE`. An empty value counts as unset, because CI systems often export empty variables.
pub(super) fn store_from_env() -> Option<PathBuf> {
    let named = std::env::var_os("GRID_STORE").filter(|named| !named.is_empty());
    named.map(PathBuf::from)
}

/// Reads the system's zone directly if it can, because jiff would first list the whole time zone database.
fn local_date() -> jiff::civil::Date {
    let data = std::fs::read("/etc/localtime")
        .ok()
        .filter(|_| std::env::var_os("TZ").is_none());
    match data.and_then(|data| jiff::tz::TimeZone::tzif("Local", &data).ok()) {
        Some(zone) => zone.to_datetime(Timestamp::now()).date(),
        None => jiff::ZonedDateTime::now().date(),
    }
}

impl Context {
    /// Builds the context from the global arguments and the environment.
    pub fn new(global: &GlobalArgs, typed: String) -> Self {
        let mut ui = Ui::new(global.color);
        ui.json = global.json;
        ui.verbose = global.verbose > 0;
        ui.quiet = global.quiet;
        let given =
            std::env::var_os("GRID_IDENTITY").map(|text| text.to_string_lossy().into_owned());
        let identity = IdentityLoader::new(given, ui.passphrase_prompt(&Gate::default()));
        Self {
            ui,
            yes: global.yes,
            started: Timestamp::now(),
            today: local_date(),
            typed,
            is_demo: false,
            // An empty $GRID_MESH counts as unset.
            mesh_dir: global
                .mesh
                .clone()
                .filter(|named| !named.as_str().is_empty() || !mesh_dir::is_mesh_from_env(named)),
            store_dir: store_from_env(),
            store: location::StoreAccess::default(),
            access: recipients::AccessState::default(),
            identity,
            stored_secrets: stored_secrets::Snapshot::default(),
            sudo_passwords: OnceLock::new(),
            host_key_answers: HostKeyAnswers::default(),
            environment: None,
            source_need: SourceNeed::Required,
            basis: Basis::Checkout,
            shown_errors: OnceLock::new(),
            shown_kept_secrets: OnceLock::new(),
            first_couriers: None,
            activity: Arc::default(),
            interrupted: None,
            under_way: InProgress::default(),
        }
    }

    /// A quiet context, in which `stop` takes the place of the signal handler.
    pub(super) fn for_library(
        directory: Utf8PathBuf,
        identity: Option<Utf8PathBuf>,
        stop: Arc<AtomicBool>,
        typed: String,
    ) -> Self {
        let global = GlobalArgs {
            mesh: Some(directory),
            json: false,
            verbose: 0,
            quiet: true,
            color: super::ui::Color::Auto,
            yes: false,
            environment: None,
        };
        let mut context = Self::new(&global, typed);
        if let Some(file) = identity {
            let prompt = context.ui.passphrase_prompt(&Gate::default());
            context.identity = IdentityLoader::new(Some(file.into_string()), prompt);
        }
        context.interrupted = Some(stop);
        context
    }

    pub(super) fn select_environment(&mut self, environment: Option<EnvironmentName>) {
        self.ui.mesh_options.environment.clone_from(&environment);
        self.environment = environment;
    }

    /// Lets the declaration load from an incomplete checkout. The command must not compose a release afterwards.
    pub(super) fn tolerate_missing_sources(&mut self) {
        self.source_need = SourceNeed::Optional;
    }

    /// The environment from `--env` or `$GRID_ENV`.
    pub fn environment(&self) -> Option<&EnvironmentName> {
        self.environment.as_ref()
    }

    /// Switches to the mesh in `folder`, with its default store and the given identity.
    pub(super) fn enter(&mut self, folder: &Utf8Path, identity: &Utf8Path) {
        self.mesh_dir = Some(folder.to_owned());
        self.ui.mesh_options.directory = None;
        self.select_environment(None);
        self.store_dir = None;
        self.store = location::StoreAccess::default();
        self.stored_secrets = stored_secrets::Snapshot::default();
        self.identity = IdentityLoader::new(Some(identity.to_string()), None);
    }

    /// Installs the Ctrl-C handler. The first interrupt closes the returned gate; the second exits.
    pub(super) fn gate(&mut self) -> Result<Gate, CommandError> {
        let flag = match &self.interrupted {
            Some(flag) => Arc::clone(flag),
            None => {
                let line = Line::new().look(TextStyle::Warn, "interrupted: ").plain(
                    "finishing the sends in progress and starting no new ones; interrupt again to quit now, which \
                     leaves those machines uncertain until the next push",
                );
                let (print, under_way) = (self.ui.final_printer(), self.under_way.clone());
                let is_asking = Arc::clone(&self.ui.is_asking);
                let on_quit = move || {
                    under_way.clear_lock_record();
                    let message = if is_asking.load(Ordering::SeqCst) {
                        "nothing was changed".to_owned()
                    } else {
                        under_way.exit_message()
                    };
                    print(&Line::new().look(TextStyle::Bad, "quit: ").plain(message));
                };
                let on_interrupt = self.ui.announcement(line);
                let flag =
                    interrupt::install(Arc::clone(&self.ui.is_asking), on_interrupt, on_quit)
                        .map_err(|error| {
                            CommandError::failed(format!(
                                "failed to install the signal handler: {error}"
                            ))
                        })?;
                self.interrupted = Some(Arc::clone(&flag));
                flag
            }
        };
        Ok(Gate::shut_by(flag))
    }

    /// Starts another command in the same process.
    pub(super) fn begin(&mut self, typed: &str) {
        self.started = Timestamp::now();
        self.typed = typed.to_owned();
    }

    /// The declaration's directory: the given one, or the nearest one upwards that has a `mesh.toml`.
    pub fn folder(&self) -> Result<Utf8PathBuf, CommandError> {
        let folder = mesh_dir::find(self.mesh_dir.as_deref())?;
        if let Some(name) = self.environment() {
            mesh::require_environment(&folder, name)?;
        }
        Ok(folder)
    }

    /// Warns if `$GRID_MESH` overrides the current directory's mesh, as it may after `grid try`.
    pub(super) fn warn_of_mesh_override(&mut self) {
        let named = self.mesh_dir.as_deref();
        if let Some(text) = named.and_then(mesh_dir::override_warning) {
            self.ui.chat(&Line::note(text));
        }
    }

    /// Whether `--mesh` or `$GRID_MESH` was given.
    pub fn names_a_mesh(&self) -> bool {
        self.mesh_dir.is_some()
    }

    /// Reads and checks the declaration.
    pub fn load(&self) -> Result<(Utf8PathBuf, Loaded), CommandError> {
        let folder = self.folder()?;
        let loaded = mesh::load_as(&folder, self.environment(), self.source_need)?;
        Ok((folder, loaded))
    }

    /// The store directory for the declaration in `folder`.
    pub fn place(&self, folder: &Utf8Path) -> StoreDir {
        let base = match &self.store_dir {
            Some(store) => StoreDir::at(store.clone()),
            None => StoreDir::beside(folder.as_std_path()),
        };
        base.for_environment(self.environment())
    }

    /// The current holder of the mesh lock. Neither waits for the lock nor acquires it.
    pub fn running(&self, folder: &Utf8Path) -> Option<Holder> {
        self.location(folder).ok()?.running()
    }

    /// The lock record that describes this process.
    pub fn holder(&self, what: &str) -> Holder {
        Holder::here(&who::user(), what, self.started)
    }

    /// Loads the identity. If the store exists, a failure gets a hint about restoring the identity.
    fn identity_for(&self, location: &StoreLocation) -> Result<Identity, CommandError> {
        self.identity.find().map_err(|error| {
            if location.exists().unwrap_or(false) {
                super::exit::identity_lost(error, location.path())
            } else {
                error.into()
            }
        })
    }

    /// The operator's identity.
    pub fn identity(&self) -> Result<Identity, CommandError> {
        Ok(self.identity.find()?)
    }

    /// The sources of a declaration. `sealed_for` lists the store's recipients.
    pub fn sources_of(
        &self,
        folder: &Utf8Path,
        loaded: &Loaded,
        sealed_for: &[Recipient],
    ) -> Arc<FsSources> {
        let (identity, print) = (self.identity.clone(), self.ui.stderr_printer());
        let keys = sealed_for.iter().map(|one| one.key.trim().to_owned());
        let mut sources = FsSources::for_declaration(
            folder.to_owned(),
            loaded,
            Box::new(move || identity.find()),
        )
        .sealed_for(keys.collect())
        .heard_by(Arc::new(move |secret, line| {
            print(&Line::of(format!("secret {secret} | {line}")));
        }));
        sources.identity_hint = super::hints::store::identity_error;
        sources.stored_secret = self.stored_secret_finder(folder, loaded);
        sources.digests = DigestCache::locate(folder, loaded, self.place(folder).path());
        if !self.ui.quiet && !self.ui.json {
            let print = self.ui.stderr_printer();
            sources.meter = HashMeter::new(move |progress| {
                let (path, percent) = (progress.path, progress.percent);
                let total = phrases::bytes(progress.total_bytes);
                print(&Line::of(format!(
                    "hashing sources: {total} read, at {percent}% of {path}"
                )));
            });
        }
        Arc::new(sources)
    }
}
