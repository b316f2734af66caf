//! An index-based declaration and its conversion to a `Mesh`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::Utf8Path;
use grid::testing::compose::sources::{SourceError, SourceFile, Sources};
use grid::testing::kinds::{Provider, Wants};
use grid::testing::mesh::{
    Consumption, CourierKind, FileContent, FileDeclaration, FilePath, Hold, Mesh, Move, Node,
    Provides, Service,
};
use grid::testing::types::{
    AbsolutePath, Command, MeshName, NodeName, ReleasePath, Secret, SecretName, ServiceName,
};

use super::plan::Plan;

/// A root where nothing is, and nothing can be written.
pub const REFUSING: &str = "/proc/grid";

pub fn machine(index: usize) -> NodeName {
    NodeName::new(&format!("m{index}")).unwrap()
}

/// Names that are not in the order of providers and consumers: what comes first by name is not what has to come first.
pub fn service(index: usize) -> ServiceName {
    let letter = ["d", "b", "e", "a", "f", "c"][index % 6];
    ServiceName::new(&format!("{letter}{index}")).unwrap()
}

/// The index of a service, by its name.
pub fn index_of(name: &ServiceName) -> usize {
    name.as_str()[1..].parse().unwrap()
}

/// The one provider kind of simulated meshes.
pub fn provider() -> Provider {
    let command = ["true"];
    let full = serde_json::json!({ "template": "list.j2", "load": command, "check": command });
    let short = serde_json::json!({ "load": command });
    [full, short]
        .into_iter()
        .find_map(|settings| Provider::read("custom", settings).unwrap().ok())
        .unwrap()
}

/// What a consumer may want; 0: nothing in particular.
pub fn wants(text: u8) -> Wants {
    if text == 0 {
        return provider().default_wants();
    }
    provider()
        .read_wants(serde_json::json!({ "may": text.to_string() }))
        .unwrap()
}

/// Sources in memory: the templates of the lists and of the secret.
pub struct NoFiles;

impl NoFiles {
    pub fn shared() -> Arc<dyn Sources> {
        Arc::new(Self)
    }
}

impl Sources for NoFiles {
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        if path == "key.j2" {
            return Ok("{{ secrets.key }}".to_owned());
        }
        Ok("{% for a in accounts %}{{ a.username }} {{ a.sha256 }}\n{% endfor %}".to_owned())
    }
    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        Err(none(path.as_str()))
    }
    fn secret(&self, name: &SecretName) -> Result<Secret, SourceError> {
        Err(none(name.as_str()))
    }
}

fn none(what: &str) -> SourceError {
    SourceError {
        what: what.to_owned(),
        why: "a simulated mesh has none".to_owned(),
        remedy: None,
    }
}

/// What the operator's files say.
#[derive(Debug, Clone)]
pub struct Declared {
    pub machines: usize,
    pub hold: BTreeSet<usize>,
    /// How often a machine changed its address.
    pub addresses: BTreeMap<usize, u32>,
    /// How often its root.
    pub roots: BTreeMap<usize, u32>,
    /// Those that are declared with a root that nothing can be written below.
    pub misrooted: BTreeSet<usize>,
    pub services: Vec<DeclaredService>,
    /// Whether each service delivers the secret, in its file `key`.
    pub has_secret: bool,
}

