//! Runs the operator's commands against the simulated machines.

use std::cell::RefCell;
use std::sync::{Arc, LazyLock};

use camino::Utf8Path;
use zeroize::Zeroizing;

use super::machines::Network;
use super::trace;
use super::world::FILES;
use crate::compose::sources::Sources;
use crate::data::archive::{Archive, Header};
use crate::data::inventory::{Inventory, kind_of};
use crate::data::restore::Selection;
use crate::data::tracking::with_known_copies;
use crate::data::{DataControl, DataError};
use crate::delivery::{Gate, Secrets};
use crate::mesh::{Loaded, Recipient};
use crate::ops::layout;
use crate::ops::push::{DryRunStore, preview};
use crate::ops::restore::Restore;
use crate::ops::sources::FsSources;
use crate::push::plan::Plan;
use crate::push::problems::OpenProblem;
use crate::push::{
    DataOptions, DeployOptions, DryRunDispatch, Hooks, Named, Ports, PushOptions, PushResult,
    Remote, push_with_hooks,
};
use crate::store::{
    BrokenLink, Change, Identity, IdentityError, JournalRecord, MemoryStore, State, Store,
    StoreError, SystemRandom,
};
use crate::types::{Digest, Era, StoreId};

const STORE: StoreId = StoreId([1; 8]);
const TODAY: jiff::civil::Date = jiff::civil::date(2026, 1, 1);
static IDENTITY: LazyLock<Identity> = LazyLock::new(Identity::generate);

/// Takes no commit from a controller that has crashed.
struct CrashingStore(MemoryStore, Network);

impl Store for CrashingStore {
    fn load(&mut self) -> Result<State, StoreError> {
        self.0.load()
    }

    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        if !self.1.world().step() {
            return Err(StoreError::Io {
                doing: "failed to write",
                path: "the simulated store".into(),
                source: std::io::ErrorKind::Other.into(),
            });
        }
        self.0.commit(changes)
    }

    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        self.0.content(digest)
    }

    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        self.0.journal(last)
    }

    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError> {
        self.0.check_journal()
    }
}

pub struct Controller {
    /// The warnings and notes of the last push.
    pub findings: RefCell<String>,
    pub network: Network,
    store: CrashingStore,
    loaded: Loaded,
    sources: Arc<dyn Sources>,
}

fn load(declaration: &str) -> (Loaded, Arc<dyn Sources>) {
    trace(format_args!("{}", declaration.replace('\n', " ")));
    let directory = tempfile::tempdir().unwrap();
    let path = Utf8Path::from_path(directory.path()).unwrap();
    let nodes = if declaration.contains("nodes.m0.address") {
        ""
    } else {
        "[nodes.m0]\n[nodes.m1]\n[nodes.m2]\n"
    };
    let text = format!("mesh.name = 'sim'\n{nodes}{declaration}");
    std::fs::write(path.join("mesh.toml"), text).unwrap();
    let loaded = crate::mesh::load(path).unwrap();
    let sources = FsSources::for_declaration(
        path.to_owned(),
        &loaded,
        Box::new(|| Err(IdentityError::NoHome)),
    );
    (loaded, Arc::new(sources))
}

/// Without `nodes`, the options of `--behind`.
fn options(nodes: &[&str]) -> PushOptions {
    let named = match nodes {
        [] => Named::Behind,
        _ => Named::Nodes(nodes.iter().map(|node| node.parse().unwrap()).collect()),
    };
    PushOptions {
        named,
        max_rounds: None,
        max_failures: None,
        take_over: false,
        sender: "simulation".into(),
        today: TODAY,
    }
}

fn deploy_options(data: DataOptions) -> DeployOptions {
    DeployOptions {
        resume: true,
        data,
        ..DeployOptions::default()
    }
}

impl Controller {
    pub fn new(declaration: &str) -> Self {
        let (network, (loaded, sources)) = (Network::default(), load(declaration));
        let store = CrashingStore(MemoryStore::new(STORE, Era(1)), network.clone());
        Self {
            findings: RefCell::default(),
            network,
            store,
            loaded,
            sources,
        }
    }

    pub fn declare(&mut self, declaration: &str) {
        (self.loaded, self.sources) = load(declaration);
    }

    fn begin(&self, command: std::fmt::Arguments<'_>) {
        let mut world = self.network.world();
        trace(format_args!("{command} with {:?}", world.fault));
        world.steps = 0;
        world.tunnels.is_on = self.loaded.mesh.encryption.is_on();
        for node in self.loaded.mesh.nodes.keys() {
            let route = self.loaded.mesh.services.get("app-web");
            world.machine(node.as_str()).is_declared_balancer =
                route.is_some_and(|route| route.nodes.contains(node));
        }
        world.sends.clear();
    }

    /// `None` after a crash.
    pub fn push(&mut self, nodes: &[&str], data: DataOptions) -> Option<PushResult> {
        self.begin(format_args!("push {nodes:?} {data:?}"));
        let network = Arc::new(self.network.clone());
        let ports = Ports {
            store: &mut self.store,
            couriers: &mut self.network,
            sources: Arc::clone(&self.sources),
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut drop,
        };
        self.findings.take();
        let hooks = Hooks {
            remote: Some(Remote {
                machines: network.clone(),
                data: network.clone(),
                images: network,
            }),
            note: Some(&|note| {
                trace(format_args!("    note: {note}"));
                self.findings.borrow_mut().push_str(&format!("{note}\n"));
            }),
            ..Hooks::default()
        };
        let deploy = deploy_options(data);
        let result =
            push_with_hooks(&self.loaded.mesh, &options(nodes), deploy, ports, hooks).ok()?;
        result
            .problems
            .iter()
            .for_each(|problem| trace(format_args!("  => {}", problem.message)));
        assert_eq!(result.verdict(), result.report.verdict());
        Some(result)
    }

