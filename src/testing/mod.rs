//! What only the tests, benchmarks and fuzz targets use. Nothing here is promised.
//!
//! Each private item is listed by name, so that the compiler still finds dead code.
#![allow(missing_docs, reason = "the module is hidden")]

pub mod operations;
pub mod samples;
pub mod schemas;

pub mod cli {
    pub use crate::cli::tree;
    pub mod commands {
        pub use crate::cli::commands::man_pages;
    }
    pub mod exit {
        pub use crate::cli::exit::Exit;
    }
    pub mod sources {
        pub use crate::cli::sources::FsSources;
    }
}

pub mod compose {
    pub use crate::compose::{Composer, World};
    pub mod rules {
        pub mod identities {
            pub use crate::compose::rules::identities::{blocking, in_use, pins};
        }
        pub mod services {
            pub use crate::compose::rules::services::{Placed, Wait, outline};
        }
    }
    pub mod sources {
        pub use crate::compose::sources::{SourceError, SourceFile, Sources};
    }
}

pub mod delivery {
    pub use crate::delivery::activation::SendHook;
    pub use crate::delivery::courier::QueryMode;
    pub use crate::delivery::protocol::reader::MAX_OUTPUT_LINES;
    pub use crate::delivery::redact::Secrets;
    pub use crate::delivery::traffic::assets::{AssetReports, AssetScript};
    pub use crate::delivery::{
        Answer, Applied, CourierSettings, Couriers, DeliveryEvent, Dispatch, FailedStep, Failure,
        Gate, Outcome, Progress, QueryRequest, RemoteState, SendRequest, StepKind, Target,
    };
}

pub mod evidence {
    pub use crate::evidence::{
        Answer, ClearOutcome, Condition, ConflictReason, Document, Epoch, Event, EvidenceState,
        Failure, Ledger, MAX_MESSAGE_BYTES, OPERATION_TIMEOUT, Outcome, Protocol, Reason, Record,
        Report, Status, Submission, Verdict, Writer,
    };
    pub mod headers {
        pub use crate::evidence::headers::{parse, write};
    }
    pub mod storage {
        pub use crate::evidence::storage::{FileStatusStore, StatusStore, StorageError};
    }
}

pub mod gossip {
    pub use crate::gossip::{DropReason, GossipNode, Keyring, MAX_DATAGRAM_BYTES};
}

pub mod kinds {
    pub use crate::kinds::{
        Account, Connection, CustomWants, Endpoint, ExecOptions, NAMES, Owner, Provider, Script,
        UserName, Wants,
    };
    pub mod rabbitmq {
        pub mod hints {
            pub use crate::kinds::rabbitmq::hints::diagnose;
        }
    }
}

pub mod kube {
    pub mod definitions {
        pub use crate::kube::definitions::all_definitions;
    }
}

pub mod mesh {
    pub use crate::mesh::diagnostics::DiagnosticKind;
    pub use crate::mesh::edit::set_nodes;
    pub use crate::mesh::model::policy::{DeployPolicy, WaveSize};
    pub use crate::mesh::model::select::Selector;
    pub use crate::mesh::model::{
        Become, Consumption, CourierKind, FileContent, FileDeclaration, FileMode, FilePath, Hold,
        Limits, Move, Node, Provides, Service,
    };
    pub use crate::mesh::parse::raw::schema::schema;
    pub use crate::mesh::{Diagnostics, Loaded, Mesh, Recipient, load};
}

pub mod provision {
    pub use crate::provision::{
        Credential, Need, Provision, ProvisionId, Provisions, State, days_left,
    };
}

pub mod push {
    pub use crate::compose::rules::rollouts::LeaderState;
    pub use crate::push::dry_run::DryRunDispatch;
    pub use crate::push::rollout::rollback::{RollbackError, roll_back};
    pub use crate::push::survey::{Reason, evaluate, survey};
    pub use crate::push::versions::retained_contents;
    pub use crate::push::{
        DeployOptions, Event, Named, Ports, Problem, PushError, PushOptions, Report, Verdict,
        push_with,
    };
}

pub mod signals {
    pub use crate::signals::{Counts, EpochMs, Moment};
    pub mod clock {
        pub use crate::signals::clock::MonotonicMs;
    }
    pub mod contract {
        pub use crate::signals::contract::{Accepted, MAX_AGE_MS, scrape};
    }
    pub mod counts {
        pub use crate::signals::counts::Counts;
    }
    pub mod exposition {
        pub use crate::signals::exposition::{Item, Limits, Reader};
    }
    pub mod measure {
        pub use crate::signals::measure::{Load, Measured, Signals};
    }
    pub mod observation {
        pub use crate::signals::observation::Observation;
    }

    pub mod query {
        pub use crate::signals::query::Query;
    }
    pub mod reading {
        pub use crate::signals::reading::{ResponseError, read};
    }
    pub mod response {
        pub use crate::signals::response::respond;
    }
    pub mod site {
        pub use crate::signals::site::{Peers, Site};
    }
}

pub mod site {
    pub use crate::site::{StateDir, checked_status};
}

pub mod state {
    pub use crate::state::release::{OnListener, Release};
    pub mod bundle {
        pub use crate::state::bundle::{Bundle, Content};
    }
    pub mod health {
        pub use crate::state::health::FailedChecks;
    }
    pub mod location {
        pub use crate::state::location::Location;
    }
    pub mod manifest {
        pub use crate::state::manifest::{
            Bound, FORMAT, FileEntry, Grant, Grants, Manifest, ServiceManifest, StepSeconds,
        };
    }
    pub mod sent {
        pub use crate::state::sent::{Attempt, Fleet, FormerLocation, Machine, Sent};
    }
}

pub mod store {
    pub use crate::store::identity::default_path;
    pub use crate::store::journal::{Entry, Outcome, Touch, Touched};
    pub use crate::store::location::StoreLocation;
    pub use crate::store::sled::lock::{Unlocked, running, unlock};
    pub use crate::store::{
        BrokenLink, Change, Holder, Identity, IdentityError, JournalRecord, LockError, MemoryStore,
        MeshLock, MeshStore, State, Store, StoreDir, StoreError, SystemRandom,
    };
}

pub mod template {
    pub use crate::template::engine::engine;
}

pub mod types {
    pub mod crypto {
        pub use crate::types::crypto::{AgeRecipient, generate_age_key, tls_provider};
    }
    pub use crate::types::command::Command;
    pub use crate::types::generation::Generation;
    pub use crate::types::kubernetes::{ApiGeneration, ResourceLayout};
    pub use crate::types::metric::ProviderName;
    pub use crate::types::name::{MeshName, Replica, SecretName};
    pub use crate::types::path::{AbsolutePath, ReleasePath};
    pub use crate::types::secret::{Salt, Secret};
    pub use crate::types::signal::{Capacity, Strategy};
    pub use crate::types::store_url::StoreUrl;
    pub use crate::types::swim::SwimSettings;
    pub use crate::types::token::Token;
    pub use crate::types::transport::SignalMode;
    pub use crate::types::yaml::document as yaml_document;
    pub use crate::types::{Digest, Era, NodeName, RandomSource, ServiceName, StoreId};
}