#[derive(Debug, Clone)]
pub struct DeclaredService {
    pub declared: bool,
    pub machines: BTreeSet<usize>,
    pub provides: bool,
    pub consumes: BTreeMap<usize, Consumes>,
    pub start_first: bool,
    pub version: u32,
    pub has_shared_source: bool,
    /// Whether the service has a `test`, which logs in to its providers.
    pub has_test: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Consumes {
    pub wait: bool,
    pub wants: u8,
}

impl Declared {
    pub fn begin(plan: &Plan) -> Self {
        let count = plan.services.len();
        let provides = |index: usize| index + 1 < count || plan.services[index].provides;
        let services = plan.services.iter().enumerate().map(|(index, s)| {
            let mut consumes = BTreeMap::new();
            for (provider, wait) in &s.consumes {
                if index > 0 {
                    let wait = *wait;
                    consumes.insert(provider % index, Consumes { wait, wants: 0 });
                }
            }
            if let Some(later) = s.circle
                && index + 1 < count
            {
                let later = index + 1 + later % (count - index - 1);
                if provides(later) {
                    let unwaited = Consumes {
                        wait: false,
                        wants: 0,
                    };
                    consumes.insert(later, unwaited);
                }
            }
            DeclaredService {
                declared: true,
                machines: s.machines.iter().map(|m| m % plan.machines).collect(),
                provides: provides(index),
                consumes,
                start_first: s.start_first,
                version: 0,
                has_shared_source: false,
                has_test: (index + plan.machines).is_multiple_of(3),
            }
        });
        Self {
            machines: plan.machines,
            hold: BTreeSet::new(),
            addresses: BTreeMap::new(),
            roots: BTreeMap::new(),
            misrooted: BTreeSet::new(),
            services: services.collect(),
            has_secret: false,
        }
    }

    /// The declaration, without its rollouts.
    pub fn mesh(&self) -> Mesh {
        let nodes = (0..self.machines).map(|index| (machine(index), self.node(index)));
        let services = self
            .services
            .iter()
            .enumerate()
            .filter(|(_, s)| s.declared)
            .map(|(index, s)| (service(index), self.service(index, s)));
        let mut mesh = grid::testing::samples::mesh(MeshName::new("sim").unwrap());
        mesh.nodes = nodes.collect();
        mesh.services = services.collect();
        if self.has_secret {
            grid::testing::operations::declare_secret(&mut mesh, SecretName::new("key").unwrap());
        }
        mesh
    }

    fn node(&self, index: usize) -> Node {
        let hold = Hold {
            reason: "held".to_owned(),
            until: None,
        };
        let mut node = grid::testing::samples::node(machine(index), self.root(index));
        node.address = self
            .addresses
            .get(&index)
            .map(|nth| format!("10.0.{index}.{nth}"));
        node.courier = CourierKind::Local;
        node.hold = self.hold.contains(&index).then_some(hold);
        node
    }

    fn root(&self, index: usize) -> AbsolutePath {
        let nth = self.roots.get(&index).unwrap_or(&0);
        let root = if self.misrooted.contains(&index) {
            REFUSING.to_owned()
        } else {
            format!("/var/lib/grid/sim-{nth}")
        };
        AbsolutePath::new(&root).unwrap()
    }

    fn service(&self, index: usize, s: &DeclaredService) -> Service {
        let provides = Provides {
            provider: provider(),
            host: (s.machines.len() > 1).then(|| format!("all-of-s{index}")),
            port: 1,
            tls: false,
            ca: None,
            runs: grid::testing::kinds::ExecOptions::default(),
        };
        let consumes = s
            .consumes
            .iter()
            .filter(|(provider, _)| self.services[**provider].declared)
            .map(|(provider, consumes)| {
                let consumption = Consumption {
                    wait: consumes.wait,
                    wants: wants(consumes.wants),
                };
                (service(*provider), consumption)
            });
        let file = |path, content| FileDeclaration {
            path: FilePath::Release(ReleasePath::new(path).unwrap()),
            content,
            mode: None,
            owner: None,
        };
        let mut files = vec![file(
            "version",
            FileContent::Inline(format!("s{index} {}", s.version)),
        )];
        files.extend(
            s.has_shared_source
                .then(|| file("shared", FileContent::Source("shared".into()))),
        );
        if self.has_secret {
            files.push(file("key", FileContent::Template("key.j2".into())));
        }
        let succeed = || Command::new(vec!["true".to_owned()]).unwrap();
        let mut declared = Service::new(service(index));
        declared.nodes = s.machines.iter().map(|index| machine(*index)).collect();
        declared.provides = s.provides.then_some(provides);
        declared.consumes = consumes.collect();
        declared.files = files;
        declared.test = s.has_test.then(succeed);
        declared.apply = Some(succeed());
        if s.start_first {
            declared.moves = Move::StartFirst;
        }
        declared
    }
}