    /// The options of `grid move`.
    pub fn move_options(&mut self, service: Option<&str>) -> DataOptions {
        let (named, state) = (
            service.map(|name| name.parse().unwrap()),
            self.store.load().unwrap(),
        );
        DataOptions {
            moves: layout::services_to_move(&self.loaded.mesh, &state, named.as_ref()),
            ..DataOptions::default()
        }
    }

    pub fn release(&mut self, node: &str) {
        self.begin(format_args!("release {node}"));
        let (nodes, state) = ([node.parse().unwrap()].into(), self.store.load().unwrap());
        let change = layout::release(&self.loaded.mesh, &state, &nodes);
        self.store.commit(&[change.unwrap()]).unwrap();
    }

    pub fn plan(&mut self, nodes: &[&str]) -> (Plan, PushResult) {
        let plan = RefCell::default();
        let ports = Ports {
            store: &mut DryRunStore::new(self.store.load().unwrap(), Some(&mut self.store)),
            couriers: &mut DryRunDispatch,
            sources: Arc::clone(&self.sources),
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut drop,
        };
        let hooks = Hooks {
            plan: Some(&plan),
            ..Hooks::default()
        };
        let deploy = deploy_options(DataOptions::default());
        let result = preview(&self.loaded.mesh, &options(nodes), deploy, ports, hooks).unwrap();
        (plan.into_inner(), result)
    }

    /// The datasets that a machine has reported to the controller.
    pub fn reported_datasets(&mut self) -> Vec<String> {
        let state = self.store.load().unwrap();
        let records = with_known_copies(&self.loaded.mesh, &state);
        let copies = records.services.into_values().flat_map(|data| data.copies);
        copies
            .map(|copy| copy.database.unwrap_or(FILES.to_owned()))
            .collect()
    }

    pub fn is_uncertain(&mut self, node: &str) -> bool {
        self.store
            .load()
            .unwrap()
            .fleet
            .get(node)
            .is_some_and(|machine| machine.attempt.is_some())
    }

    pub fn status(&mut self) -> Vec<OpenProblem> {
        let mesh = &self.loaded.mesh;
        let composer = crate::compose::Composer::new(mesh, Arc::clone(&self.sources));
        crate::ops::status::evaluate(&composer, mesh, &self.store.load().unwrap(), TODAY).problems
    }

    /// The notes of `grid status`.
    pub fn notes(&mut self) -> String {
        let mesh = &self.loaded.mesh;
        let composer = crate::compose::Composer::new(mesh, Arc::clone(&self.sources));
        let state = self.store.load().unwrap();
        crate::ops::status::evaluate(&composer, mesh, &state, TODAY)
            .findings
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join("\n")
    }

    fn with_data<T>(
        &mut self,
        service: &str,
        work: impl FnOnce(DataControl<'_>, &mut dyn Store) -> Result<T, DataError>,
    ) -> Option<T> {
        let control = DataControl {
            mesh: &self.loaded.mesh,
            service: &self.loaded.mesh.services[service],
            sources: &*self.sources,
            machines: &self.network,
            secrets: &Secrets::default(),
            gate: &Gate::default(),
            store: STORE,
            is_forced: false,
            note: &drop,
            progress: &drop,
        };
        work(control, &mut self.store)
            .inspect_err(|error| trace(format_args!("  => {error}")))
            .ok()
    }

    pub fn back_up(&mut self, service: &str) -> Option<Archive> {
        self.begin(format_args!("backup {service}"));
        self.with_data(service, |control, store| {
            let state = store.load().unwrap();
            let survey =
                control.survey(&Inventory::load(store, &state, &control)?, |_| true, false)?;
            if survey.sources.is_empty() || !survey.failures.is_empty() {
                return Err(DataError::Unreadable(survey.failures));
            }
            let entries = survey
                .sources
                .iter()
                .map(|source| source.entry.clone())
                .collect();
            let header = Header::new(
                &control.mesh.name,
                None,
                &control.service.name,
                kind_of(control.service),
                entries,
            );
            let recipients = [Recipient {
                name: "operator".to_owned(),
                key: IDENTITY.public(),
            }];
            let mut file = tempfile::tempfile().unwrap();
            control.back_up(
                &header,
                &survey.sources,
                None,
                &recipients,
                &mut file,
                &mut Default::default(),
            )?;
            Ok(Archive::verify(file, IDENTITY.clone()).unwrap())
        })
    }

    /// Returns whether the restore succeeded.
    pub fn restore(&mut self, service: &str, archive: &Archive) -> bool {
        self.begin(format_args!("restore {service}"));
        self.network.world().is_restoring = true;
        let restored = self.with_data(service, |control, store| {
            let mut restore = Restore::plan(control, None, store, archive, &Selection::default())?;
            restore.check_machines()?;
            restore.run(store, false)
        });
        self.network.world().is_restoring = false;
        restored.is_some()
    }
}
