//! The public API of 30c51789, written by generate.py. Never edit or regenerate this file: an error here means that a
//! change breaks programs written against that release.
#![allow(warnings, clippy::all, clippy::pedantic, clippy::restriction, reason = "generated, and never run")]

/// Requires the exact type: a reference converts to a pointer without dereferencing.
fn is<T: ?Sized>(_: *const T) {}

use grid::{Push as _, cli as _, compose as _, delivery as _, evidence as _, gossip as _, kinds as _, kube as _, mesh as _, provision as _, push as _, signals as _, site as _, state as _, store as _, types as _, words as _};
use grid::cli::{Cli as _, Command as _, GlobalArgs as _, Result as _, commands as _, context as _, exit as _, git as _, memory as _, run as _, sources as _, tree as _, ui as _, view as _, who as _};
use grid::cli::commands::{Command as _, Push as _, Shell as _, completions as _, man_pages as _};
use grid::cli::context::{Context as _, Reading as _, Writing as _};
use grid::cli::exit::{CommandError as _, Exit as _};
use grid::cli::git::{GitCheckout as _, GitPlace as _, checkout as _, commit_relation as _, kinship as _, place as _};
use grid::cli::memory::{limit_templates as _};
use grid::cli::sources::{FindIdentity as _, FsSources as _, Hear as _, StderrHandler as _};
use grid::cli::ui::{Color as _, Line as _, Look as _, TextStyle as _, Ui as _, clean as _};
use grid::cli::view::{AppliedView as _, AuthorityView as _, BlockerView as _, ChangeView as _, Changed as _, CheckView as _, Checked as _, ClearedView as _, ComposeView as _, ConsumerIs as _, ConsumerRelation as _, CurrentView as _, DriftView as _, Ended as _, EvidenceStateView as _, EvidenceView as _, FailureView as _, FenceView as _, FencedView as _, GenerationView as _, HeldView as _, HistoryEntry as _, HistoryView as _, LastPushView as _, MachineState as _, MachineView as _, ProbeView as _, ProblemView as _, ProcessView as _, ProvisionView as _, ProvisionsView as _, PushEvent as _, PushSummary as _, ReportStatus as _, ReportView as _, Reported as _, ReportedView as _, SignalView as _, SignalsView as _, SiteDiffView as _, SiteEffect as _, SitesDiffView as _, StandingView as _, StatusView as _, Unended as _, UnfinishedPush as _, WaitView as _, WaitingView as _, schemas as _};
use grid::cli::who::{ci_job as _, user as _};
use grid::compose::{ComposeError as _, Composer as _, Composition as _, FileList as _, Release as _, World as _, bindings as _, bundle as _, environment as _, former as _, goes_on as _, grants as _, identities as _, location as _, manifest as _, other_kind as _, parts as _, release as _, render as _, resources as _, rules as _, sent as _, services as _, shut_out as _, site as _, sources as _, templates as _, trial as _, unwell as _, uses as _, validate as _, world as _};
use grid::compose::bindings::{acknowledged_on as _, admitted_on as _, bind as _, declared as _, outdated as _};
use grid::compose::bundle::{Bundle as _, Content as _};
use grid::compose::environment::{EnvironmentError as _, write as _};
use grid::compose::former::{Former as _};
use grid::compose::goes_on::{account_endpoint as _, closes as _, continuing_providers as _, goes_on as _, may_be_shared as _, place_on as _};
use grid::compose::grants::{list as _, wanted as _};
use grid::compose::identities::{AuthorityWaits as _, CaRenewalBlocker as _, IdentityStatus as _, Renewal as _, Slowest as _, Standing as _, authorities as _, authority_waits as _, blocking as _, ca_renewal_blocker as _, identity as _, in_use as _, knows as _, lacks_identity as _, needed as _, needs as _, needs_authority as _, pins as _, standings as _, statuses as _, trusted_serial as _};
use grid::compose::location::{Location as _};
use grid::compose::manifest::{Bound as _, FORMAT as _, FileEntry as _, Grant as _, Grants as _, Manifest as _, ServiceManifest as _, SiteManifest as _, Step as _, StepSeconds as _};
use grid::compose::other_kind::{KindChange as _, OtherKind as _};
use grid::compose::parts::{FilesByPath as _, Parts as _};
use grid::compose::release::{Release as _};
use grid::compose::render::{Composer as _, Composition as _, MAX_STORED_BYTES as _, STORED_AT_MOST as _};
use grid::compose::resources::{ResourceError as _, all_have_identities as _, resources as _, secrets as _};
use grid::compose::rules::{bindings as _, closed_accounts as _, grants as _, identities as _, kind_change as _, provider_handover as _, services as _, uses as _};
use grid::compose::rules::bindings::{acknowledged_on as _, admitted_on as _, bind as _, declared as _, outdated as _};
use grid::compose::rules::closed_accounts::{locked_out_services as _, shut_out as _};
use grid::compose::rules::grants::{list as _, wanted as _};
use grid::compose::rules::identities::{AuthorityWaits as _, CaRenewalBlocker as _, IdentityStatus as _, Renewal as _, Slowest as _, Standing as _, authorities as _, authority_waits as _, blocking as _, ca_renewal_blocker as _, identity as _, in_use as _, knows as _, lacks_identity as _, needed as _, needs as _, needs_authority as _, pins as _, standings as _, statuses as _, trusted_serial as _};
use grid::compose::rules::kind_change::{KindChange as _, OtherKind as _};
use grid::compose::rules::provider_handover::{account_endpoint as _, closes as _, continuing_providers as _, goes_on as _, may_be_shared as _, place_on as _};
use grid::compose::rules::services::{Kept as _, Outline as _, Placed as _, Wait as _, has_revoked_account as _, is_kept_there as _, is_taken_away as _, outline as _, revoked_accounts as _};
use grid::compose::rules::uses::{Uses as _};
use grid::compose::sent::{AcknowledgedGrants as _, Admitted as _, Attempt as _, Fleet as _, FormerLocation as _, Machine as _, Sent as _};
use grid::compose::services::{Kept as _, Outline as _, Placed as _, Wait as _, has_revoked_account as _, is_kept_there as _, is_taken_away as _, outline as _, revoked_accounts as _};
use grid::compose::shut_out::{locked_out_services as _, shut_out as _};
use grid::compose::site::{AUTHORITIES as _, CERTIFICATE as _, CONFIG as _, DesiredSite as _, KEY as _, PEERS as _, Shared as _, Wanted as _, authorities_pem as _, file as _, peers as _, wanted as _};
use grid::compose::sources::{SourceError as _, SourceFile as _, Sources as _, escapes_directory as _, leads_out as _};
use grid::compose::templates::{Rendered as _, SyntaxError as _, Templates as _, Unparsed as _, asks_as_a_template as _, looks_like_template as _, parse as _, reads_like_one as _, uses_template_variables as _};
use grid::compose::trial::{BindingError as _, TemplateReport as _, Tried as _, WrongBinding as _, templates as _};
use grid::compose::unwell::{FailedChecks as _, Unwell as _};
use grid::compose::uses::{Uses as _};
use grid::compose::validate::{BindingError as _, TemplateReport as _, Tried as _, WrongBinding as _, templates as _};
use grid::compose::world::{World as _};
use grid::delivery::{ActivationHook as _, Answer as _, Applied as _, AskPassphrase as _, CommandOutput as _, CourierSettings as _, Couriers as _, DeliveryEvent as _, Dispatch as _, FailedStep as _, Failure as _, Gate as _, Heard as _, Holding as _, HostKey as _, LAST_LINES as _, LeftAlone as _, MAX_OUTPUT_LINES as _, Manner as _, NOT_OBSERVED as _, Outcome as _, Parcel as _, ProbeResult as _, Progress as _, QueryMode as _, QueryRequest as _, Question as _, Ran as _, RemoteCommand as _, RemoteState as _, Secrets as _, SeenKey as _, SendRequest as _, Sight as _, SkippedServices as _, Target as _, fingerprint_command as _, host_keys as _, left_alone as _, load_of as _, match_blocks as _, prints_its_key as _, skipped_services as _, transfer_size as _};
use grid::evidence::{Answer as _, BUDGET as _, CAPACITY as _, ClearOutcome as _, Clearing as _, Condition as _, ConflictReason as _, Contradiction as _, DOCUMENT_MOST as _, Document as _, DocumentError as _, Epoch as _, EpochError as _, Event as _, EvidenceState as _, FORMAT as _, FRESH as _, Failure as _, Finding as _, Ledger as _, MAX_DOCUMENT_BYTES as _, MAX_FRESH_AGE as _, MAX_MESSAGE_BYTES as _, MESSAGE_MOST as _, OPERATION_TIMEOUT as _, Outcome as _, Reason as _, Record as _, Refusal as _, Report as _, ReportError as _, Standing as _, Status as _, Verdict as _, Writer as _, headers as _, homes as _, reporter as _, storage as _};
use grid::evidence::headers::{Header as _, MAX_VALUE_BYTES as _, Refusal as _, ReportError as _, VALUE_MOST as _, parse as _, write as _};
use grid::evidence::homes::{AtomicFile as _, FileHome as _, FileStatusStore as _, Held as _, Home as _, HomeError as _, KeptFile as _, Lock as _, PublishError as _, Snapshot as _, StatusStore as _, StorageError as _, Version as _};
use grid::evidence::reporter::{Count as _, MAX_STATE_BYTES as _, Meaning as _, PendingReport as _, Reporter as _, ReporterError as _, ResponseKind as _, STATE_MOST as _, StateError as _, Waiting as _};
use grid::evidence::storage::{AtomicFile as _, FileHome as _, FileStatusStore as _, Held as _, Home as _, HomeError as _, KeptFile as _, Lock as _, PublishError as _, Snapshot as _, StatusStore as _, StorageError as _, Version as _};
use grid::gossip::{DropReason as _, GossipNode as _, KeyError as _, Keyring as _, MAX_DATAGRAM_BYTES as _};
use grid::kinds::{Account as _, BINDING_NAMES as _, Binding as _, BindingType as _, Connection as _, Custom as _, CustomWants as _, Endpoint as _, Entry as _, EntryName as _, ExecOptions as _, Extension as _, Found as _, GrantList as _, Inline as _, KindError as _, Missing as _, Mysql as _, NAMES as _, NameError as _, Names as _, Owner as _, Permission as _, Postgresql as _, Provider as _, ProviderKind as _, Rabbitmq as _, RabbitmqWants as _, Redis as _, RedisWants as _, Runs as _, Script as _, SettingError as _, Sort as _, SqlWants as _, TemplateError as _, Templates as _, TlsProvider as _, UserName as _, Value as _, Variable as _, Vhost as _, WantError as _, WantName as _, WantValue as _, Wants as _, engine as _, innermost as _, missing as _, no_text as _, of_blocks as _, of_include as _, of_types as _, quoted as _, rabbitmq as _, schemas as _};
use grid::kinds::rabbitmq::{Permission as _, Rabbitmq as _, RabbitmqWants as _, Vhost as _, WantError as _, remedy as _};
use grid::kube::{definitions as _, network as _, secret as _, site as _, yaml as _};
use grid::kube::definitions::{all_definitions as _, definitions as _};
use grid::kube::network::{KIND as _, NetworkInput as _, RefreshInterval as _, RefreshMilliseconds as _, Seconds as _, SecretReference as _, Swim as _, TlsReferences as _, network as _};
use grid::kube::secret::{Base64 as _, DataKey as _, Notation as _, SecretData as _, SecretInput as _, SecretKind as _, secret as _};
use grid::kube::site::{KIND as _, Pins as _, SiteInput as _, site as _};
use grid::kube::yaml::{document as _, documents as _};
use grid::mesh::{Become as _, Consumption as _, CourierKind as _, DeployPolicies as _, DeployPolicy as _, Diagnostic as _, DiagnosticKind as _, Diagnostics as _, EditError as _, Extensions as _, FileContent as _, FileDeclaration as _, FileMode as _, FilePath as _, Hold as _, Limits as _, LoadError as _, Loaded as _, Location as _, Mesh as _, Move as _, Names as _, Node as _, Owner as _, Position as _, ProviderOptions as _, Provides as _, Recipient as _, Resources as _, SITE_SERVICE as _, ScrapeAuth as _, SecretSource as _, SelectError as _, Selector as _, Service as _, ServiceNames as _, ServiceSignals as _, Signals as _, SiteFiles as _, Values as _, Variables as _, WaveSize as _, Wrong as _, hold_reason as _, load as _, load_again as _, load_in as _, load_to_check as _, names as _, schema as _, select as _, set_hold as _, set_nodes as _, starter as _, this_version as _};
use grid::provision::{Authorities as _, Authority as _, Credential as _, FORCED_RENEWAL_DAYS as _, GOES_ON_DAYS as _, Identities as _, Identity as _, Issued as _, Need as _, Provision as _, ProvisionError as _, ProvisionId as _, Provisions as _, RENEWAL_WINDOW_DAYS as _, RENEWED_DAYS as _, SiteIdentity as _, State as _, certificate as _, days_left as _, forced_renewal_date as _, goes_on_from as _, mint as _, missing as _, wanted_by as _};
use grid::provision::certificate::{CertificateError as _, DOMAIN as _, Key as _, Validity as _, of_authority as _, of_site as _, pem as _, spiffe_id as _};
use grid::push::{Blocker as _, CommitRelation as _, DeployOptions as _, Difference as _, DryRunDispatch as _, Event as _, FenceOwner as _, Glance as _, HeldService as _, Kinship as _, LeaderState as _, Named as _, NodeEvaluation as _, NodeSummary as _, Orders as _, Origin as _, Ports as _, Pretend as _, Problem as _, PushError as _, PushOptions as _, Reason as _, Report as _, RollbackError as _, RolloutStatus as _, SendReason as _, SiteChange as _, Standing as _, Summons as _, Superseded as _, Survey as _, Verdict as _, Waiting as _, Whose as _, blockers as _, differences as _, evaluate as _, fence_owner as _, kept_admitted as _, locked_out as _, owes as _, pending_lockouts as _, push as _, push_with as _, retained_contents as _, roll_back as _, shut_out as _, standing as _, still_granted as _, superseded as _, survey as _, to_be_shut_out as _, whose as _};
use grid::signals::{Counts as _, EpochMs as _, LabelName as _, MetricName as _, Moment as _, ProviderName as _, Row as _, clock as _, contract as _, counts as _, exposition as _, local as _, manifests as _, measure as _, observation as _, overlay as _, own as _, query as _, reading as _, response as _, row as _, score as _, site as _};
use grid::signals::clock::{EpochMs as _, Moment as _, MonotonicMs as _, Steady as _};
use grid::signals::contract::{Accepted as _, MAX_AGE_MS as _, OLDEST_MS as _, Scale as _, Scrape as _, Withheld as _, WithholdReason as _, scrape as _};
use grid::signals::counts::{Counts as _};
use grid::signals::exposition::{ExpositionError as _, Flaw as _, Item as _, Kind as _, Label as _, Limits as _, LineError as _, Reader as _, Sample as _};
use grid::signals::local::{LIMITS as _, LocalSignals as _, Shown as _, read as _};
use grid::signals::manifests::{definitions as _, network as _, secret as _, site as _, yaml as _};
use grid::signals::manifests::definitions::{all_definitions as _, definitions as _};
use grid::signals::manifests::network::{KIND as _, NetworkInput as _, RefreshInterval as _, RefreshMilliseconds as _, Seconds as _, SecretReference as _, Swim as _, TlsReferences as _, network as _};
use grid::signals::manifests::secret::{Base64 as _, DataKey as _, Notation as _, SecretData as _, SecretInput as _, SecretKind as _, secret as _};
use grid::signals::manifests::site::{KIND as _, Pins as _, SiteInput as _, site as _};
use grid::signals::manifests::yaml::{document as _, documents as _};
use grid::signals::measure::{Load as _, LoadError as _, Mapping as _, Measured as _, STALE_MS as _, Signal as _, Signals as _};
use grid::signals::observation::{Observation as _, Watch as _, observe as _};
use grid::signals::overlay::{FORMAT as _, Known as _, LARGEST as _, MAX_BYTES as _, Overlay as _, OverlayError as _, OverlayRow as _, OverlaySignals as _, SignalState as _, schema as _};
use grid::signals::own::{LIMITS as _, LocalSignals as _, Shown as _, read as _};
use grid::signals::query::{LONGEST as _, MAX_BYTES as _, MAX_NAMES as _, MOST_NAMES as _, Query as _, QueryError as _};
use grid::signals::reading::{AnswerError as _, LIVES_MS as _, MAX_PROVIDERS as _, MOST_PROVIDERS as _, PeerSignals as _, Pulled as _, Refusal as _, RejectReason as _, ResponseError as _, SLACK_MS as _, TTL_MS as _, read as _};
use grid::signals::response::{CONTENT_TYPE as _, Response as _, respond as _};
use grid::signals::row::{Labels as _, LabelsError as _, MAX_LABELS as _, MOST_LABELS as _, PROVIDER as _, Row as _, SITE as _};
use grid::signals::score::{Capacity as _, CapacityError as _, Score as _, ScoreError as _, Scored as _, Strategy as _};
use grid::signals::site::{AUTHORITIES as _, CERTIFICATE as _, FORMAT as _, Identity as _, KEY as _, LARGEST as _, MAX_BYTES as _, MAX_MAPS as _, MAX_PEERS as _, MAX_SCRAPES as _, MAX_WATCHES as _, MOST_MAPS as _, MOST_PEERS as _, MOST_SCRAPES as _, MOST_WATCHES as _, Map as _, Milliseconds as _, Network as _, PEERS as _, Peer as _, Peers as _, Pins as _, PinsError as _, Scrape as _, Settings as _, SettingsError as _, Site as _, SiteError as _, WatchConfig as _, Watched as _};
use grid::site::{Asked as _, CheckError as _, ConfigError as _, Ended as _, Endpoint as _, ExitReason as _, Family as _, FamilyKind as _, Given as _, Live as _, LiveChange as _, PollError as _, ReadError as _, ReadRequest as _, Replied as _, ReportResponse as _, Restart as _, RunError as _, SendError as _, Shown as _, SiteDeployment as _, SiteStatus as _, StateDir as _, StateFolder as _, Unmet as _, check as _, difference as _, evidence_in as _, families as _, peers_differ as _, read as _, run as _};
use grid::state::{FileList as _, Release as _, bundle as _, deployment as _, health as _, location as _, manifest as _, release as _, sent as _};
use grid::state::bundle::{Bundle as _, Content as _};
use grid::state::deployment::{DeploymentUpdate as _, Deployments as _, Halt as _};
use grid::state::health::{FailedChecks as _, Unwell as _};
use grid::state::location::{Location as _};
use grid::state::manifest::{Bound as _, FORMAT as _, FileEntry as _, Grant as _, Grants as _, Manifest as _, ServiceManifest as _, SiteManifest as _, Step as _, StepSeconds as _};
use grid::state::release::{Release as _};
use grid::state::sent::{AcknowledgedGrants as _, Admitted as _, Attempt as _, Fleet as _, FormerLocation as _, Machine as _, Sent as _};
use grid::store::{BrokenLink as _, CONTENT_MOST as _, Change as _, Compacted as _, Contents as _, Entry as _, Fault as _, Fence as _, GitCommit as _, Holder as _, Identity as _, IdentityError as _, JournalRecord as _, LockError as _, LockRecord as _, MAX_CONTENT_BYTES as _, MemoryStore as _, MeshLock as _, MeshStore as _, Outcome as _, Place as _, SledStore as _, State as _, Store as _, StoreDir as _, StoreError as _, SystemChance as _, SystemRandom as _, Touch as _, Touched as _, Unlocked as _, default_path as _, newest_push as _, open_age_file as _, running as _, unlock as _, write_new as _};
use grid::types::{AbsolutePath as _, ApiGeneration as _, ApiVersion as _, ApiVersionError as _, Capacity as _, CapacityError as _, Chance as _, Command as _, CommandError as _, Digest as _, DigestError as _, EndpointTls as _, EnvironmentName as _, Era as _, FieldNames as _, GATEWAY_PORT as _, GatewayEndpoint as _, Generation as _, GridId as _, Hasher as _, HostError as _, LONGEST_NAME as _, LabelName as _, LocationError as _, MAX_METRIC_MAPPINGS as _, MAX_METRIC_NAME_BYTES as _, MAX_PINS as _, METRICS_PORT as _, MOST_MAPS as _, MOST_PINS as _, MachinePath as _, MeshName as _, MetricName as _, MetricNameError as _, Milliseconds as _, NameError as _, NodeName as _, ObjectName as _, PathError as _, PeerHost as _, PeerTrust as _, PlaceError as _, ProviderName as _, READINGS_LIVE_MS as _, READING_TTL_MS as _, RandomSource as _, Region as _, ReleasePath as _, Replica as _, ResourceLayout as _, RouteName as _, RouteNameError as _, Routing as _, RoutingPolicy as _, SIGNALS_PORT as _, SWIM_PORT as _, Salt as _, ScrapeUrl as _, Secret as _, SecretName as _, Seed as _, SeedError as _, ServiceName as _, Settings as _, SettingsError as _, Signal as _, SignalMode as _, StoreId as _, Strategy as _, SwimSettings as _, Tag as _, Token as _, TransportError as _, UrlError as _, Zone as _, below_bindings as _, interpreter_of as _, is_label_byte as _, is_metric_byte as _, is_special as _, nearest as _};
use grid::words::{AbsolutePath as _, ApiGeneration as _, ApiVersion as _, ApiVersionError as _, Capacity as _, CapacityError as _, Chance as _, Command as _, CommandError as _, Digest as _, DigestError as _, EndpointTls as _, EnvironmentName as _, Era as _, FieldNames as _, GATEWAY_PORT as _, GatewayEndpoint as _, Generation as _, GridId as _, Hasher as _, HostError as _, LONGEST_NAME as _, LabelName as _, LocationError as _, MAX_METRIC_MAPPINGS as _, MAX_METRIC_NAME_BYTES as _, MAX_PINS as _, METRICS_PORT as _, MOST_MAPS as _, MOST_PINS as _, MachinePath as _, MeshName as _, MetricName as _, MetricNameError as _, Milliseconds as _, NameError as _, NodeName as _, ObjectName as _, PathError as _, PeerHost as _, PeerTrust as _, PlaceError as _, ProviderName as _, READINGS_LIVE_MS as _, READING_TTL_MS as _, RandomSource as _, Region as _, ReleasePath as _, Replica as _, ResourceLayout as _, RouteName as _, RouteNameError as _, Routing as _, RoutingPolicy as _, SIGNALS_PORT as _, SWIM_PORT as _, Salt as _, ScrapeUrl as _, Secret as _, SecretName as _, Seed as _, SeedError as _, ServiceName as _, Settings as _, SettingsError as _, Signal as _, SignalMode as _, StoreId as _, Strategy as _, SwimSettings as _, Tag as _, Token as _, TransportError as _, UrlError as _, Zone as _, below_bindings as _, interpreter_of as _, is_label_byte as _, is_metric_byte as _, is_special as _, nearest as _};
const _: () = {
    fn shape(value: &grid::Push) { match value {
        grid::Push { .. } => { }
    } }
    fn new_(a0: impl Into<camino::Utf8PathBuf>) -> grid::Push { <grid::Push>::new(a0) }
    fn machines_(a0: grid::Push, a1: impl IntoIterator<Item = impl Into<String>>) -> grid::Push { <grid::Push>::machines(a0, a1) }
    fn environment_(a0: grid::Push, a1: grid::types::EnvironmentName) -> grid::Push { <grid::Push>::environment(a0, a1) }
    fn identity_(a0: grid::Push, a1: impl Into<camino::Utf8PathBuf>) -> grid::Push { <grid::Push>::identity(a0, a1) }
    fn stop_on_(a0: grid::Push, a1: std::sync::Arc<std::sync::atomic::AtomicBool>) -> grid::Push { <grid::Push>::stop_on(a0, a1) }
    fn run_(a0: grid::Push, a1: impl FnMut(&grid::push::Event)) -> Result<grid::push::Report, grid::cli::exit::CommandError> { <grid::Push>::run(a0, a1) }
    fn traits() where grid::Push: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::Cli) { match value {
        grid::cli::Cli { global: f0, command: f1 } => { is::<grid::cli::GlobalArgs>(f0); is::<grid::cli::Command>(f1); }
    } }
    fn traits() where grid::cli::Cli: Send + Sync + clap::Args + clap::CommandFactory + clap::FromArgMatches + clap::Parser + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::Command) { match value {
        grid::cli::Command::Init { 0: f0 } => { }
        grid::cli::Command::Try { 0: f0 } => { }
        grid::cli::Command::Check { 0: f0 } => { }
        grid::cli::Command::Diff { 0: f0 } => { }
        grid::cli::Command::Push { 0: f0 } => { }
        grid::cli::Command::Plan { 0: f0 } => { }
        grid::cli::Command::Rollback { 0: f0 } => { }
        grid::cli::Command::Status { 0: f0 } => { }
        grid::cli::Command::Assign { 0: f0 } => { }
        grid::cli::Command::Unassign { 0: f0 } => { }
        grid::cli::Command::Issue { 0: f0 } => { }
        grid::cli::Command::Revoke { 0: f0 } => { }
        grid::cli::Command::Rotate { 0: f0 } => { }
        grid::cli::Command::Hold { 0: f0 } => { }
        grid::cli::Command::Unhold { 0: f0 } => { }
        grid::cli::Command::Trust { 0: f0 } => { }
        grid::cli::Command::Forget { 0: f0 } => { }
        grid::cli::Command::Provisions { 0: f0 } => { }
        grid::cli::Command::Compose { 0: f0 } => { }
        grid::cli::Command::Graph { 0: f0 } => { }
        grid::cli::Command::Exec { 0: f0 } => { }
        grid::cli::Command::History { 0: f0 } => { }
        grid::cli::Command::Unlock { 0: f0 } => { }
        grid::cli::Command::Store { 0: f0 } => { }
        grid::cli::Command::Evidence { 0: f0 } => { }
        grid::cli::Command::Signals { 0: f0 } => { }
        grid::cli::Command::Site { 0: f0 } => { }
        grid::cli::Command::Completions { 0: f0 } => { }
        grid::cli::Command::Man { 0: f0 } => { }
    } }
    fn traits() where grid::cli::Command: Send + Sync + clap::FromArgMatches + clap::Subcommand + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::GlobalArgs) { match value {
        grid::cli::GlobalArgs { mesh: f0, json: f1, verbose: f2, quiet: f3, color: f4, yes: f5 } => { is::<Option<camino::Utf8PathBuf>>(f0); is::<bool>(f1); is::<u8>(f2); is::<bool>(f3); is::<grid::cli::ui::Color>(f4); is::<bool>(f5); }
    } }
    fn traits() where grid::cli::GlobalArgs: Clone + Send + Sync + clap::Args + clap::FromArgMatches + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::cli::Result) { is::<Result<grid::cli::exit::Exit, grid::cli::exit::CommandError>>(value) } };
const _: () = {
    fn shape(value: &grid::cli::commands::Shell) { match value {
        grid::cli::commands::Shell::Bash => { }
        grid::cli::commands::Shell::Zsh => { }
        grid::cli::commands::Shell::Fish => { }
    } }
    fn ALL_() { is::<[grid::cli::commands::Shell; 3]>(&<grid::cli::commands::Shell>::ALL); }
    const fn file_(a0: grid::cli::commands::Shell) -> &'static str { <grid::cli::commands::Shell>::file(a0) }
    fn traits() where grid::cli::commands::Shell: Clone + Copy + Eq + PartialEq + Send + Sync + clap::ValueEnum + std::fmt::Debug {}
};
const _: () = { const fn completions_(a0: grid::cli::commands::Shell) -> &'static str { grid::cli::commands::completions(a0) } };
const _: () = { fn pages_() -> std::io::Result<Vec<(String, Vec<u8>)>> { grid::cli::commands::man_pages() } };
const _: () = {
    fn shape(value: &grid::cli::context::Context) { match value {
        grid::cli::context::Context { ui: f0, yes: f1, started: f2, today: f3, typed: f4, .. } => { is::<grid::cli::ui::Ui>(f0); is::<bool>(f1); is::<jiff::Timestamp>(f2); is::<jiff::civil::Date>(f3); is::<String>(f4); }
    } }
    fn choose_<'this>(a0: &'this grid::cli::context::Context, a1: &camino::Utf8Path, a2: &grid::mesh::Mesh, a3: &[String]) -> Result<std::collections::BTreeSet<grid::types::NodeName>, grid::cli::exit::CommandError> { <grid::cli::context::Context>::choose(a0, a1, a2, a3) }
    fn reading_<'this>(a0: &'this grid::cli::context::Context) -> Result<grid::cli::context::Reading, grid::cli::exit::CommandError> { <grid::cli::context::Context>::reading(a0) }
    fn open_reading_<'this>(a0: &'this grid::cli::context::Context, a1: &camino::Utf8Path, a2: &str) -> Result<grid::store::MeshStore, grid::cli::exit::CommandError> { <grid::cli::context::Context>::open_reading(a0, a1, a2) }
    fn writing_<'this>(a0: &'this mut grid::cli::context::Context, a1: &str, a2: std::time::Duration) -> Result<grid::cli::context::Writing, grid::cli::exit::CommandError> { <grid::cli::context::Context>::writing(a0, a1, a2) }
    fn writing_to_<'this>(a0: &'this mut grid::cli::context::Context, a1: camino::Utf8PathBuf, a2: grid::mesh::Loaded, a3: &str, a4: std::time::Duration) -> Result<grid::cli::context::Writing, grid::cli::exit::CommandError> { <grid::cli::context::Context>::writing_to(a0, a1, a2, a3, a4) }
    fn entry_<'this>(a0: &'this grid::cli::context::Context, a1: &grid::cli::context::Writing, a2: grid::cli::exit::Exit) -> grid::store::Entry { <grid::cli::context::Context>::entry(a0, a1, a2) }
    fn commit_<'this>(a0: &'this grid::cli::context::Context, a1: &mut grid::cli::context::Writing, a2: Vec<grid::store::Change>, a3: impl IntoIterator<Item = (grid::types::NodeName, grid::store::Touched)>) -> Result<(), grid::cli::exit::CommandError> { <grid::cli::context::Context>::commit(a0, a1, a2, a3) }
    fn who_notes_<'this>(a0: &'this grid::cli::context::Context, a1: &grid::store::StoreDir) -> Result<Option<grid::store::Identity>, grid::cli::exit::CommandError> { <grid::cli::context::Context>::who_notes(a0, a1) }
    fn note_under_<'this>(a0: &'this grid::cli::context::Context, a1: grid::store::MeshLock, a2: grid::store::Identity) -> Result<(), grid::cli::exit::CommandError> { <grid::cli::context::Context>::note_under(a0, a1, a2) }
    fn new_(a0: &grid::cli::GlobalArgs, a1: String) -> grid::cli::context::Context { <grid::cli::context::Context>::new(a0, a1) }
    fn environment_<'this>(a0: &'this grid::cli::context::Context) -> Option<&'this grid::types::EnvironmentName> { <grid::cli::context::Context>::environment(a0) }
    fn folder_<'this>(a0: &'this grid::cli::context::Context) -> Result<camino::Utf8PathBuf, grid::cli::exit::CommandError> { <grid::cli::context::Context>::folder(a0) }
    fn names_a_mesh_<'this>(a0: &'this grid::cli::context::Context) -> bool { <grid::cli::context::Context>::names_a_mesh(a0) }
    fn load_<'this>(a0: &'this grid::cli::context::Context) -> Result<(camino::Utf8PathBuf, grid::mesh::Loaded), grid::cli::exit::CommandError> { <grid::cli::context::Context>::load(a0) }
    fn place_<'this>(a0: &'this grid::cli::context::Context, a1: &camino::Utf8Path) -> grid::store::StoreDir { <grid::cli::context::Context>::place(a0, a1) }
    fn running_<'this>(a0: &'this grid::cli::context::Context, a1: &camino::Utf8Path) -> Option<grid::store::Holder> { <grid::cli::context::Context>::running(a0, a1) }
    fn holder_<'this>(a0: &'this grid::cli::context::Context, a1: &str) -> grid::store::Holder { <grid::cli::context::Context>::holder(a0, a1) }
    fn identity_<'this>(a0: &'this grid::cli::context::Context) -> Result<grid::store::Identity, grid::cli::exit::CommandError> { <grid::cli::context::Context>::identity(a0) }
    fn sources_<'this>(a0: &'this grid::cli::context::Context, a1: &camino::Utf8Path, a2: &grid::mesh::Mesh, a3: &[grid::mesh::Recipient]) -> std::sync::Arc<grid::cli::sources::FsSources> { <grid::cli::context::Context>::sources(a0, a1, a2, a3) }
    fn sources_of_<'this>(a0: &'this grid::cli::context::Context, a1: &camino::Utf8Path, a2: &grid::mesh::Loaded, a3: &[grid::mesh::Recipient]) -> std::sync::Arc<grid::cli::sources::FsSources> { <grid::cli::context::Context>::sources_of(a0, a1, a2, a3) }
    fn traits() where grid::cli::context::Context: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::context::Reading) { match value {
        grid::cli::context::Reading { loaded: f0, folder: f1, state: f2, has_store: f3, to_be_taken_out: f4, sealed_for: f5, git: f6 } => { is::<grid::mesh::Loaded>(f0); is::<camino::Utf8PathBuf>(f1); is::<grid::store::State>(f2); is::<bool>(f3); is::<Vec<grid::mesh::Recipient>>(f4); is::<Vec<grid::mesh::Recipient>>(f5); is::<Option<grid::cli::git::GitCheckout>>(f6); }
    } }
    fn traits() where grid::cli::context::Reading: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::context::Writing) { match value {
        grid::cli::context::Writing { loaded: f0, folder: f1, store: f2, state: f3, identity: f4, sealed_for: f5, git: f6, superseded: f7 } => { is::<grid::mesh::Loaded>(f0); is::<camino::Utf8PathBuf>(f1); is::<grid::store::MeshStore>(f2); is::<grid::store::State>(f3); is::<String>(f4); is::<Vec<grid::mesh::Recipient>>(f5); is::<Option<grid::cli::git::GitCheckout>>(f6); is::<Option<grid::push::Superseded>>(f7); }
    } }
    fn traits() where grid::cli::context::Writing: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::exit::CommandError) { match value {
        grid::cli::exit::CommandError { exit: f0, cause: f1, hints: f2 } => { is::<grid::cli::exit::Exit>(f0); is::<anyhow::Error>(f1); is::<Vec<String>>(f2); }
    } }
    fn new_(a0: grid::cli::exit::Exit, a1: impl Into<anyhow::Error>) -> grid::cli::exit::CommandError { <grid::cli::exit::CommandError>::new(a0, a1) }
    fn usage_(a0: impl std::fmt::Display) -> grid::cli::exit::CommandError { <grid::cli::exit::CommandError>::usage(a0) }
    fn failed_(a0: impl std::fmt::Display) -> grid::cli::exit::CommandError { <grid::cli::exit::CommandError>::failed(a0) }
    fn context_(a0: grid::cli::exit::CommandError, a1: impl std::fmt::Display + Send + Sync + 'static) -> grid::cli::exit::CommandError { <grid::cli::exit::CommandError>::context(a0, a1) }
    fn hint_(a0: grid::cli::exit::CommandError, a1: impl Into<String>) -> grid::cli::exit::CommandError { <grid::cli::exit::CommandError>::hint(a0, a1) }
    fn traits() where grid::cli::exit::CommandError: From<anyhow::Error> + From<grid::compose::resources::ResourceError> + From<grid::evidence::reporter::ReporterError> + From<grid::mesh::Diagnostics> + From<grid::mesh::EditError> + From<grid::mesh::SelectError> + From<grid::provision::certificate::CertificateError> + From<grid::push::PushError> + From<grid::site::RunError> + From<grid::store::IdentityError> + From<grid::store::LockError> + From<grid::store::StoreError> + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::exit::Exit) { match value {
        grid::cli::exit::Exit::Done => { }
        grid::cli::exit::Exit::Failed => { }
        grid::cli::exit::Exit::Usage => { }
        grid::cli::exit::Exit::Declaration => { }
        grid::cli::exit::Exit::Incomplete => { }
        grid::cli::exit::Exit::OutOfRounds => { }
        grid::cli::exit::Exit::Behind => { }
        grid::cli::exit::Exit::Locked => { }
        grid::cli::exit::Exit::Store => { }
        grid::cli::exit::Exit::Restart => { }
        grid::cli::exit::Exit::Interrupted => { }
    } }
    fn ALL_() { is::<[grid::cli::exit::Exit; 11]>(&<grid::cli::exit::Exit>::ALL); }
    const fn code_(a0: grid::cli::exit::Exit) -> u8 { <grid::cli::exit::Exit>::code(a0) }
    const fn meaning_(a0: grid::cli::exit::Exit) -> &'static str { <grid::cli::exit::Exit>::meaning(a0) }
    fn traits() where grid::cli::exit::Exit: Clone + Copy + Eq + From<grid::push::Verdict> + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::git::GitCheckout) { match value {
        grid::cli::git::GitCheckout { branch: f0, commit: f1 } => { is::<Option<String>>(f0); is::<grid::store::GitCommit>(f1); }
    } }
    fn traits() where grid::cli::git::GitCheckout: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn checkout_(a0: &camino::Utf8Path) -> Option<grid::cli::git::GitCheckout> { grid::cli::git::checkout(a0) } };
const _: () = { fn commit_relation_(a0: &camino::Utf8Path, a1: &str, a2: &str) -> Option<grid::push::CommitRelation> { grid::cli::git::commit_relation(a0, a1, a2) } };
const _: () = { fn limit_templates_<A: Sync>(a0: &'static thresher::Thresher<A>) { grid::cli::memory::limit_templates::<A>(a0) } };
const _: () = { fn run_(a0: Vec<std::ffi::OsString>) -> grid::cli::exit::Exit { grid::cli::run(a0) } };
const _: () = { fn alias(value: &grid::cli::sources::FindIdentity) { is::<Box<dyn Fn() -> Result<grid::store::Identity, grid::store::IdentityError> + Send + Sync>>(value) } };
const _: () = {
    fn shape(value: &grid::cli::sources::FsSources) { match value {
        grid::cli::sources::FsSources { .. } => { }
    } }
    fn for_declaration_(a0: camino::Utf8PathBuf, a1: &grid::mesh::Loaded, a2: grid::cli::sources::FindIdentity) -> grid::cli::sources::FsSources { <grid::cli::sources::FsSources>::for_declaration(a0, a1, a2) }
    fn new_(a0: camino::Utf8PathBuf, a1: std::collections::BTreeMap<grid::types::SecretName, grid::mesh::SecretSource>, a2: grid::cli::sources::FindIdentity) -> grid::cli::sources::FsSources { <grid::cli::sources::FsSources>::new(a0, a1, a2) }
    fn with_policies_(a0: grid::cli::sources::FsSources, a1: std::sync::Arc<grid::mesh::DeployPolicies>) -> grid::cli::sources::FsSources { <grid::cli::sources::FsSources>::with_policies(a0, a1) }
    fn with_variables_(a0: grid::cli::sources::FsSources, a1: std::sync::Arc<grid::mesh::Variables>) -> grid::cli::sources::FsSources { <grid::cli::sources::FsSources>::with_variables(a0, a1) }
    fn heard_by_(a0: grid::cli::sources::FsSources, a1: grid::cli::sources::StderrHandler) -> grid::cli::sources::FsSources { <grid::cli::sources::FsSources>::heard_by(a0, a1) }
    fn sealed_for_(a0: grid::cli::sources::FsSources, a1: Vec<String>) -> grid::cli::sources::FsSources { <grid::cli::sources::FsSources>::sealed_for(a0, a1) }
    fn traits() where grid::cli::sources::FsSources: Send + Sync + grid::compose::sources::Sources + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::cli::sources::StderrHandler) { is::<std::sync::Arc<dyn Fn(&grid::types::SecretName, &str) + Send + Sync>>(value) } };
const _: () = { fn tree_() -> clap::Command { grid::cli::tree() } };
const _: () = {
    fn shape(value: &grid::cli::ui::Color) { match value {
        grid::cli::ui::Color::Auto => { }
        grid::cli::ui::Color::Always => { }
        grid::cli::ui::Color::Never => { }
    } }
    fn traits() where grid::cli::ui::Color: Clone + Copy + Default + Eq + PartialEq + Send + Sync + clap::ValueEnum + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::ui::Line) { match value {
        grid::cli::ui::Line { .. } => { }
    } }
    fn new_() -> grid::cli::ui::Line { <grid::cli::ui::Line>::new() }
    fn of_(a0: impl std::fmt::Display) -> grid::cli::ui::Line { <grid::cli::ui::Line>::of(a0) }
    fn note_(a0: impl std::fmt::Display) -> grid::cli::ui::Line { <grid::cli::ui::Line>::note(a0) }
    fn look_(a0: grid::cli::ui::Line, a1: grid::cli::ui::TextStyle, a2: impl std::fmt::Display) -> grid::cli::ui::Line { <grid::cli::ui::Line>::look(a0, a1, a2) }
    fn plain_(a0: grid::cli::ui::Line, a1: impl std::fmt::Display) -> grid::cli::ui::Line { <grid::cli::ui::Line>::plain(a0, a1) }
    fn column_(a0: grid::cli::ui::Line, a1: grid::cli::ui::TextStyle, a2: impl std::fmt::Display, a3: usize) -> grid::cli::ui::Line { <grid::cli::ui::Line>::column(a0, a1, a2, a3) }
    fn verbatim_(a0: grid::cli::ui::Line) -> grid::cli::ui::Line { <grid::cli::ui::Line>::verbatim(a0) }
    fn traits() where grid::cli::ui::Line: Clone + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::ui::TextStyle) { match value {
        grid::cli::ui::TextStyle::Plain => { }
        grid::cli::ui::TextStyle::Strong => { }
        grid::cli::ui::TextStyle::Good => { }
        grid::cli::ui::TextStyle::Warn => { }
        grid::cli::ui::TextStyle::Bad => { }
        grid::cli::ui::TextStyle::Faint => { }
    } }
    fn traits() where grid::cli::ui::TextStyle: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::ui::Ui) { match value {
        grid::cli::ui::Ui { json: f0, verbose: f1, quiet: f2, interactive: f3, .. } => { is::<bool>(f0); is::<bool>(f1); is::<bool>(f2); is::<bool>(f3); }
    } }
    fn new_(a0: grid::cli::ui::Color) -> grid::cli::ui::Ui { <grid::cli::ui::Ui>::new(a0) }
    fn width_<'this>(a0: &'this grid::cli::ui::Ui) -> Option<usize> { <grid::cli::ui::Ui>::width(a0) }
    fn result_is_on_a_terminal_<'this>(a0: &'this grid::cli::ui::Ui) -> bool { <grid::cli::ui::Ui>::result_is_on_a_terminal(a0) }
    fn result_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &grid::cli::ui::Line) -> Result<(), grid::cli::exit::CommandError> { <grid::cli::ui::Ui>::result(a0, a1) }
    fn results_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &[grid::cli::ui::Line]) -> Result<(), grid::cli::exit::CommandError> { <grid::cli::ui::Ui>::results(a0, a1) }
    fn json_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &impl serde::Serialize, a2: bool) -> Result<(), grid::cli::exit::CommandError> { <grid::cli::ui::Ui>::json(a0, a1, a2) }
    fn own_bytes_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &[u8]) -> Result<(), grid::cli::exit::CommandError> { <grid::cli::ui::Ui>::own_bytes(a0, a1) }
    fn note_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &grid::cli::ui::Line) { <grid::cli::ui::Ui>::note(a0, a1) }
    fn chat_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &grid::cli::ui::Line) { <grid::cli::ui::Ui>::chat(a0, a1) }
    fn hint_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &str) { <grid::cli::ui::Ui>::hint(a0, a1) }
    fn error_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &grid::cli::exit::CommandError) { <grid::cli::ui::Ui>::error(a0, a1) }
    fn ask_<'this>(a0: &'this mut grid::cli::ui::Ui, a1: &str) -> Option<bool> { <grid::cli::ui::Ui>::ask(a0, a1) }
    fn traits() where grid::cli::ui::Ui: Send + Sync + std::fmt::Debug {}
};
const _: () = { fn clean_(a0: &str) -> String { grid::cli::ui::clean(a0) } };
const _: () = {
    fn shape(value: &grid::cli::view::AppliedView) { match value {
        grid::cli::view::AppliedView { bytes: f0, files: f1, loaded: f2, applied: f3, mended: f4, removed: f5, notes: f6 } => { is::<u64>(f0); is::<u64>(f1); is::<Vec<grid::types::ServiceName>>(f2); is::<Vec<grid::types::ServiceName>>(f3); is::<Vec<String>>(f4); is::<Vec<grid::types::ServiceName>>(f5); is::<Vec<String>>(f6); }
    } }
    fn traits() where grid::cli::view::AppliedView: Clone + From<grid::delivery::Applied> + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::AuthorityView) { match value {
        grid::cli::view::AuthorityView { number: f0, expires: f1, due: f2 } => { is::<u32>(f0); is::<jiff::civil::Date>(f1); is::<bool>(f2); }
    } }
    fn traits() where grid::cli::view::AuthorityView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::BlockerView) { match value {
        grid::cli::view::BlockerView::Unassigned => { }
        grid::cli::view::BlockerView::OnHold { node: f0, reason: f1 } => { is::<grid::types::NodeName>(f0); is::<String>(f1); }
        grid::cli::view::BlockerView::Failed { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::BlockerView::Uncertain { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::BlockerView::Waits { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::BlockerView::Revoked => { }
        grid::cli::view::BlockerView::Pending { node: f0 } => { is::<grid::types::NodeName>(f0); }
    } }
    fn traits() where grid::cli::view::BlockerView: Clone + From<&'static grid::push::Blocker> + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ChangeView) { match value {
        grid::cli::view::ChangeView { changed: f0, behind: f1, comes: f2 } => { is::<Vec<grid::cli::view::Changed>>(f0); is::<std::collections::BTreeSet<grid::types::NodeName>>(f1); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::types::ServiceName>>>(f2); }
    } }
    fn is_no_change_<'this>(a0: &'this grid::cli::view::ChangeView) -> bool { <grid::cli::view::ChangeView>::is_no_change(a0) }
    fn traits() where grid::cli::view::ChangeView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::Changed) { match value {
        grid::cli::view::Changed::Assigned { service: f0, nodes: f1, taken_from: f2 } => { is::<grid::types::ServiceName>(f0); is::<std::collections::BTreeSet<grid::types::NodeName>>(f1); is::<std::collections::BTreeSet<grid::types::NodeName>>(f2); }
        grid::cli::view::Changed::AlreadyAssigned { service: f0, nodes: f1 } => { is::<grid::types::ServiceName>(f0); is::<std::collections::BTreeSet<grid::types::NodeName>>(f1); }
        grid::cli::view::Changed::Unassigned { service: f0, nodes: f1 } => { is::<grid::types::ServiceName>(f0); is::<std::collections::BTreeSet<grid::types::NodeName>>(f1); }
        grid::cli::view::Changed::Minted { provider: f0, consumer: f1, generation: f2, by_hand: f3 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<u32>(f2); is::<bool>(f3); }
        grid::cli::view::Changed::ByHand { provider: f0, consumer: f1, generation: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<u32>(f2); }
        grid::cli::view::Changed::AlreadyIssued { provider: f0, consumer: f1, generation: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<u32>(f2); }
        grid::cli::view::Changed::Revoked { provider: f0, consumer: f1, consumer_is: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<grid::cli::view::ConsumerRelation>(f2); }
        grid::cli::view::Changed::AlreadyRevoked { provider: f0, consumer: f1, again: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<String>(f2); }
        grid::cli::view::Changed::RotatedSecret { secret: f0 } => { is::<grid::types::SecretName>(f0); }
        grid::cli::view::Changed::RotatedSite { site: f0, number: f1 } => { is::<grid::types::NodeName>(f0); is::<u32>(f1); }
        grid::cli::view::Changed::RotatedAuthority { number: f0 } => { is::<u32>(f0); }
        grid::cli::view::Changed::RotatedSwimKey { number: f0, applied: f1 } => { is::<u32>(f0); is::<bool>(f1); }
        grid::cli::view::Changed::Rotated { provider: f0, consumer: f1, generation: f2, cut: f3, unused: f4 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<u32>(f2); is::<bool>(f3); is::<bool>(f4); }
        grid::cli::view::Changed::Held { node: f0, hold: f1 } => { is::<grid::types::NodeName>(f0); is::<String>(f1); }
        grid::cli::view::Changed::Unheld { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::Changed::NotHeld { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::Changed::LockFree => { }
        grid::cli::view::Changed::LockCleared { holder: f0 } => { is::<String>(f0); }
        grid::cli::view::Changed::LockTaken { holder: f0 } => { is::<Option<String>>(f0); }
        grid::cli::view::Changed::Trusted { node: f0, kind: f1, fingerprint: f2 } => { is::<grid::types::NodeName>(f0); is::<String>(f1); is::<String>(f2); }
        grid::cli::view::Changed::Forgotten { node: f0, service: f1, held: f2 } => { is::<grid::types::NodeName>(f0); is::<Option<grid::types::ServiceName>>(f1); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f2); }
        grid::cli::view::Changed::ForgottenLeftBehind { node: f0 } => { is::<grid::types::NodeName>(f0); }
    } }
    fn traits() where grid::cli::view::Changed: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::cli::view::CheckView) { match value {
        grid::cli::view::CheckView::Right { 0: f0 } => { is::<grid::cli::view::Checked>(f0); }
        grid::cli::view::CheckView::Wrong { 0: f0 } => { is::<grid::mesh::Diagnostics>(f0); }
    } }
    fn traits() where grid::cli::view::CheckView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::Checked) { match value {
        grid::cli::view::Checked { mesh: f0, digest: f1, files: f2, machines: f3, services: f4, notes: f5 } => { is::<grid::types::MeshName>(f0); is::<grid::types::Digest>(f1); is::<Vec<String>>(f2); is::<usize>(f3); is::<usize>(f4); is::<Vec<String>>(f5); }
    } }
    fn traits() where grid::cli::view::Checked: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ClearedView) { match value {
        grid::cli::view::ClearedView { site: f0, file: f1, cleared: f2 } => { is::<Option<grid::types::NodeName>>(f0); is::<std::path::PathBuf>(f1); is::<Vec<grid::evidence::Epoch>>(f2); }
    } }
    fn traits() where grid::cli::view::ClearedView: Clone + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ComposeView) { match value {
        grid::cli::view::ComposeView { digest: f0, manifest: f1 } => { is::<grid::types::Digest>(f0); is::<grid::state::manifest::Manifest>(f1); }
    } }
    fn traits() where grid::cli::view::ComposeView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ConsumerRelation) { match value {
        grid::cli::view::ConsumerRelation::Declared => { }
        grid::cli::view::ConsumerRelation::Other => { }
        grid::cli::view::ConsumerRelation::Outside => { }
    } }
    fn traits() where grid::cli::view::ConsumerRelation: Clone + Copy + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::CurrentView) { match value {
        grid::cli::view::CurrentView::Gone => { }
        grid::cli::view::CurrentView::Other { 0: f0 } => { is::<grid::types::Digest>(f0); }
        grid::cli::view::CurrentView::Replaced { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::cli::view::CurrentView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::DriftView) { match value {
        grid::cli::view::DriftView { current: f0, differing: f1, files: f2 } => { is::<Option<grid::cli::view::CurrentView>>(f0); is::<u64>(f1); is::<Vec<String>>(f2); }
    } }
    fn traits() where grid::cli::view::DriftView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::EvidenceStateView) { match value {
        grid::cli::view::EvidenceStateView::Rejected => { }
        grid::cli::view::EvidenceStateView::Cleared => { }
        grid::cli::view::EvidenceStateView::Clean => { }
    } }
    const fn word_(a0: grid::cli::view::EvidenceStateView) -> &'static str { <grid::cli::view::EvidenceStateView>::word(a0) }
    fn traits() where grid::cli::view::EvidenceStateView: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::EvidenceView) { match value {
        grid::cli::view::EvidenceView { site: f0, file: f1, now: f2, condition: f3, written: f4, processes: f5 } => { is::<Option<grid::types::NodeName>>(f0); is::<Option<std::path::PathBuf>>(f1); is::<jiff::Timestamp>(f2); is::<grid::evidence::Condition>(f3); is::<Option<grid::evidence::Condition>>(f4); is::<Vec<grid::cli::view::ProcessView>>(f5); }
    } }
    fn new_(a0: &grid::evidence::Document, a1: jiff::Timestamp) -> grid::cli::view::EvidenceView { <grid::cli::view::EvidenceView>::new(a0, a1) }
    fn traits() where grid::cli::view::EvidenceView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::FailureView) { match value {
        grid::cli::view::FailureView { step: f0, service: f1, cause: f2, output: f3, hint: f4, lists: f5 } => { is::<grid::delivery::FailedStep>(f0); is::<Option<grid::types::ServiceName>>(f1); is::<String>(f2); is::<Vec<String>>(f3); is::<Option<String>>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); }
    } }
    fn traits() where grid::cli::view::FailureView: Clone + From<grid::delivery::Failure> + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::FenceView) { match value {
        grid::cli::view::FenceView { held: f0, whose: f1, log: f2 } => { is::<Option<String>>(f0); is::<grid::push::FenceOwner>(f1); is::<Vec<String>>(f2); }
    } }
    fn traits() where grid::cli::view::FenceView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::FencedView) { match value {
        grid::cli::view::FencedView { push: f0, held: f1, whose: f2, log: f3 } => { is::<u64>(f0); is::<Option<grid::types::Token>>(f1); is::<grid::push::FenceOwner>(f2); is::<Option<String>>(f3); }
    } }
    fn traits() where grid::cli::view::FencedView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::GenerationView) { match value {
        grid::cli::view::GenerationView { number: f0, era: f1, state: f2, username: f3, used_on: f4, admitted_on: f5, perhaps_admitted_on: f6, kept_for: f7, secret: f8, binding: f9 } => { is::<u32>(f0); is::<grid::types::Era>(f1); is::<grid::provision::State>(f2); is::<Option<String>>(f3); is::<std::collections::BTreeSet<grid::types::NodeName>>(f4); is::<std::collections::BTreeSet<grid::types::NodeName>>(f5); is::<std::collections::BTreeSet<grid::types::NodeName>>(f6); is::<std::collections::BTreeSet<grid::types::NodeName>>(f7); is::<Option<String>>(f8); is::<Option<std::collections::BTreeMap<String, String>>>(f9); }
    } }
    fn traits() where grid::cli::view::GenerationView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::HeldView) { match value {
        grid::cli::view::HeldView { reason: f0, until: f1, named: f2, behind: f3, uncertain: f4, owes: f5, older: f6, shut_out: f7, nowhere: f8 } => { is::<String>(f0); is::<Option<String>>(f1); is::<bool>(f2); is::<bool>(f3); is::<bool>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); is::<std::collections::BTreeSet<grid::provision::ProvisionId>>(f6); is::<std::collections::BTreeSet<grid::provision::ProvisionId>>(f7); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f8); }
    } }
    fn traits() where grid::cli::view::HeldView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::HistoryEntry) { match value {
        grid::cli::view::HistoryEntry { number: f0, unended: f1, entry: f2 } => { is::<u64>(f0); is::<Option<grid::cli::view::UnfinishedPush>>(f1); is::<grid::store::Entry>(f2); }
    } }
    fn traits() where grid::cli::view::HistoryEntry: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::HistoryView) { match value {
        grid::cli::view::HistoryView { entries: f0 } => { is::<Vec<grid::cli::view::HistoryEntry>>(f0); }
    } }
    fn traits() where grid::cli::view::HistoryView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::LastPushView) { match value {
        grid::cli::view::LastPushView { push: f0, cause: f1, declared_otherwise: f2, hint: f3, how: f4, has_output: f5 } => { is::<u64>(f0); is::<String>(f1); is::<bool>(f2); is::<Option<String>>(f3); is::<grid::store::Touch>(f4); is::<bool>(f5); }
    } }
    fn traits() where grid::cli::view::LastPushView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::MachineState) { match value {
        grid::cli::view::MachineState::Undeclared => { }
        grid::cli::view::MachineState::OnHold => { }
        grid::cli::view::MachineState::Uncertain => { }
        grid::cli::view::MachineState::RolledBack => { }
        grid::cli::view::MachineState::NeverSent => { }
        grid::cli::view::MachineState::Behind => { }
        grid::cli::view::MachineState::Waits => { }
        grid::cli::view::MachineState::Current => { }
    } }
    const fn word_(a0: grid::cli::view::MachineState) -> &'static str { <grid::cli::view::MachineState>::word(a0) }
    const fn is_to_be_mended_(a0: grid::cli::view::MachineState) -> bool { <grid::cli::view::MachineState>::is_to_be_mended(a0) }
    fn traits() where grid::cli::view::MachineState: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::MachineView) { match value {
        grid::cli::view::MachineView { node: f0, state: f1, holds: f2, reasons: f3, waits: f4, revoked: f5, keeps: f6, outdated: f7, owes: f8, hold: f9, unobserved: f10, fenced: f11, sending: f12, last_push: f13, older: f14, probe: f15, identity: f16, reached_at: f17, unwell: f18, unwell_services: f19, shut_out: f20, to_be_shut_out: f21, left_behind: f22 } => { is::<grid::types::NodeName>(f0); is::<grid::cli::view::MachineState>(f1); is::<Option<grid::types::Digest>>(f2); is::<Vec<grid::push::Reason>>(f3); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::cli::view::WaitingView>>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); is::<grid::compose::rules::services::Kept>(f6); is::<std::collections::BTreeMap<grid::types::ServiceName, std::collections::BTreeSet<grid::types::ServiceName>>>(f7); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f8); is::<Option<String>>(f9); is::<bool>(f10); is::<Option<grid::cli::view::FencedView>>(f11); is::<bool>(f12); is::<Option<grid::cli::view::LastPushView>>(f13); is::<std::collections::BTreeSet<grid::provision::ProvisionId>>(f14); is::<Option<grid::cli::view::ProbeView>>(f15); is::<Option<grid::compose::rules::identities::IdentityStatus>>(f16); is::<Option<String>>(f17); is::<Option<u64>>(f18); is::<std::collections::BTreeMap<grid::types::ServiceName, u64>>(f19); is::<std::collections::BTreeSet<grid::provision::ProvisionId>>(f20); is::<std::collections::BTreeSet<grid::provision::ProvisionId>>(f21); is::<Vec<String>>(f22); }
    } }
    fn traits() where grid::cli::view::MachineView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ProbeView) { match value {
        grid::cli::view::ProbeView::Known => { }
        grid::cli::view::ProbeView::Busy => { }
        grid::cli::view::ProbeView::Drifted { 0: f0 } => { is::<grid::cli::view::DriftView>(f0); }
        grid::cli::view::ProbeView::OtherToken { held: f0, whose: f1 } => { is::<String>(f0); is::<grid::push::FenceOwner>(f1); }
        grid::cli::view::ProbeView::Empty => { }
        grid::cli::view::ProbeView::Unreached { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
    } }
    const fn is_well_<'this>(a0: &'this grid::cli::view::ProbeView) -> bool { <grid::cli::view::ProbeView>::is_well(a0) }
    const fn word_<'this>(a0: &'this grid::cli::view::ProbeView) -> Option<&'static str> { <grid::cli::view::ProbeView>::word(a0) }
    fn traits() where grid::cli::view::ProbeView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ProblemView) { match value {
        grid::cli::view::ProblemView::Unsettled { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
        grid::cli::view::ProblemView::Uncomposable { cause: f0 } => { is::<String>(f0); }
        grid::cli::view::ProblemView::NotReached { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
        grid::cli::view::ProblemView::Refused { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
        grid::cli::view::ProblemView::Unwell { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
        grid::cli::view::ProblemView::RolledBack { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
        grid::cli::view::ProblemView::Uncertain { 0: f0 } => { is::<grid::cli::view::FailureView>(f0); }
        grid::cli::view::ProblemView::Fenced { 0: f0 } => { is::<grid::cli::view::FenceView>(f0); }
    } }
    fn traits() where grid::cli::view::ProblemView: Clone + From<grid::push::Problem> + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ProcessView) { match value {
        grid::cli::view::ProcessView { epoch: f0, replica: f1, sequence: f2, rejected: f3, clean: f4, received: f5, age_seconds: f6, fresh: f7, standing: f8, cleared: f9 } => { is::<grid::evidence::Epoch>(f0); is::<grid::types::Replica>(f1); is::<String>(f2); is::<String>(f3); is::<bool>(f4); is::<jiff::Timestamp>(f5); is::<u64>(f6); is::<bool>(f7); is::<grid::cli::view::EvidenceStateView>(f8); is::<Option<jiff::Timestamp>>(f9); }
    } }
    fn traits() where grid::cli::view::ProcessView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ProvisionView) { match value {
        grid::cli::view::ProvisionView { provider: f0, consumer: f1, by_hand: f2, declared: f3, generations: f4 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<bool>(f2); is::<bool>(f3); is::<Vec<grid::cli::view::GenerationView>>(f4); }
    } }
    fn traits() where grid::cli::view::ProvisionView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ProvisionsView) { match value {
        grid::cli::view::ProvisionsView { provisions: f0 } => { is::<Vec<grid::cli::view::ProvisionView>>(f0); }
    } }
    fn traits() where grid::cli::view::ProvisionsView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::PushEvent) { match value {
        grid::cli::view::PushEvent::Began { mesh: f0, push: f1, dry_run: f2 } => { is::<grid::types::MeshName>(f0); is::<u64>(f1); is::<bool>(f2); }
        grid::cli::view::PushEvent::Asking { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::PushEvent::WouldAsk { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::PushEvent::Settled { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::PushEvent::Minted { 0: f0 } => { }
        grid::cli::view::PushEvent::WouldMint { 0: f0 } => { }
        grid::cli::view::PushEvent::MintedAuthority { number: f0 } => { is::<u32>(f0); }
        grid::cli::view::PushEvent::WouldMintAuthority { number: f0 } => { is::<u32>(f0); }
        grid::cli::view::PushEvent::MintedIdentity { 0: f0 } => { }
        grid::cli::view::PushEvent::WouldMintIdentity { 0: f0 } => { }
        grid::cli::view::PushEvent::WouldSend { 0: f0 } => { }
        grid::cli::view::PushEvent::WouldTransfer { node: f0, round: f1, files: f2, bytes: f3 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<u64>(f2); is::<u64>(f3); }
        grid::cli::view::PushEvent::WouldContact { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::PushEvent::Sending { 0: f0 } => { }
        grid::cli::view::PushEvent::Waits { node: f0, round: f1, summons: f2, waits: f3 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<grid::push::SendReason>(f2); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::cli::view::WaitView>>(f3); }
        grid::cli::view::PushEvent::Retrying { node: f0, attempt: f1, why: f2 } => { is::<grid::types::NodeName>(f0); is::<u32>(f1); is::<String>(f2); }
        grid::cli::view::PushEvent::Step { node: f0, step: f1, service: f2 } => { is::<grid::types::NodeName>(f0); is::<String>(f1); is::<Option<grid::types::ServiceName>>(f2); }
        grid::cli::view::PushEvent::Output { node: f0, service: f1, line: f2 } => { is::<grid::types::NodeName>(f0); is::<grid::types::ServiceName>(f1); is::<String>(f2); }
        grid::cli::view::PushEvent::Sent { node: f0, round: f1, milliseconds: f2, applied: f3 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<u64>(f2); is::<grid::cli::view::AppliedView>(f3); }
        grid::cli::view::PushEvent::Contacted { node: f0, applied: f1 } => { is::<grid::types::NodeName>(f0); is::<grid::cli::view::AppliedView>(f1); }
        grid::cli::view::PushEvent::Emptied { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::PushEvent::KeptBack { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::cli::view::PushEvent::Failed { node: f0, round: f1, problem: f2 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<grid::cli::view::ProblemView>(f2); }
        grid::cli::view::PushEvent::Ended { 0: f0 } => { is::<Box<grid::cli::view::PushSummary>>(f0); }
    } }
    fn of_(a0: &grid::push::Event, a1: u64, a2: bool) -> Option<grid::cli::view::PushEvent> { <grid::cli::view::PushEvent>::of(a0, a1, a2) }
    fn traits() where grid::cli::view::PushEvent: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::PushSummary) { match value {
        grid::cli::view::PushSummary { push: f0, dry_run: f1, verdict: f2, exit: f3, rounds: f4, minted: f5, sent: f6, failed: f7, on_hold: f8, waiting: f9, revoked: f10, renewals: f11, behind: f12, rolled_back: f13, out_of_rounds: f14, undeclared: f15, keeps: f16, left_behind: f17, kept_back: f18, current: f19, rollouts: f20 } => { is::<u64>(f0); is::<bool>(f1); is::<grid::push::Verdict>(f2); is::<u8>(f3); is::<usize>(f4); is::<usize>(f5); is::<std::collections::BTreeSet<grid::types::NodeName>>(f6); is::<std::collections::BTreeMap<grid::types::NodeName, grid::cli::view::ProblemView>>(f7); is::<std::collections::BTreeMap<grid::types::NodeName, grid::cli::view::HeldView>>(f8); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeMap<grid::types::ServiceName, grid::cli::view::WaitingView>>>(f9); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::types::ServiceName>>>(f10); is::<std::collections::BTreeMap<grid::types::NodeName, grid::compose::rules::identities::Renewal>>(f11); is::<std::collections::BTreeMap<grid::types::NodeName, Vec<grid::push::Reason>>>(f12); is::<std::collections::BTreeSet<grid::types::NodeName>>(f13); is::<std::collections::BTreeSet<grid::types::NodeName>>(f14); is::<std::collections::BTreeMap<grid::types::NodeName, String>>(f15); is::<std::collections::BTreeMap<grid::types::NodeName, grid::compose::rules::services::Kept>>(f16); is::<std::collections::BTreeMap<grid::types::NodeName, Vec<String>>>(f17); is::<std::collections::BTreeSet<grid::types::NodeName>>(f18); is::<usize>(f19); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::push::RolloutStatus>>(f20); }
    } }
    fn of_(a0: grid::push::Report, a1: bool) -> grid::cli::view::PushSummary { <grid::cli::view::PushSummary>::of(a0, a1) }
    fn traits() where grid::cli::view::PushSummary: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ReportStatus) { match value {
        grid::cli::view::ReportStatus::Acknowledged => { }
        grid::cli::view::ReportStatus::Waits => { }
        grid::cli::view::ReportStatus::GivenUp => { }
    } }
    fn traits() where grid::cli::view::ReportStatus: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ReportView) { match value {
        grid::cli::view::ReportView { epoch: f0, reports: f1, why: f2 } => { is::<grid::evidence::Epoch>(f0); is::<Vec<grid::cli::view::ReportedView>>(f1); is::<Option<String>>(f2); }
    } }
    fn traits() where grid::cli::view::ReportView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::ReportedView) { match value {
        grid::cli::view::ReportedView { what: f0, epoch: f1, sequence: f2, rejected: f3, clean: f4 } => { is::<grid::cli::view::ReportStatus>(f0); is::<grid::evidence::Epoch>(f1); is::<Option<String>>(f2); is::<String>(f3); is::<bool>(f4); }
    } }
    fn sent_(a0: &grid::evidence::Report, a1: grid::cli::view::ReportStatus) -> grid::cli::view::ReportedView { <grid::cli::view::ReportedView>::sent(a0, a1) }
    fn waiting_(a0: &grid::evidence::reporter::PendingReport) -> grid::cli::view::ReportedView { <grid::cli::view::ReportedView>::waiting(a0) }
    fn traits() where grid::cli::view::ReportedView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::SignalView) { match value {
        grid::cli::view::SignalView { site: f0, provider: f1, metric: f2, labels: f3, value: f4, age_ms: f5 } => { is::<grid::types::NodeName>(f0); is::<String>(f1); is::<String>(f2); is::<std::collections::BTreeMap<String, String>>(f3); is::<f64>(f4); is::<u64>(f5); }
    } }
    fn traits() where grid::cli::view::SignalView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::SignalsView) { match value {
        grid::cli::view::SignalsView { site: f0, signals: f1, left_out: f2 } => { is::<grid::types::NodeName>(f0); is::<Vec<grid::cli::view::SignalView>>(f1); is::<std::collections::BTreeMap<String, u64>>(f2); }
    } }
    fn traits() where grid::cli::view::SignalsView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::SiteDiffView) { match value {
        grid::cli::view::SiteDiffView { node: f0, effect: f1, why: f2, live: f3, first: f4, hold: f5, uncertain: f6 } => { is::<grid::types::NodeName>(f0); is::<grid::cli::view::SiteEffect>(f1); is::<Vec<String>>(f2); is::<Vec<String>>(f3); is::<Vec<grid::types::NodeName>>(f4); is::<Option<String>>(f5); is::<bool>(f6); }
    } }
    fn traits() where grid::cli::view::SiteDiffView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::SiteEffect) { match value {
        grid::cli::view::SiteEffect::Restarts => { }
        grid::cli::view::SiteEffect::Live => { }
        grid::cli::view::SiteEffect::Comes => { }
        grid::cli::view::SiteEffect::Leaves => { }
        grid::cli::view::SiteEffect::Unknown => { }
    } }
    fn traits() where grid::cli::view::SiteEffect: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::SitesDiffView) { match value {
        grid::cli::view::SitesDiffView { sites: f0 } => { is::<Vec<grid::cli::view::SiteDiffView>>(f0); }
    } }
    fn traits() where grid::cli::view::SitesDiffView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::StatusView) { match value {
        grid::cli::view::StatusView { mesh: f0, push: f1, running: f2, to_be_taken_out: f3, signals_cross: f4, authority: f5, machines: f6, rollouts: f7 } => { is::<grid::types::MeshName>(f0); is::<u64>(f1); is::<Option<grid::store::Holder>>(f2); is::<Vec<String>>(f3); is::<Option<bool>>(f4); is::<Option<grid::cli::view::AuthorityView>>(f5); is::<Vec<grid::cli::view::MachineView>>(f6); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::push::RolloutStatus>>(f7); }
    } }
    fn traits() where grid::cli::view::StatusView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::UnfinishedPush) { match value {
        grid::cli::view::UnfinishedPush::Runs => { }
        grid::cli::view::UnfinishedPush::KilledOrLost => { }
    } }
    fn traits() where grid::cli::view::UnfinishedPush: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::WaitView) { match value {
        grid::cli::view::WaitView::Grant { providers: f0 } => { is::<std::collections::BTreeSet<grid::types::ServiceName>>(f0); }
        grid::cli::view::WaitView::Removal { nodes: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
    } }
    fn traits() where grid::cli::view::WaitView: Clone + From<&'static grid::compose::rules::services::Wait> + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::cli::view::WaitingView) { match value {
        grid::cli::view::WaitingView { wait: f0, blocked: f1 } => { is::<grid::cli::view::WaitView>(f0); is::<std::collections::BTreeMap<grid::types::ServiceName, Vec<grid::cli::view::BlockerView>>>(f1); }
    } }
    fn new_(a0: &grid::compose::rules::services::Wait, a1: &std::collections::BTreeMap<grid::types::ServiceName, std::collections::BTreeSet<grid::push::Blocker>>) -> grid::cli::view::WaitingView { <grid::cli::view::WaitingView>::new(a0, a1) }
    fn traits() where grid::cli::view::WaitingView: Clone + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn schemas_() -> Vec<(&'static str, schemars::Schema)> { grid::cli::view::schemas() } };
const _: () = { fn ci_job_() -> Option<String> { grid::cli::who::ci_job() } };
const _: () = { fn user_() -> String { grid::cli::who::user() } };
const _: () = {
    fn shape(value: &grid::compose::ComposeError) { match value {
        grid::compose::ComposeError::NoNode { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::compose::ComposeError::TooLong { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::compose::ComposeError::Source { service: f0, source: f1 } => { is::<grid::types::ServiceName>(f0); is::<grid::compose::sources::SourceError>(f1); }
        grid::compose::ComposeError::Template { service: f0, source: f1 } => { is::<grid::types::ServiceName>(f0); is::<Box<grid::kinds::TemplateError>>(f1); }
        grid::compose::ComposeError::Kind { service: f0, source: f1 } => { is::<grid::types::ServiceName>(f0); is::<grid::kinds::KindError>(f1); }
        grid::compose::ComposeError::OtherKind { 0: f0 } => { is::<grid::compose::rules::kind_change::KindChange>(f0); }
        grid::compose::ComposeError::Leaving { service: f0, why: f1 } => { is::<grid::types::ServiceName>(f0); is::<String>(f1); }
        grid::compose::ComposeError::Site { node: f0, why: f1 } => { is::<String>(f0); is::<String>(f1); }
        grid::compose::ComposeError::Path { service: f0, path: f1, source: f2 } => { is::<grid::types::ServiceName>(f0); is::<String>(f1); is::<grid::types::PathError>(f2); }
        grid::compose::ComposeError::Environment { service: f0, source: f1 } => { is::<grid::types::ServiceName>(f0); is::<grid::compose::environment::EnvironmentError>(f1); }
    } }
    fn remedy_<'this>(a0: &'this grid::compose::ComposeError) -> String { <grid::compose::ComposeError>::remedy(a0) }
    fn traits() where grid::compose::ComposeError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::compose::Composer) { match value {
        grid::compose::Composer { .. } => { }
    } }
    fn new_(a0: &grid::mesh::Mesh, a1: std::sync::Arc<dyn grid::compose::sources::Sources>) -> grid::compose::Composer { <grid::compose::Composer>::new(a0, a1) }
    fn compose_<'this>(a0: &'this grid::compose::Composer, a1: &grid::compose::World<'_>, a2: &grid::types::NodeName) -> Result<grid::compose::Composition, grid::compose::ComposeError> { <grid::compose::Composer>::compose(a0, a1, a2) }
    fn release_<'this>(a0: &'this grid::compose::Composer, a1: &grid::compose::World<'_>, a2: &grid::types::NodeName) -> Result<(grid::state::Release, grid::compose::rules::services::Outline), grid::compose::ComposeError> { <grid::compose::Composer>::release(a0, a1, a2) }
    fn traits() where grid::compose::Composer: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::Composition) { match value {
        grid::compose::Composition { bundle: f0, outline: f1 } => { is::<grid::state::bundle::Bundle>(f0); is::<grid::compose::rules::services::Outline>(f1); }
    } }
    fn traits() where grid::compose::Composition: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape<'a>(value: &grid::compose::World<'a>) { match value {
        grid::compose::World { mesh: f0, provisions: f1, fleet: f2, uses: f3, identities: f4, .. } => { is::<&'a grid::mesh::Mesh>(f0); is::<&'a grid::provision::Provisions>(f1); is::<&'a grid::state::sent::Fleet>(f2); is::<grid::compose::rules::uses::Uses<'a>>(f3); is::<&'a grid::provision::Identities>(f4); }
    } }
    fn new_<'a>(a0: &'a grid::mesh::Mesh, a1: &'a grid::provision::Provisions, a2: &'a grid::state::sent::Fleet) -> grid::compose::World<'a> { grid::compose::World::new(a0, a1, a2) }
    fn with_identities_<'a>(a0: grid::compose::World<'a>, a1: &'a grid::provision::Identities) -> grid::compose::World<'a> { grid::compose::World::with_identities(a0, a1) }
    fn services_on_<'this, 'a>(a0: &'this grid::compose::World<'a>, a1: &grid::types::NodeName) -> impl Iterator<Item = &'a grid::mesh::Service> { grid::compose::World::services_on(a0, a1) }
    fn is_elsewhere_<'this, 'a>(a0: &'this grid::compose::World<'a>, a1: &grid::types::NodeName) -> bool { grid::compose::World::is_elsewhere(a0, a1) }
    fn is_uncertain_<'this, 'a>(a0: &'this grid::compose::World<'a>, a1: &grid::types::NodeName) -> bool { grid::compose::World::is_uncertain(a0, a1) }
    fn machine_<'this, 'a>(a0: &'this grid::compose::World<'a>, a1: &grid::types::NodeName) -> &'a grid::state::sent::Machine { grid::compose::World::machine(a0, a1) }
    fn traits() where grid::compose::World<'static>: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::environment::EnvironmentError) { match value {
        grid::compose::environment::EnvironmentError::ControlCharacter { name: f0, provider: f1 } => { is::<String>(f0); is::<grid::types::ServiceName>(f1); }
        grid::compose::environment::EnvironmentError::Ambiguous { name: f0, providers: f1 } => { is::<String>(f0); is::<Box<(grid::types::ServiceName, grid::types::ServiceName)>>(f1); }
    } }
    fn traits() where grid::compose::environment::EnvironmentError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn write_(a0: &std::collections::BTreeMap<grid::types::ServiceName, grid::kinds::Binding>) -> Result<Option<zeroize::Zeroizing<String>>, grid::compose::environment::EnvironmentError> { grid::compose::environment::write(a0) } };
const _: () = { fn alias<'a>(value: &grid::compose::parts::FilesByPath<'a>) { is::<std::collections::BTreeMap<&'a grid::types::ReleasePath, &'a grid::state::manifest::FileEntry>>(value) } };
const _: () = {
    fn shape<'a>(value: &grid::compose::parts::Parts<'a>) { match value {
        grid::compose::parts::Parts { own: f0, commands: f1, list: f2, bound: f3 } => { is::<grid::compose::parts::FilesByPath<'a>>(f0); is::<grid::compose::parts::FilesByPath<'a>>(f1); is::<grid::compose::parts::FilesByPath<'a>>(f2); is::<grid::compose::parts::FilesByPath<'a>>(f3); }
    } }
    fn of_<'a>(a0: &grid::types::ServiceName, a1: &'a grid::state::manifest::ServiceManifest, a2: bool) -> grid::compose::parts::Parts<'a> { grid::compose::parts::Parts::of(a0, a1, a2) }
    fn traits() where grid::compose::parts::Parts<'static>: Default + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_STORED_BYTES_() { is::<u64>(&grid::compose::render::MAX_STORED_BYTES); } };
const _: () = {
    fn shape(value: &grid::compose::resources::ResourceError) { match value {
        grid::compose::resources::ResourceError::NoIdentity { 0: f0 } => { is::<Vec<grid::types::NodeName>>(f0); }
        grid::compose::resources::ResourceError::Pins { site: f0, count: f1 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); }
        grid::compose::resources::ResourceError::Key { site: f0, why: f1 } => { is::<grid::types::NodeName>(f0); is::<grid::provision::certificate::CertificateError>(f1); }
    } }
    fn traits() where grid::compose::resources::ResourceError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn all_have_identities_(a0: &grid::compose::World<'_>) -> Result<(), grid::compose::resources::ResourceError> { grid::compose::resources::all_have_identities(a0) } };
const _: () = { fn resources_(a0: &grid::compose::World<'_>, a1: &grid::mesh::Resources, a2: Option<&grid::mesh::Node>) -> Result<Vec<serde_json::Value>, grid::compose::resources::ResourceError> { grid::compose::resources::resources(a0, a1, a2) } };
const _: () = { fn secrets_(a0: &grid::compose::World<'_>, a1: &grid::mesh::Resources, a2: &grid::mesh::Node, a3: grid::kube::secret::Notation) -> Result<Vec<grid::types::Secret>, grid::compose::resources::ResourceError> { grid::compose::resources::secrets(a0, a1, a2, a3) } };
const _: () = { fn acknowledged_on_<'a>(a0: &'a grid::compose::World<'_>, a1: &grid::types::ServiceName, a2: &grid::types::NodeName) -> Option<grid::state::sent::AcknowledgedGrants<'a>> { grid::compose::rules::bindings::acknowledged_on(a0, a1, a2) } };
const _: () = { fn bind_(a0: &grid::compose::World<'_>, a1: &grid::types::ServiceName, a2: &grid::mesh::Service, a3: &grid::mesh::Consumption, a4: &grid::types::NodeName, a5: &std::collections::BTreeMap<grid::types::ServiceName, grid::compose::rules::services::Placed>) -> Option<grid::state::manifest::Bound> { grid::compose::rules::bindings::bind(a0, a1, a2, a3, a4, a5) } };
const _: () = { fn declared_(a0: &grid::mesh::Service, a1: &grid::mesh::Consumption, a2: &grid::provision::Provision) -> grid::state::manifest::Grant { grid::compose::rules::bindings::declared(a0, a1, a2) } };
const _: () = { fn outdated_(a0: &grid::compose::World<'_>, a1: &grid::compose::rules::services::Outline) -> std::collections::BTreeMap<grid::types::ServiceName, std::collections::BTreeSet<grid::types::ServiceName>> { grid::compose::rules::bindings::outdated(a0, a1) } };
const _: () = { fn locked_out_services_(a0: &grid::compose::World<'_>, a1: &grid::types::NodeName, a2: &grid::state::Release) -> std::collections::BTreeSet<(grid::types::Digest, grid::types::ServiceName)> { grid::compose::rules::closed_accounts::locked_out_services(a0, a1, a2) } };
const _: () = { fn list_(a0: &grid::compose::World<'_>, a1: &grid::types::ServiceName) -> grid::state::manifest::Grants { grid::compose::rules::grants::list(a0, a1) } };
const _: () = { fn wanted_(a0: &grid::mesh::Mesh, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName, a3: bool) -> Option<grid::kinds::Wants> { grid::compose::rules::grants::wanted(a0, a1, a2, a3) } };
const _: () = {
    fn shape(value: &grid::compose::rules::identities::CaRenewalBlocker) { match value {
        grid::compose::rules::identities::CaRenewalBlocker::UnderWay => { }
        grid::compose::rules::identities::CaRenewalBlocker::Unseen { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
    } }
    fn traits() where grid::compose::rules::identities::CaRenewalBlocker: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::rules::identities::IdentityStatus) { match value {
        grid::compose::rules::identities::IdentityStatus { number: f0, expires: f1, renewal: f2 } => { is::<u32>(f0); is::<jiff::civil::Date>(f1); is::<Option<grid::compose::rules::identities::Renewal>>(f2); }
    } }
    fn traits() where grid::compose::rules::identities::IdentityStatus: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::rules::identities::Renewal) { match value {
        grid::compose::rules::identities::Renewal { number: f0, waits_for: f1, goes_on: f2 } => { is::<u32>(f0); is::<std::collections::BTreeSet<grid::types::NodeName>>(f1); is::<jiff::civil::Date>(f2); }
    } }
    fn traits() where grid::compose::rules::identities::Renewal: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::rules::identities::Slowest) { match value {
        grid::compose::rules::identities::Slowest { .. } => { }
    } }
    fn of_(a0: &grid::compose::World<'_>) -> grid::compose::rules::identities::Slowest { <grid::compose::rules::identities::Slowest>::of(a0) }
    fn traits() where grid::compose::rules::identities::Slowest: Default + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn authorities_<'a>(a0: &grid::compose::World<'a>) -> Vec<&'a grid::provision::Authority> { grid::compose::rules::identities::authorities(a0) } };
const _: () = { fn blocking_(a0: &grid::compose::World<'_>, a1: &grid::types::NodeName) -> std::collections::BTreeSet<grid::types::NodeName> { grid::compose::rules::identities::blocking(a0, a1) } };
const _: () = { fn ca_renewal_blocker_(a0: &grid::compose::World<'_>) -> Option<grid::compose::rules::identities::CaRenewalBlocker> { grid::compose::rules::identities::ca_renewal_blocker(a0) } };
const _: () = { fn identity_<'a>(a0: &grid::compose::World<'a>, a1: &grid::types::NodeName) -> Option<&'a grid::provision::Identity> { grid::compose::rules::identities::identity(a0, a1) } };
const _: () = { fn in_use_(a0: &grid::state::sent::Machine) -> std::collections::BTreeSet<u32> { grid::compose::rules::identities::in_use(a0) } };
const _: () = { fn lacks_identity_(a0: &grid::compose::World<'_>, a1: &grid::types::NodeName) -> bool { grid::compose::rules::identities::lacks_identity(a0, a1) } };
const _: () = { fn needed_(a0: &grid::mesh::Mesh, a1: &grid::state::sent::Machine, a2: &grid::types::NodeName, a3: &grid::provision::SiteIdentity) -> std::collections::BTreeSet<u32> { grid::compose::rules::identities::needed(a0, a1, a2, a3) } };
const _: () = { fn needs_(a0: &grid::compose::World<'_>, a1: jiff::civil::Date) -> Vec<(grid::types::NodeName, grid::provision::Need)> { grid::compose::rules::identities::needs(a0, a1) } };
const _: () = { fn needs_authority_(a0: &grid::compose::World<'_>, a1: jiff::civil::Date) -> bool { grid::compose::rules::identities::needs_authority(a0, a1) } };
const _: () = { fn pins_(a0: &grid::compose::World<'_>, a1: &grid::mesh::Node) -> (std::collections::BTreeSet<grid::types::Digest>, u64) { grid::compose::rules::identities::pins(a0, a1) } };
const _: () = { fn statuses_(a0: &grid::compose::World<'_>) -> std::collections::BTreeMap<grid::types::NodeName, grid::compose::rules::identities::IdentityStatus> { grid::compose::rules::identities::statuses(a0) } };
const _: () = { fn trusted_serial_(a0: &grid::state::sent::Machine) -> Option<u64> { grid::compose::rules::identities::trusted_serial(a0) } };
const _: () = {
    fn shape(value: &grid::compose::rules::kind_change::KindChange) { match value {
        grid::compose::rules::kind_change::KindChange { provider: f0, was: f1, now: f2, consumers: f3, unused_on: f4 } => { is::<grid::types::ServiceName>(f0); is::<&'static str>(f1); is::<&'static str>(f2); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f3); is::<Option<grid::types::NodeName>>(f4); }
    } }
    fn remedy_<'this>(a0: &'this grid::compose::rules::kind_change::KindChange) -> String { <grid::compose::rules::kind_change::KindChange>::remedy(a0) }
    fn traits() where grid::compose::rules::kind_change::KindChange: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn account_endpoint_(a0: &grid::mesh::Mesh, a1: &grid::mesh::Service, a2: &grid::types::NodeName) -> Option<grid::kinds::Endpoint> { grid::compose::rules::provider_handover::account_endpoint(a0, a1, a2) } };
const _: () = { fn closes_<'a>(a0: &'a grid::state::sent::Machine, a1: &'a grid::state::manifest::Manifest, a2: &'a std::collections::BTreeSet<grid::types::ServiceName>) -> impl Iterator<Item = (&'a grid::types::ServiceName, &'a grid::state::manifest::ServiceManifest)> { grid::compose::rules::provider_handover::closes(a0, a1, a2) } };
const _: () = { fn continuing_providers_(a0: &grid::compose::World<'_>, a1: &grid::types::NodeName, a2: bool) -> std::collections::BTreeSet<grid::types::ServiceName> { grid::compose::rules::provider_handover::continuing_providers(a0, a1, a2) } };
const _: () = { fn may_be_shared_(a0: &grid::state::manifest::ServiceManifest) -> bool { grid::compose::rules::provider_handover::may_be_shared(a0) } };
const _: () = { fn alias(value: &grid::compose::rules::services::Kept) { is::<std::collections::BTreeMap<grid::types::ServiceName, std::collections::BTreeSet<grid::types::ServiceName>>>(value) } };
const _: () = {
    fn shape(value: &grid::compose::rules::services::Outline) { match value {
        grid::compose::rules::services::Outline { services: f0, waits: f1, revoked: f2, keeps: f3 } => { is::<std::collections::BTreeMap<grid::types::ServiceName, grid::compose::rules::services::Placed>>(f0); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::compose::rules::services::Wait>>(f1); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f2); is::<grid::compose::rules::services::Kept>(f3); }
    } }
    fn traits() where grid::compose::rules::services::Outline: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::rules::services::Placed) { match value {
        grid::compose::rules::services::Placed::Declared { bindings: f0, grants: f1 } => { is::<std::collections::BTreeMap<grid::types::ServiceName, grid::state::manifest::Bound>>(f0); is::<Option<grid::state::manifest::Grants>>(f1); }
        grid::compose::rules::services::Placed::Kept { grants: f0 } => { is::<Option<grid::state::manifest::Grants>>(f0); }
    } }
    fn grants_<'this>(a0: &'this grid::compose::rules::services::Placed) -> Option<&'this grid::state::manifest::Grants> { <grid::compose::rules::services::Placed>::grants(a0) }
    fn traits() where grid::compose::rules::services::Placed: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::rules::services::Wait) { match value {
        grid::compose::rules::services::Wait::Grant { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::ServiceName>>(f0); }
        grid::compose::rules::services::Wait::Removal { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
    } }
    fn traits() where grid::compose::rules::services::Wait: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn has_revoked_account_(a0: &grid::compose::World<'_>, a1: &grid::mesh::Service) -> bool { grid::compose::rules::services::has_revoked_account(a0, a1) } };
const _: () = { fn is_kept_there_(a0: &grid::compose::World<'_>, a1: &grid::types::ServiceName, a2: &grid::types::NodeName) -> bool { grid::compose::rules::services::is_kept_there(a0, a1, a2) } };
const _: () = { fn outline_(a0: &grid::compose::World<'_>, a1: &grid::types::NodeName) -> grid::compose::rules::services::Outline { grid::compose::rules::services::outline(a0, a1) } };
const _: () = { fn revoked_accounts_(a0: &grid::compose::World<'_>, a1: &grid::mesh::Service) -> impl Iterator<Item = grid::provision::ProvisionId> { grid::compose::rules::services::revoked_accounts(a0, a1) } };
const _: () = {
    fn shape<'a>(value: &grid::compose::rules::uses::Uses<'a>) { match value {
        grid::compose::rules::uses::Uses { .. } => { }
    } }
    fn of_<'a>(a0: &'a grid::state::sent::Fleet) -> grid::compose::rules::uses::Uses<'a> { grid::compose::rules::uses::Uses::of(a0) }
    fn accounts_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName) -> impl std::iter::DoubleEndedIterator<Item = &'this (grid::types::Generation, &'a grid::kinds::Wants)> { grid::compose::rules::uses::Uses::accounts(a0, a1, a2) }
    fn consumers_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName) -> impl Iterator<Item = (&'a grid::types::ServiceName, &'this [(grid::types::Generation, &'a grid::kinds::Wants)])> { grid::compose::rules::uses::Uses::consumers(a0, a1) }
    fn holders_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName) -> impl Iterator<Item = &'a grid::types::NodeName> { grid::compose::rules::uses::Uses::holders(a0, a1) }
    fn is_bound_to_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName) -> bool { grid::compose::rules::uses::Uses::is_bound_to(a0, a1) }
    fn is_machine_in_use_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName, a2: &grid::types::NodeName) -> bool { grid::compose::rules::uses::Uses::is_machine_in_use(a0, a1, a2) }
    fn users_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName, a2: &grid::types::NodeName) -> impl Iterator<Item = &'a grid::types::ServiceName> { grid::compose::rules::uses::Uses::users(a0, a1, a2) }
    fn is_kept_<'this, 'a>(a0: &'this grid::compose::rules::uses::Uses<'a>, a1: &grid::types::ServiceName, a2: &grid::types::NodeName, a3: impl Fn(&grid::types::NodeName, &grid::types::ServiceName) -> bool) -> bool { grid::compose::rules::uses::Uses::is_kept(a0, a1, a2, a3) }
    fn traits() where grid::compose::rules::uses::Uses<'static>: Clone + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn AUTHORITIES_() { is::<&str>(&grid::compose::site::AUTHORITIES); } };
const _: () = { fn CERTIFICATE_() { is::<&str>(&grid::compose::site::CERTIFICATE); } };
const _: () = { fn CONFIG_() { is::<&str>(&grid::compose::site::CONFIG); } };
const _: () = {
    fn shape(value: &grid::compose::site::DesiredSite) { match value {
        grid::compose::site::DesiredSite { config: f0, certificate: f1, peers: f2, authorities: f3 } => { is::<grid::signals::site::Site>(f0); is::<Option<grid::types::Digest>>(f1); is::<grid::types::Digest>(f2); is::<grid::types::Digest>(f3); }
    } }
    fn traits() where grid::compose::site::DesiredSite: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn KEY_() { is::<&str>(&grid::compose::site::KEY); } };
const _: () = { fn PEERS_() { is::<&str>(&grid::compose::site::PEERS); } };
const _: () = {
    fn shape(value: &grid::compose::site::Shared) { match value {
        grid::compose::site::Shared { .. } => { }
    } }
    fn traits() where grid::compose::site::Shared: Send + Sync + std::fmt::Debug {}
};
const _: () = { fn authorities_pem_(a0: &grid::compose::World<'_>) -> String { grid::compose::site::authorities_pem(a0) } };
const _: () = { fn file_<'a>(a0: &'a grid::state::manifest::Manifest, a1: &str) -> Option<&'a grid::state::manifest::FileEntry> { grid::compose::site::file(a0, a1) } };
const _: () = { fn peers_(a0: &grid::compose::World<'_>) -> Result<grid::signals::site::Peers, grid::compose::ComposeError> { grid::compose::site::peers(a0) } };
const _: () = { fn wanted_(a0: &grid::compose::World<'_>, a1: &grid::mesh::Node) -> Result<Option<grid::compose::site::DesiredSite>, grid::compose::ComposeError> { grid::compose::site::wanted(a0, a1) } };
const _: () = {
    fn shape(value: &grid::compose::sources::SourceError) { match value {
        grid::compose::sources::SourceError { what: f0, why: f1, remedy: f2 } => { is::<String>(f0); is::<String>(f1); is::<Option<String>>(f2); }
    } }
    fn remedy_<'this>(a0: &'this grid::compose::sources::SourceError) -> String { <grid::compose::sources::SourceError>::remedy(a0) }
    fn traits() where grid::compose::sources::SourceError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::compose::sources::SourceFile) { match value {
        grid::compose::sources::SourceFile { digest: f0, size: f1, bytes: f2 } => { is::<grid::types::Digest>(f0); is::<u64>(f1); is::<Option<std::sync::Arc<zeroize::Zeroizing<Vec<u8>>>>>(f2); }
    } }
    fn traits() where grid::compose::sources::SourceFile: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::compose::sources::Sources> grid::compose::sources::Sources for Minimal<T> where Self: Send + Sync {
        fn template(self: &Self, _: &camino::Utf8Path) -> Result<String, grid::compose::sources::SourceError> { loop {} }
        fn file(self: &Self, _: &camino::Utf8Path) -> Result<grid::compose::sources::SourceFile, grid::compose::sources::SourceError> { loop {} }
        fn secret(self: &Self, _: &grid::types::SecretName) -> Result<grid::types::Secret, grid::compose::sources::SourceError> { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::compose::sources::Sources> grid::compose::sources::Sources for Complete<T> where Self: Send + Sync {
        fn template(self: &Self, _: &camino::Utf8Path) -> Result<String, grid::compose::sources::SourceError> { loop {} }
        fn file(self: &Self, _: &camino::Utf8Path) -> Result<grid::compose::sources::SourceFile, grid::compose::sources::SourceError> { loop {} }
        fn secret(self: &Self, _: &grid::types::SecretName) -> Result<grid::types::Secret, grid::compose::sources::SourceError> { loop {} }
        fn included(self: &Self, _: &camino::Utf8Path) -> Result<String, grid::compose::sources::SourceError> { loop {} }
        fn place(self: &Self, _: &camino::Utf8Path) -> camino::Utf8PathBuf { loop {} }
        fn chunk_list(self: &Self, _: &camino::Utf8Path, _: usize) -> Option<std::sync::Arc<zeroize::Zeroizing<Vec<u8>>>> { loop {} }
        fn is_private(self: &Self, _: &camino::Utf8Path) -> bool { loop {} }
        fn variables(self: &Self) -> std::sync::Arc<grid::mesh::Variables> { loop {} }
        fn policies(self: &Self) -> std::sync::Arc<grid::mesh::DeployPolicies> { loop {} }
        fn extensions(self: &Self) -> std::sync::Arc<grid::mesh::Extensions> { loop {} }
        fn told_secrets(self: &Self) -> Vec<grid::types::Secret> { loop {} }
    }
    fn object(_: &dyn grid::compose::sources::Sources) {}
};
const _: () = { fn escapes_directory_(a0: &camino::Utf8Path) -> bool { grid::compose::sources::escapes_directory(a0) } };
const _: () = {
    fn shape(value: &grid::compose::templates::Rendered) { match value {
        grid::compose::templates::Rendered { text: f0, holds_secret: f1 } => { is::<zeroize::Zeroizing<String>>(f0); is::<bool>(f1); }
    } }
    fn traits() where grid::compose::templates::Rendered: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::templates::SyntaxError) { match value {
        grid::compose::templates::SyntaxError { line: f0, range: f1, why: f2 } => { is::<usize>(f0); is::<Option<std::ops::Range<usize>>>(f1); is::<String>(f2); }
    } }
    fn traits() where grid::compose::templates::SyntaxError: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::templates::Templates) { match value {
        grid::compose::templates::Templates { .. } => { }
    } }
    fn new_(a0: &grid::mesh::Mesh, a1: std::sync::Arc<dyn grid::compose::sources::Sources>) -> grid::compose::templates::Templates { <grid::compose::templates::Templates>::new(a0, a1) }
    fn render_<'this>(a0: &'this grid::compose::templates::Templates, a1: &str, a2: Vec<grid::types::SecretName>, a3: &grid::mesh::Node, a4: &grid::mesh::Service, a5: &std::collections::BTreeMap<grid::types::ServiceName, grid::kinds::Binding>) -> Result<grid::compose::templates::Rendered, grid::kinds::TemplateError> { <grid::compose::templates::Templates>::render(a0, a1, a2, a3, a4, a5) }
    fn traits() where grid::compose::templates::Templates: Send + Sync + std::fmt::Debug {}
};
const _: () = { fn looks_like_template_(a0: &str) -> bool { grid::compose::templates::looks_like_template(a0) } };
const _: () = { fn parse_(a0: &str) -> Result<(), grid::compose::templates::SyntaxError> { grid::compose::templates::parse(a0) } };
const _: () = { fn uses_template_variables_(a0: &str) -> bool { grid::compose::templates::uses_template_variables(a0) } };
const _: () = {
    fn shape(value: &grid::compose::validate::BindingError) { match value {
        grid::compose::validate::BindingError { provider: f0, consumer: f1, why: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<grid::kinds::KindError>(f2); }
    } }
    fn traits() where grid::compose::validate::BindingError: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::compose::validate::TemplateReport) { match value {
        grid::compose::validate::TemplateReport { wrong: f0, bindings: f1, unreached: f2, names_nobody: f3 } => { is::<Vec<grid::kinds::TemplateError>>(f0); is::<Vec<grid::compose::validate::BindingError>>(f1); is::<Vec<grid::kinds::TemplateError>>(f2); is::<Vec<grid::types::ServiceName>>(f3); }
    } }
    fn traits() where grid::compose::validate::TemplateReport: Clone + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn templates_(a0: &grid::mesh::Mesh, a1: &std::sync::Arc<dyn grid::compose::sources::Sources>) -> grid::compose::validate::TemplateReport { grid::compose::validate::templates(a0, a1) } };
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::delivery::ActivationHook> grid::delivery::ActivationHook for Minimal<T> where Self: std::fmt::Debug + Send + Sync {
        fn pause(self: &Self, _: &grid::delivery::SendRequest) -> std::time::Duration { loop {} }
        fn before_activation(self: &Self, _: &grid::delivery::SendRequest) -> Result<(), String> { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::delivery::ActivationHook> grid::delivery::ActivationHook for Complete<T> where Self: std::fmt::Debug + Send + Sync {
        fn pause(self: &Self, _: &grid::delivery::SendRequest) -> std::time::Duration { loop {} }
        fn before_activation(self: &Self, _: &grid::delivery::SendRequest) -> Result<(), String> { loop {} }
        fn before_disturbing(self: &Self, _: &grid::delivery::SendRequest, _: &std::collections::BTreeSet<grid::types::ServiceName>) -> Result<(), String> { loop {} }
    }
    fn object(_: &dyn grid::delivery::ActivationHook) {}
};
const _: () = {
    fn shape(value: &grid::delivery::Answer) { match value {
        grid::delivery::Answer::Holds { 0: f0 } => { is::<grid::delivery::RemoteState>(f0); }
        grid::delivery::Answer::Seen { 0: f0 } => { is::<grid::delivery::ProbeResult>(f0); }
        grid::delivery::Answer::KeptBack => { }
        grid::delivery::Answer::Unknown { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
    } }
    fn traits() where grid::delivery::Answer: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Applied) { match value {
        grid::delivery::Applied { bytes: f0, files: f1, loaded: f2, applied: f3, mended: f4, removed: f5, notes: f6 } => { is::<u64>(f0); is::<u64>(f1); is::<Vec<grid::types::ServiceName>>(f2); is::<Vec<grid::types::ServiceName>>(f3); is::<Vec<String>>(f4); is::<Vec<grid::types::ServiceName>>(f5); is::<Vec<String>>(f6); }
    } }
    fn has_mended_<'this>(a0: &'this grid::delivery::Applied) -> bool { <grid::delivery::Applied>::has_mended(a0) }
    fn traits() where grid::delivery::Applied: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::delivery::AskPassphrase> grid::delivery::AskPassphrase for Minimal<T> where Self: Send + Sync + std::fmt::Debug {
        fn ask(self: &Self, _: &std::path::Path, _: u32, _: std::time::Instant) -> Option<grid::types::Secret> { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::delivery::AskPassphrase> grid::delivery::AskPassphrase for Complete<T> where Self: Send + Sync + std::fmt::Debug {
        fn ask(self: &Self, _: &std::path::Path, _: u32, _: std::time::Instant) -> Option<grid::types::Secret> { loop {} }
        fn askpass_program(self: &Self) -> Option<std::path::PathBuf> { loop {} }
    }
    fn object(_: &dyn grid::delivery::AskPassphrase) {}
};
const _: () = {
    fn shape(value: &grid::delivery::CommandOutput) { match value {
        grid::delivery::CommandOutput { code: f0, output: f1, said: f2 } => { is::<u8>(f0); is::<Vec<u8>>(f1); is::<Vec<String>>(f2); }
    } }
    fn traits() where grid::delivery::CommandOutput: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::CourierSettings) { match value {
        grid::delivery::CourierSettings { parallel: f0, timeout: f1, ask_waits: f2, declaration_dir: f3, home: f4, attempts: f5, local_shell: f6, sender: f7, limit: f8, gate: f9, passphrases: f10 } => { is::<usize>(f0); is::<std::time::Duration>(f1); is::<std::time::Duration>(f2); is::<camino::Utf8PathBuf>(f3); is::<Option<std::path::PathBuf>>(f4); is::<u32>(f5); is::<Vec<String>>(f6); is::<String>(f7); is::<Option<std::time::Duration>>(f8); is::<grid::delivery::Gate>(f9); is::<Option<std::sync::Arc<dyn grid::delivery::AskPassphrase>>>(f10); }
    } }
    fn new_(a0: camino::Utf8PathBuf) -> grid::delivery::CourierSettings { <grid::delivery::CourierSettings>::new(a0) }
    fn identity_of_<'this>(a0: &'this grid::delivery::CourierSettings, a1: &grid::mesh::Node) -> Option<std::path::PathBuf> { <grid::delivery::CourierSettings>::identity_of(a0, a1) }
    fn traits() where grid::delivery::CourierSettings: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Couriers) { match value {
        grid::delivery::Couriers { .. } => { }
    } }
    fn new_(a0: grid::delivery::CourierSettings) -> grid::delivery::Couriers { <grid::delivery::Couriers>::new(a0) }
    fn with_ssh_fallback_(a0: grid::delivery::Couriers, a1: &grid::mesh::Loaded) -> grid::delivery::Couriers { <grid::delivery::Couriers>::with_ssh_fallback(a0, a1) }
    fn fallback_notes_<'this>(a0: &'this grid::delivery::Couriers) -> Vec<String> { <grid::delivery::Couriers>::fallback_notes(a0) }
    fn with_activation_hook_(a0: grid::delivery::Couriers, a1: std::sync::Arc<dyn grid::delivery::ActivationHook>) -> grid::delivery::Couriers { <grid::delivery::Couriers>::with_activation_hook(a0, a1) }
    fn command_<'this>(a0: &'this grid::delivery::Couriers, a1: &grid::delivery::Target, a2: &grid::delivery::RemoteCommand) -> Result<grid::delivery::CommandOutput, grid::delivery::Failure> { <grid::delivery::Couriers>::command(a0, a1, a2) }
    fn traits() where grid::delivery::Couriers: Clone + Send + Sync + grid::delivery::Dispatch + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::DeliveryEvent) { match value {
        grid::delivery::DeliveryEvent::Progress { 0: f0 } => { is::<grid::delivery::Progress>(f0); }
        grid::delivery::DeliveryEvent::Settled { 0: f0 } => { is::<grid::delivery::Outcome>(f0); }
        grid::delivery::DeliveryEvent::Answered { 0: f0 } => { is::<grid::delivery::Answer>(f0); }
        grid::delivery::DeliveryEvent::Lull => { }
    } }
    fn traits() where grid::delivery::DeliveryEvent: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::delivery::Dispatch> grid::delivery::Dispatch for Minimal<T> {
        fn send(self: &mut Self, _: Vec<grid::delivery::SendRequest>, _: &mut dyn FnMut(&grid::types::NodeName, grid::delivery::DeliveryEvent)) { loop {} }
        fn ask(self: &mut Self, _: Vec<grid::delivery::QueryRequest>, _: &mut dyn FnMut(&grid::types::NodeName, grid::delivery::DeliveryEvent)) { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::delivery::Dispatch> grid::delivery::Dispatch for Complete<T> {
        fn send(self: &mut Self, _: Vec<grid::delivery::SendRequest>, _: &mut dyn FnMut(&grid::types::NodeName, grid::delivery::DeliveryEvent)) { loop {} }
        fn ask(self: &mut Self, _: Vec<grid::delivery::QueryRequest>, _: &mut dyn FnMut(&grid::types::NodeName, grid::delivery::DeliveryEvent)) { loop {} }
        fn couriers(self: &Self) -> Option<&grid::delivery::Couriers> { loop {} }
    }
    fn object(_: &dyn grid::delivery::Dispatch) {}
};
const _: () = {
    fn shape(value: &grid::delivery::FailedStep) { match value {
        grid::delivery::FailedStep::Resolve => { }
        grid::delivery::FailedStep::Connect => { }
        grid::delivery::FailedStep::HostKey => { }
        grid::delivery::FailedStep::Authenticate => { }
        grid::delivery::FailedStep::Start => { }
        grid::delivery::FailedStep::Lock => { }
        grid::delivery::FailedStep::Source => { }
        grid::delivery::FailedStep::Unpack => { }
        grid::delivery::FailedStep::Verify => { }
        grid::delivery::FailedStep::Test => { }
        grid::delivery::FailedStep::Switch => { }
        grid::delivery::FailedStep::Install => { }
        grid::delivery::FailedStep::Load => { }
        grid::delivery::FailedStep::Apply => { }
        grid::delivery::FailedStep::Check => { }
        grid::delivery::FailedStep::Remove => { }
        grid::delivery::FailedStep::Receipt => { }
        grid::delivery::FailedStep::Migrate => { }
    } }
    fn runs_what_is_declared_(a0: grid::delivery::FailedStep) -> bool { <grid::delivery::FailedStep>::runs_what_is_declared(a0) }
    fn traits() where grid::delivery::FailedStep: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Failure) { match value {
        grid::delivery::Failure { step: f0, service: f1, cause: f2, output: f3, hint: f4 } => { is::<grid::delivery::FailedStep>(f0); is::<Option<grid::types::ServiceName>>(f1); is::<String>(f2); is::<Vec<String>>(f3); is::<Option<String>>(f4); }
    } }
    fn message_<'this>(a0: &'this grid::delivery::Failure) -> &'this str { <grid::delivery::Failure>::message(a0) }
    fn exact_step_<'this>(a0: &'this grid::delivery::Failure) -> Option<&'this str> { <grid::delivery::Failure>::exact_step(a0) }
    fn is_out_of_time_<'this>(a0: &'this grid::delivery::Failure) -> bool { <grid::delivery::Failure>::is_out_of_time(a0) }
    fn traits() where grid::delivery::Failure: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Gate) { match value {
        grid::delivery::Gate { .. } => { }
    } }
    fn shut_by_(a0: std::sync::Arc<std::sync::atomic::AtomicBool>) -> grid::delivery::Gate { <grid::delivery::Gate>::shut_by(a0) }
    fn while_allowed_(a0: grid::delivery::Gate, a1: impl Fn() -> bool + Send + Sync + 'static) -> grid::delivery::Gate { <grid::delivery::Gate>::while_allowed(a0, a1) }
    fn shut_<'this>(a0: &'this grid::delivery::Gate) { <grid::delivery::Gate>::shut(a0) }
    fn is_shut_<'this>(a0: &'this grid::delivery::Gate) -> bool { <grid::delivery::Gate>::is_shut(a0) }
    fn narrow_<'this>(a0: &'this grid::delivery::Gate) { <grid::delivery::Gate>::narrow(a0) }
    fn is_narrow_<'this>(a0: &'this grid::delivery::Gate) -> bool { <grid::delivery::Gate>::is_narrow(a0) }
    fn admits_<'this>(a0: &'this grid::delivery::Gate, a1: bool) -> bool { <grid::delivery::Gate>::admits(a0, a1) }
    fn traits() where grid::delivery::Gate: Clone + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::HostKey) { match value {
        grid::delivery::HostKey { name: f0, kind: f1, fingerprint: f2, key: f3 } => { is::<String>(f0); is::<String>(f1); is::<String>(f2); is::<String>(f3); }
    } }
    fn line_<'this>(a0: &'this grid::delivery::HostKey) -> String { <grid::delivery::HostKey>::line(a0) }
    fn traits() where grid::delivery::HostKey: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_OUTPUT_LINES_() { is::<usize>(&grid::delivery::MAX_OUTPUT_LINES); } };
const _: () = { fn NOT_OBSERVED_() { is::<&str>(&grid::delivery::NOT_OBSERVED); } };
const _: () = {
    fn shape(value: &grid::delivery::Outcome) { match value {
        grid::delivery::Outcome::Applied { 0: f0 } => { is::<grid::delivery::Applied>(f0); }
        grid::delivery::Outcome::KeptBack => { }
        grid::delivery::Outcome::NotReached { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::delivery::Outcome::Refused { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::delivery::Outcome::RolledBack { failure: f0, lists: f1 } => { is::<grid::delivery::Failure>(f0); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f1); }
        grid::delivery::Outcome::Uncertain { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::delivery::Outcome::Fenced { held: f0, log: f1 } => { is::<Option<grid::types::Token>>(f0); is::<Vec<String>>(f1); }
    } }
    fn traits() where grid::delivery::Outcome: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::ProbeResult) { match value {
        grid::delivery::ProbeResult { token: f0, current: f1, odd: f2, busy: f3, differing: f4, differs: f5 } => { is::<Option<grid::types::Token>>(f0); is::<Option<grid::types::Digest>>(f1); is::<Option<String>>(f2); is::<bool>(f3); is::<u64>(f4); is::<Vec<String>>(f5); }
    } }
    fn traits() where grid::delivery::ProbeResult: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Progress) { match value {
        grid::delivery::Progress::Retrying { attempt: f0, why: f1 } => { is::<u32>(f0); is::<String>(f1); }
        grid::delivery::Progress::Sent { bytes: f0, of: f1 } => { is::<u64>(f0); is::<u64>(f1); }
        grid::delivery::Progress::Step { step: f0, service: f1 } => { is::<String>(f0); is::<Option<grid::types::ServiceName>>(f1); }
        grid::delivery::Progress::Output { service: f0, line: f1 } => { is::<grid::types::ServiceName>(f0); is::<String>(f1); }
    } }
    fn traits() where grid::delivery::Progress: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::QueryMode) { match value {
        grid::delivery::QueryMode::Settle => { }
        grid::delivery::QueryMode::Look { 0: f0 } => { is::<Option<std::sync::Arc<grid::state::Release>>>(f0); }
    } }
    fn traits() where grid::delivery::QueryMode: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::QueryRequest) { match value {
        grid::delivery::QueryRequest { target: f0, manner: f1, secrets: f2 } => { is::<grid::delivery::Target>(f0); is::<grid::delivery::QueryMode>(f1); is::<grid::delivery::Secrets>(f2); }
    } }
    fn traits() where grid::delivery::QueryRequest: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::RemoteCommand) { match value {
        grid::delivery::RemoteCommand { words: f0, most: f1, limit: f2 } => { is::<Vec<String>>(f0); is::<usize>(f1); is::<std::time::Duration>(f2); }
    } }
    fn traits() where grid::delivery::RemoteCommand: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::RemoteState) { match value {
        grid::delivery::RemoteState { token: f0, manifest: f1, damaged: f2, lists: f3, log: f4 } => { is::<Option<grid::types::Token>>(f0); is::<Option<std::sync::Arc<grid::state::Release>>>(f1); is::<Option<grid::types::Digest>>(f2); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::state::manifest::Grants>>(f3); is::<Vec<String>>(f4); }
    } }
    fn traits() where grid::delivery::RemoteState: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Secrets) { match value {
        grid::delivery::Secrets { .. } => { }
    } }
    fn new_(a0: impl IntoIterator<Item = grid::types::Secret>) -> grid::delivery::Secrets { <grid::delivery::Secrets>::new(a0) }
    fn redact_<'this>(a0: &'this grid::delivery::Secrets, a1: String) -> String { <grid::delivery::Secrets>::redact(a0, a1) }
    fn traits() where grid::delivery::Secrets: Clone + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::SendRequest) { match value {
        grid::delivery::SendRequest { target: f0, bundle: f1, token: f2, replaces: f3, take_over: f4, base: f5, sender: f6, awaited: f7, secrets: f8 } => { is::<grid::delivery::Target>(f0); is::<std::sync::Arc<grid::state::bundle::Bundle>>(f1); is::<grid::types::Token>(f2); is::<Vec<grid::types::Token>>(f3); is::<bool>(f4); is::<Option<std::sync::Arc<grid::state::Release>>>(f5); is::<String>(f6); is::<bool>(f7); is::<grid::delivery::Secrets>(f8); }
    } }
    fn traits() where grid::delivery::SendRequest: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::SkippedServices) { match value {
        grid::delivery::SkippedServices { unverified: f0, untouched: f1 } => { is::<std::collections::BTreeSet<grid::types::ServiceName>>(f0); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f1); }
    } }
    fn traits() where grid::delivery::SkippedServices: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::delivery::Target) { match value {
        grid::delivery::Target { mesh: f0, node: f1 } => { is::<grid::types::MeshName>(f0); is::<std::sync::Arc<grid::mesh::Node>>(f1); }
    } }
    fn traits() where grid::delivery::Target: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn fingerprint_command_(a0: Option<&str>) -> String { grid::delivery::fingerprint_command(a0) } };
const _: () = { fn host_keys_(a0: &grid::delivery::Target, a1: &grid::delivery::CourierSettings, a2: &str) -> Result<Vec<grid::delivery::HostKey>, grid::delivery::Failure> { grid::delivery::host_keys(a0, a1, a2) } };
const _: () = { fn match_blocks_<'a>(a0: &grid::delivery::CourierSettings, a1: impl IntoIterator<Item = &'a grid::mesh::Node>) -> Vec<String> { grid::delivery::match_blocks(a0, a1) } };
const _: () = { fn skipped_services_(a0: Option<&grid::state::manifest::Manifest>, a1: impl Fn(&grid::types::ServiceName) -> bool, a2: &grid::state::manifest::Manifest) -> grid::delivery::SkippedServices { grid::delivery::skipped_services(a0, a1, a2) } };
const _: () = { fn transfer_size_(a0: &grid::delivery::SendRequest) -> Result<(u64, u64), grid::delivery::Failure> { grid::delivery::transfer_size(a0) } };
const _: () = {
    fn shape(value: &grid::evidence::Answer) { match value {
        grid::evidence::Answer::Known { 0: f0 } => { is::<grid::evidence::Verdict>(f0); }
        grid::evidence::Answer::Unknown => { }
    } }
    fn status_(a0: grid::evidence::Answer) -> u16 { <grid::evidence::Answer>::status(a0) }
    fn traits() where grid::evidence::Answer: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn CAPACITY_() { is::<usize>(&grid::evidence::CAPACITY); } };
const _: () = {
    fn shape(value: &grid::evidence::ClearOutcome) { match value {
        grid::evidence::ClearOutcome::Cleared => { }
        grid::evidence::ClearOutcome::NothingInForce => { }
        grid::evidence::ClearOutcome::Unknown => { }
    } }
    fn traits() where grid::evidence::ClearOutcome: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Condition) { match value {
        grid::evidence::Condition { .. } => { }
    } }
    fn following_(a0: Option<&grid::evidence::Condition>, a1: grid::evidence::Finding, a2: jiff::Timestamp) -> grid::evidence::Condition { <grid::evidence::Condition>::following(a0, a1, a2) }
    fn status_<'this>(a0: &'this grid::evidence::Condition) -> grid::evidence::Status { <grid::evidence::Condition>::status(a0) }
    fn reason_<'this>(a0: &'this grid::evidence::Condition) -> grid::evidence::Reason { <grid::evidence::Condition>::reason(a0) }
    fn message_<'this>(a0: &'this grid::evidence::Condition) -> &'this str { <grid::evidence::Condition>::message(a0) }
    fn last_transition_time_<'this>(a0: &'this grid::evidence::Condition) -> jiff::Timestamp { <grid::evidence::Condition>::last_transition_time(a0) }
    fn traits() where grid::evidence::Condition: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::ConflictReason) { match value {
        grid::evidence::ConflictReason::Changed => { }
        grid::evidence::ConflictReason::Replayed => { }
        grid::evidence::ConflictReason::Decreased => { }
    } }
    fn traits() where grid::evidence::ConflictReason: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Document) { match value {
        grid::evidence::Document { .. } => { }
    } }
    fn new_(a0: grid::evidence::Ledger, a1: Option<&grid::evidence::Condition>, a2: jiff::Timestamp) -> grid::evidence::Document { <grid::evidence::Document>::new(a0, a1, a2) }
    fn ledger_<'this>(a0: &'this grid::evidence::Document) -> &'this grid::evidence::Ledger { <grid::evidence::Document>::ledger(a0) }
    fn condition_<'this>(a0: &'this grid::evidence::Document) -> &'this grid::evidence::Condition { <grid::evidence::Document>::condition(a0) }
    fn from_json_(a0: &[u8]) -> Result<grid::evidence::Document, grid::evidence::DocumentError> { <grid::evidence::Document>::from_json(a0) }
    fn to_json_<'this>(a0: &'this grid::evidence::Document) -> Result<Vec<u8>, serde_json::Error> { <grid::evidence::Document>::to_json(a0) }
    fn traits() where grid::evidence::Document: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::DocumentError) { match value {
        grid::evidence::DocumentError::Damaged { why: f0 } => { is::<String>(f0); }
        grid::evidence::DocumentError::Newer { format: f0 } => { is::<u64>(f0); }
        grid::evidence::DocumentError::TooLarge => { }
    } }
    fn traits() where grid::evidence::DocumentError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::Epoch) { match value {
        grid::evidence::Epoch { .. } => { }
    } }
    fn draw_(a0: &mut dyn grid::types::RandomSource) -> grid::evidence::Epoch { <grid::evidence::Epoch>::draw(a0) }
    fn from_bytes_(a0: [u8; 16]) -> grid::evidence::Epoch { <grid::evidence::Epoch>::from_bytes(a0) }
    fn parse_(a0: &[u8]) -> Result<grid::evidence::Epoch, grid::evidence::EpochError> { <grid::evidence::Epoch>::parse(a0) }
    fn traits() where grid::evidence::Epoch: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::evidence::EpochError) { match value {
        grid::evidence::EpochError => { }
    } }
    fn traits() where grid::evidence::EpochError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::Event) { match value {
        grid::evidence::Event::Conflict => { }
        grid::evidence::Event::ConflictExhausted => { }
        grid::evidence::Event::Overflow => { }
        grid::evidence::Event::Unauthorized => { }
        grid::evidence::Event::WriteFailure => { }
    } }
    fn ALL_() { is::<[grid::evidence::Event; 5]>(&<grid::evidence::Event>::ALL); }
    const fn label_(a0: grid::evidence::Event) -> &'static str { <grid::evidence::Event>::label(a0) }
    fn traits() where grid::evidence::Event: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::evidence::EvidenceState) { match value {
        grid::evidence::EvidenceState::Clean => { }
        grid::evidence::EvidenceState::Rejected => { }
        grid::evidence::EvidenceState::Cleared { at: f0 } => { is::<jiff::Timestamp>(f0); }
    } }
    fn traits() where grid::evidence::EvidenceState: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn FORMAT_() { is::<u64>(&grid::evidence::FORMAT); } };
const _: () = {
    fn shape(value: &grid::evidence::Failure) { match value {
        grid::evidence::Failure::Late => { }
        grid::evidence::Failure::Overtaken => { }
        grid::evidence::Failure::ShowsOther => { }
        grid::evidence::Failure::Home { 0: f0 } => { is::<grid::evidence::storage::StorageError>(f0); }
    } }
    fn traits() where grid::evidence::Failure: From<grid::evidence::storage::StorageError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::Finding) { match value {
        grid::evidence::Finding { .. } => { }
    } }
    fn status_<'this>(a0: &'this grid::evidence::Finding) -> grid::evidence::Status { <grid::evidence::Finding>::status(a0) }
    fn reason_<'this>(a0: &'this grid::evidence::Finding) -> grid::evidence::Reason { <grid::evidence::Finding>::reason(a0) }
    fn message_<'this>(a0: &'this grid::evidence::Finding) -> &'this str { <grid::evidence::Finding>::message(a0) }
    fn traits() where grid::evidence::Finding: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Ledger) { match value {
        grid::evidence::Ledger { .. } => { }
    } }
    fn condition_<'this>(a0: &'this grid::evidence::Ledger, a1: jiff::Timestamp) -> grid::evidence::Finding { <grid::evidence::Ledger>::condition(a0, a1) }
    fn new_() -> grid::evidence::Ledger { <grid::evidence::Ledger>::new() }
    fn records_<'this>(a0: &'this grid::evidence::Ledger) -> impl std::iter::ExactSizeIterator<Item = &'this grid::evidence::Record> { <grid::evidence::Ledger>::records(a0) }
    fn record_<'this>(a0: &'this grid::evidence::Ledger, a1: grid::evidence::Epoch) -> Option<&'this grid::evidence::Record> { <grid::evidence::Ledger>::record(a0, a1) }
    fn report_<'this>(a0: &'this mut grid::evidence::Ledger, a1: &grid::evidence::Report, a2: jiff::Timestamp) -> grid::evidence::Verdict { <grid::evidence::Ledger>::report(a0, a1, a2) }
    fn clear_<'this>(a0: &'this mut grid::evidence::Ledger, a1: grid::evidence::Epoch, a2: jiff::Timestamp) -> grid::evidence::ClearOutcome { <grid::evidence::Ledger>::clear(a0, a1, a2) }
    fn clear_stale_<'this>(a0: &'this mut grid::evidence::Ledger, a1: jiff::Timestamp) -> Vec<grid::evidence::Epoch> { <grid::evidence::Ledger>::clear_stale(a0, a1) }
    fn redate_<'this>(a0: &'this mut grid::evidence::Ledger, a1: jiff::Timestamp) -> bool { <grid::evidence::Ledger>::redate(a0, a1) }
    fn traits() where grid::evidence::Ledger: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_DOCUMENT_BYTES_() { is::<usize>(&grid::evidence::MAX_DOCUMENT_BYTES); } };
const _: () = { fn MAX_FRESH_AGE_() { is::<std::time::Duration>(&grid::evidence::MAX_FRESH_AGE); } };
const _: () = { fn MAX_MESSAGE_BYTES_() { is::<usize>(&grid::evidence::MAX_MESSAGE_BYTES); } };
const _: () = { fn OPERATION_TIMEOUT_() { is::<std::time::Duration>(&grid::evidence::OPERATION_TIMEOUT); } };
const _: () = {
    fn shape(value: &grid::evidence::Outcome) { match value {
        grid::evidence::Outcome { answers: f0, events: f1, failure: f2 } => { is::<Vec<grid::evidence::Answer>>(f0); is::<Vec<grid::evidence::Event>>(f1); is::<Option<grid::evidence::Failure>>(f2); }
    } }
    fn traits() where grid::evidence::Outcome: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Reason) { match value {
        grid::evidence::Reason::Clean => { }
        grid::evidence::Reason::Rejected => { }
        grid::evidence::Reason::NoReports => { }
        grid::evidence::Reason::Stale => { }
    } }
    fn ALL_() { is::<[grid::evidence::Reason; 4]>(&<grid::evidence::Reason>::ALL); }
    const fn label_(a0: grid::evidence::Reason) -> &'static str { <grid::evidence::Reason>::label(a0) }
    fn status_(a0: grid::evidence::Reason) -> grid::evidence::Status { <grid::evidence::Reason>::status(a0) }
    fn traits() where grid::evidence::Reason: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Record) { match value {
        grid::evidence::Record { .. } => { }
    } }
    fn report_<'this>(a0: &'this grid::evidence::Record) -> &'this grid::evidence::Report { <grid::evidence::Record>::report(a0) }
    fn received_<'this>(a0: &'this grid::evidence::Record) -> jiff::Timestamp { <grid::evidence::Record>::received(a0) }
    fn standing_<'this>(a0: &'this grid::evidence::Record) -> grid::evidence::EvidenceState { <grid::evidence::Record>::standing(a0) }
    fn age_<'this>(a0: &'this grid::evidence::Record, a1: jiff::Timestamp) -> std::time::Duration { <grid::evidence::Record>::age(a0, a1) }
    fn is_fresh_<'this>(a0: &'this grid::evidence::Record, a1: jiff::Timestamp) -> bool { <grid::evidence::Record>::is_fresh(a0, a1) }
    fn is_rejected_<'this>(a0: &'this grid::evidence::Record) -> bool { <grid::evidence::Record>::is_rejected(a0) }
    fn traits() where grid::evidence::Record: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Report) { match value {
        grid::evidence::Report { .. } => { }
    } }
    fn new_(a0: grid::evidence::Epoch, a1: u64, a2: u64, a3: bool, a4: grid::types::Replica) -> Result<grid::evidence::Report, grid::evidence::ReportError> { <grid::evidence::Report>::new(a0, a1, a2, a3, a4) }
    fn epoch_<'this>(a0: &'this grid::evidence::Report) -> grid::evidence::Epoch { <grid::evidence::Report>::epoch(a0) }
    fn sequence_<'this>(a0: &'this grid::evidence::Report) -> u64 { <grid::evidence::Report>::sequence(a0) }
    fn rejected_<'this>(a0: &'this grid::evidence::Report) -> u64 { <grid::evidence::Report>::rejected(a0) }
    fn clean_<'this>(a0: &'this grid::evidence::Report) -> bool { <grid::evidence::Report>::clean(a0) }
    fn replica_<'this>(a0: &'this grid::evidence::Report) -> &'this grid::types::Replica { <grid::evidence::Report>::replica(a0) }
    fn traits() where grid::evidence::Report: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::ReportError) { match value {
        grid::evidence::ReportError::Missing { header: f0 } => { is::<grid::evidence::headers::Header>(f0); }
        grid::evidence::ReportError::Repeated { header: f0 } => { is::<grid::evidence::headers::Header>(f0); }
        grid::evidence::ReportError::Oversized { header: f0, bytes: f1 } => { is::<grid::evidence::headers::Header>(f0); is::<usize>(f1); }
        grid::evidence::ReportError::Version => { }
        grid::evidence::ReportError::Epoch => { }
        grid::evidence::ReportError::NotDecimal { header: f0 } => { is::<grid::evidence::headers::Header>(f0); }
        grid::evidence::ReportError::TooGreat { header: f0 } => { is::<grid::evidence::headers::Header>(f0); }
        grid::evidence::ReportError::Clean => { }
        grid::evidence::ReportError::Replica => { }
        grid::evidence::ReportError::TerminalClean { header: f0 } => { is::<grid::evidence::headers::Header>(f0); }
        grid::evidence::ReportError::Body => { }
    } }
    fn status_(a0: grid::evidence::ReportError) -> u16 { <grid::evidence::ReportError>::status(a0) }
    fn traits() where grid::evidence::ReportError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::Status) { match value {
        grid::evidence::Status::True => { }
        grid::evidence::Status::False => { }
        grid::evidence::Status::Unknown => { }
    } }
    fn traits() where grid::evidence::Status: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::Verdict) { match value {
        grid::evidence::Verdict::Accepted { changed: f0 } => { is::<bool>(f0); }
        grid::evidence::Verdict::Identical => { }
        grid::evidence::Verdict::Conflict { why: f0 } => { is::<grid::evidence::ConflictReason>(f0); }
        grid::evidence::Verdict::Overflow => { }
    } }
    fn status_(a0: grid::evidence::Verdict) -> u16 { <grid::evidence::Verdict>::status(a0) }
    fn traits() where grid::evidence::Verdict: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape<H>(value: &grid::evidence::Writer<H>) { match value {
        grid::evidence::Writer { .. } => { }
    } }
    fn new_<H: grid::evidence::storage::StatusStore>(a0: H) -> grid::evidence::Writer<H> { <grid::evidence::Writer<H>>::new(a0) }
    fn shown_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this grid::evidence::Writer<H>) -> Option<grid::evidence::Reason> { <grid::evidence::Writer<H>>::shown(a0) }
    fn home_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this grid::evidence::Writer<H>) -> &'this H { <grid::evidence::Writer<H>>::home(a0) }
    fn home_mut_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this mut grid::evidence::Writer<H>) -> &'this mut H { <grid::evidence::Writer<H>>::home_mut(a0) }
    fn take_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this mut grid::evidence::Writer<H>, a1: &[grid::evidence::Report], a2: jiff::Timestamp, a3: &dyn Fn() -> std::time::Duration) -> grid::evidence::Outcome { <grid::evidence::Writer<H>>::take(a0, a1, a2, a3) }
    fn refresh_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this mut grid::evidence::Writer<H>, a1: jiff::Timestamp, a2: &dyn Fn() -> std::time::Duration, a3: &mut Vec<grid::evidence::Event>) -> Result<(), grid::evidence::Failure> { <grid::evidence::Writer<H>>::refresh(a0, a1, a2, a3) }
    fn clear_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this mut grid::evidence::Writer<H>, a1: grid::evidence::Epoch, a2: jiff::Timestamp, a3: &dyn Fn() -> std::time::Duration) -> Result<grid::evidence::ClearOutcome, grid::evidence::Failure> { <grid::evidence::Writer<H>>::clear(a0, a1, a2, a3) }
    fn clear_stale_<'this, H: grid::evidence::storage::StatusStore>(a0: &'this mut grid::evidence::Writer<H>, a1: jiff::Timestamp, a2: &dyn Fn() -> std::time::Duration) -> Result<Vec<grid::evidence::Epoch>, grid::evidence::Failure> { <grid::evidence::Writer<H>>::clear_stale(a0, a1, a2) }
};
const _: () = {
    fn shape(value: &grid::evidence::headers::Header) { match value {
        grid::evidence::headers::Header::Version => { }
        grid::evidence::headers::Header::Epoch => { }
        grid::evidence::headers::Header::Sequence => { }
        grid::evidence::headers::Header::Rejected => { }
        grid::evidence::headers::Header::Clean => { }
        grid::evidence::headers::Header::Replica => { }
    } }
    fn ALL_() { is::<[grid::evidence::headers::Header; 6]>(&<grid::evidence::headers::Header>::ALL); }
    const fn name_(a0: grid::evidence::headers::Header) -> &'static str { <grid::evidence::headers::Header>::name(a0) }
    fn traits() where grid::evidence::headers::Header: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn MAX_VALUE_BYTES_() { is::<usize>(&grid::evidence::headers::MAX_VALUE_BYTES); } };
const _: () = { fn parse_<'a>(a0: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> Result<grid::evidence::Report, grid::evidence::ReportError> { grid::evidence::headers::parse(a0) } };
const _: () = { fn write_(a0: &grid::evidence::Report) -> [(grid::evidence::headers::Header, String); 6] { grid::evidence::headers::write(a0) } };
const _: () = {
    fn shape(value: &grid::evidence::reporter::Count) { match value {
        grid::evidence::reporter::Count::To { 0: f0 } => { is::<u64>(f0); }
        grid::evidence::reporter::Count::By { 0: f0 } => { is::<u64>(f0); }
    } }
    fn traits() where grid::evidence::reporter::Count: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_STATE_BYTES_() { is::<usize>(&grid::evidence::reporter::MAX_STATE_BYTES); } };
const _: () = {
    fn shape(value: &grid::evidence::reporter::PendingReport) { match value {
        grid::evidence::reporter::PendingReport { epoch: f0, sequence: f1, rejected: f2, clean: f3 } => { is::<grid::evidence::Epoch>(f0); is::<Option<u64>>(f1); is::<u64>(f2); is::<bool>(f3); }
    } }
    fn traits() where grid::evidence::reporter::PendingReport: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::reporter::Reporter) { match value {
        grid::evidence::reporter::Reporter { .. } => { }
    } }
    fn from_json_(a0: &[u8]) -> Result<grid::evidence::reporter::Reporter, grid::evidence::reporter::StateError> { <grid::evidence::reporter::Reporter>::from_json(a0) }
    fn to_json_<'this>(a0: &'this grid::evidence::reporter::Reporter) -> Result<Vec<u8>, serde_json::Error> { <grid::evidence::reporter::Reporter>::to_json(a0) }
    fn new_(a0: grid::types::Replica, a1: &mut dyn grid::types::RandomSource) -> grid::evidence::reporter::Reporter { <grid::evidence::reporter::Reporter>::new(a0, a1) }
    fn epoch_<'this>(a0: &'this grid::evidence::reporter::Reporter) -> grid::evidence::Epoch { <grid::evidence::reporter::Reporter>::epoch(a0) }
    fn rejected_<'this>(a0: &'this grid::evidence::reporter::Reporter) -> u64 { <grid::evidence::reporter::Reporter>::rejected(a0) }
    fn start_<'this>(a0: &'this mut grid::evidence::reporter::Reporter, a1: &mut dyn grid::types::RandomSource) -> Result<bool, grid::evidence::reporter::ReporterError> { <grid::evidence::reporter::Reporter>::start(a0, a1) }
    fn rename_<'this>(a0: &'this mut grid::evidence::reporter::Reporter, a1: grid::types::Replica) { <grid::evidence::reporter::Reporter>::rename(a0, a1) }
    fn observe_<'this>(a0: &'this mut grid::evidence::reporter::Reporter, a1: grid::evidence::reporter::Count, a2: bool) -> Result<(), grid::evidence::reporter::ReporterError> { <grid::evidence::reporter::Reporter>::observe(a0, a1, a2) }
    fn next_<'this>(a0: &'this mut grid::evidence::reporter::Reporter, a1: &[grid::evidence::Epoch]) -> Option<grid::evidence::Report> { <grid::evidence::reporter::Reporter>::next(a0, a1) }
    fn acknowledged_<'this>(a0: &'this mut grid::evidence::reporter::Reporter, a1: &grid::evidence::Report) { <grid::evidence::reporter::Reporter>::acknowledged(a0, a1) }
    fn refused_<'this>(a0: &'this mut grid::evidence::reporter::Reporter, a1: &grid::evidence::Report) -> bool { <grid::evidence::reporter::Reporter>::refused(a0, a1) }
    fn waiting_<'this>(a0: &'this grid::evidence::reporter::Reporter) -> Vec<grid::evidence::reporter::PendingReport> { <grid::evidence::reporter::Reporter>::waiting(a0) }
    fn traits() where grid::evidence::reporter::Reporter: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::reporter::ReporterError) { match value {
        grid::evidence::reporter::ReporterError::Decreased { known: f0, said: f1 } => { is::<u64>(f0); is::<u64>(f1); }
        grid::evidence::reporter::ReporterError::TooGreat => { }
        grid::evidence::reporter::ReporterError::Terminal => { }
        grid::evidence::reporter::ReporterError::Exhausted => { }
        grid::evidence::reporter::ReporterError::TooManyProcesses => { }
    } }
    fn traits() where grid::evidence::reporter::ReporterError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::reporter::ResponseKind) { match value {
        grid::evidence::reporter::ResponseKind::Acknowledged => { }
        grid::evidence::reporter::ResponseKind::Unknown => { }
        grid::evidence::reporter::ResponseKind::NotEchoed => { }
        grid::evidence::reporter::ResponseKind::Refused => { }
        grid::evidence::reporter::ResponseKind::NoRoom => { }
        grid::evidence::reporter::ResponseKind::NotLocal => { }
        grid::evidence::reporter::ResponseKind::Unsupported => { }
        grid::evidence::reporter::ResponseKind::Strange => { }
    } }
    fn of_<'a>(a0: &grid::evidence::Report, a1: u16, a2: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> grid::evidence::reporter::ResponseKind { <grid::evidence::reporter::ResponseKind>::of(a0, a1, a2) }
    fn traits() where grid::evidence::reporter::ResponseKind: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::reporter::StateError) { match value {
        grid::evidence::reporter::StateError::Damaged { 0: f0 } => { is::<String>(f0); }
        grid::evidence::reporter::StateError::Newer { 0: f0 } => { is::<u64>(f0); }
        grid::evidence::reporter::StateError::TooLarge => { }
    } }
    fn traits() where grid::evidence::reporter::StateError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::AtomicFile) { match value {
        grid::evidence::storage::AtomicFile { .. } => { }
    } }
    fn new_(a0: impl Into<std::path::PathBuf>, a1: u32, a2: usize) -> grid::evidence::storage::AtomicFile { <grid::evidence::storage::AtomicFile>::new(a0, a1, a2) }
    fn path_<'this>(a0: &'this grid::evidence::storage::AtomicFile) -> &'this std::path::Path { <grid::evidence::storage::AtomicFile>::path(a0) }
    fn bytes_<'this>(a0: &'this grid::evidence::storage::AtomicFile) -> Result<Option<Vec<u8>>, grid::evidence::storage::StorageError> { <grid::evidence::storage::AtomicFile>::bytes(a0) }
    fn replace_<'this>(a0: &'this grid::evidence::storage::AtomicFile, a1: &[u8]) -> Result<(), grid::evidence::storage::StorageError> { <grid::evidence::storage::AtomicFile>::replace(a0, a1) }
    fn traits() where grid::evidence::storage::AtomicFile: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::FileStatusStore) { match value {
        grid::evidence::storage::FileStatusStore { .. } => { }
    } }
    fn new_(a0: impl Into<std::path::PathBuf>) -> grid::evidence::storage::FileStatusStore { <grid::evidence::storage::FileStatusStore>::new(a0) }
    fn path_<'this>(a0: &'this grid::evidence::storage::FileStatusStore) -> &'this std::path::Path { <grid::evidence::storage::FileStatusStore>::path(a0) }
    fn traits() where grid::evidence::storage::FileStatusStore: Clone + Send + Sync + grid::evidence::storage::StatusStore + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::Lock) { match value {
        grid::evidence::storage::Lock { .. } => { }
    } }
    fn take_(a0: &grid::evidence::storage::AtomicFile, a1: std::time::Duration) -> Result<grid::evidence::storage::Lock, grid::evidence::storage::StorageError> { <grid::evidence::storage::Lock>::take(a0, a1) }
    fn traits() where grid::evidence::storage::Lock: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::PublishError) { match value {
        grid::evidence::storage::PublishError::Conflict => { }
        grid::evidence::storage::PublishError::Home { 0: f0 } => { is::<grid::evidence::storage::StorageError>(f0); }
    } }
    fn traits() where grid::evidence::storage::PublishError: From<grid::evidence::storage::StorageError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::Snapshot) { match value {
        grid::evidence::storage::Snapshot { document: f0, version: f1 } => { is::<Option<grid::evidence::Document>>(f0); is::<grid::evidence::storage::Version>(f1); }
    } }
    fn traits() where grid::evidence::storage::Snapshot: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::evidence::storage::StatusStore> grid::evidence::storage::StatusStore for Minimal<T> {
        fn read(self: &mut Self, _: std::time::Duration) -> Result<grid::evidence::storage::Snapshot, grid::evidence::storage::StorageError> { loop {} }
        fn publish(self: &mut Self, _: &grid::evidence::Document, _: &grid::evidence::storage::Version, _: std::time::Duration) -> Result<grid::evidence::storage::Snapshot, grid::evidence::storage::PublishError> { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::evidence::storage::StatusStore> grid::evidence::storage::StatusStore for Complete<T> {
        fn read(self: &mut Self, _: std::time::Duration) -> Result<grid::evidence::storage::Snapshot, grid::evidence::storage::StorageError> { loop {} }
        fn publish(self: &mut Self, _: &grid::evidence::Document, _: &grid::evidence::storage::Version, _: std::time::Duration) -> Result<grid::evidence::storage::Snapshot, grid::evidence::storage::PublishError> { loop {} }
        fn is_signed(self: &Self) -> bool { loop {} }
        fn record_overflow(self: &mut Self) { loop {} }
        fn is_outdated(self: &Self, _: jiff::Timestamp) -> bool { loop {} }
    }
    fn object(_: &dyn grid::evidence::storage::StatusStore) {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::StorageError) { match value {
        grid::evidence::storage::StorageError::Document { place: f0, source: f1 } => { is::<String>(f0); is::<grid::evidence::DocumentError>(f1); }
        grid::evidence::storage::StorageError::Full { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::evidence::storage::StorageError::ReadOnly { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::evidence::storage::StorageError::Locked { path: f0, waited: f1 } => { is::<std::path::PathBuf>(f0); is::<std::time::Duration>(f1); }
        grid::evidence::storage::StorageError::NoLocks { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::evidence::storage::StorageError::NotAFile { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::evidence::storage::StorageError::Io { doing: f0, path: f1, source: f2 } => { is::<&'static str>(f0); is::<std::path::PathBuf>(f1); is::<std::io::Error>(f2); }
    } }
    fn traits() where grid::evidence::storage::StorageError: Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::evidence::storage::Version) { match value {
        grid::evidence::storage::Version::Absent => { }
        grid::evidence::storage::Version::At { 0: f0 } => { is::<Box<str>>(f0); }
    } }
    fn traits() where grid::evidence::storage::Version: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::gossip::DropReason) { match value {
        grid::gossip::DropReason::Truncated => { }
        grid::gossip::DropReason::TooLarge => { }
        grid::gossip::DropReason::Protocol => { }
        grid::gossip::DropReason::Authentication => { }
        grid::gossip::DropReason::Malformed => { }
        grid::gossip::DropReason::UnknownSite => { }
        grid::gossip::DropReason::Replayed => { }
        grid::gossip::DropReason::StaleEpoch => { }
        grid::gossip::DropReason::RateLimited => { }
        grid::gossip::DropReason::NoAddress => { }
        _ => { }
    } }
    fn as_str_(a0: grid::gossip::DropReason) -> &'static str { <grid::gossip::DropReason>::as_str(a0) }
    fn traits() where grid::gossip::DropReason: Clone + Copy + Eq + From<postcard::Error> + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::gossip::GossipNode) { match value {
        grid::gossip::GossipNode { .. } => { }
    } }
    fn has_duplicate_<'this>(a0: &'this grid::gossip::GossipNode) -> bool { <grid::gossip::GossipNode>::has_duplicate(a0) }
    fn publish_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: Vec<grid::signals::observation::Observation>, a2: grid::signals::Moment) { <grid::gossip::GossipNode>::publish(a0, a1, a2) }
    fn observations_<'this>(a0: &'this grid::gossip::GossipNode, a1: &grid::types::NodeName, a2: grid::signals::Moment) -> Vec<grid::signals::observation::Observation> { <grid::gossip::GossipNode>::observations(a0, a1, a2) }
    fn record_count_<'this>(a0: &'this grid::gossip::GossipNode) -> usize { <grid::gossip::GossipNode>::record_count(a0) }
    fn new_(a0: &grid::types::NodeName, a1: grid::types::SignalMode, a2: grid::types::SwimSettings, a3: grid::gossip::Keyring, a4: [u8; 32], a5: grid::signals::Moment) -> grid::gossip::GossipNode { <grid::gossip::GossipNode>::new(a0, a1, a2, a3, a4, a5) }
    fn round_interval_<'this>(a0: &'this grid::gossip::GossipNode) -> std::time::Duration { <grid::gossip::GossipNode>::round_interval(a0) }
    fn set_keys_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: grid::gossip::Keyring) { <grid::gossip::GossipNode>::set_keys(a0, a1) }
    fn set_peers_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: impl IntoIterator<Item = (grid::types::NodeName, Vec<std::net::SocketAddr>)>) { <grid::gossip::GossipNode>::set_peers(a0, a1) }
    fn set_seeds_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: Vec<std::net::SocketAddr>) { <grid::gossip::GossipNode>::set_seeds(a0, a1) }
    fn advertise_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: Option<std::net::SocketAddr>) { <grid::gossip::GossipNode>::advertise(a0, a1) }
    fn tick_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: grid::signals::clock::MonotonicMs) { <grid::gossip::GossipNode>::tick(a0, a1) }
    fn receive_<'this>(a0: &'this mut grid::gossip::GossipNode, a1: std::net::SocketAddr, a2: &[u8], a3: grid::signals::clock::MonotonicMs) { <grid::gossip::GossipNode>::receive(a0, a1, a2, a3) }
    fn leave_<'this>(a0: &'this mut grid::gossip::GossipNode) { <grid::gossip::GossipNode>::leave(a0) }
    fn take_datagrams_<'this>(a0: &'this mut grid::gossip::GossipNode) -> Vec<(std::net::SocketAddr, Vec<u8>)> { <grid::gossip::GossipNode>::take_datagrams(a0) }
    fn take_dropped_<'this>(a0: &'this mut grid::gossip::GossipNode) -> grid::signals::Counts<grid::gossip::DropReason> { <grid::gossip::GossipNode>::take_dropped(a0) }
    fn take_changed_<'this>(a0: &'this mut grid::gossip::GossipNode) -> Vec<grid::types::NodeName> { <grid::gossip::GossipNode>::take_changed(a0) }
    fn members_<'this>(a0: &'this grid::gossip::GossipNode) -> impl Iterator<Item = (&'this grid::types::NodeName, Option<std::net::SocketAddr>)> { <grid::gossip::GossipNode>::members(a0) }
    fn traits() where grid::gossip::GossipNode: Send + Sync {}
};
const _: () = {
    fn shape(value: &grid::gossip::KeyError) { match value {
        grid::gossip::KeyError { .. } => { }
    } }
    fn traits() where grid::gossip::KeyError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::gossip::Keyring) { match value {
        grid::gossip::Keyring { .. } => { }
    } }
    fn from_entries_(a0: &[u8], a1: &[u8], a2: &[u8]) -> Result<grid::gossip::Keyring, grid::gossip::KeyError> { <grid::gossip::Keyring>::from_entries(a0, a1, a2) }
    fn seal_<'this>(a0: &'this grid::gossip::Keyring, a1: Vec<u8>, a2: [u8; 16]) -> Option<Vec<u8>> { <grid::gossip::Keyring>::seal(a0, a1, a2) }
    fn open_<'this>(a0: &'this grid::gossip::Keyring, a1: &[u8]) -> Result<Vec<u8>, grid::gossip::DropReason> { <grid::gossip::Keyring>::open(a0, a1) }
    fn traits() where grid::gossip::Keyring: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_DATAGRAM_BYTES_() { is::<usize>(&grid::gossip::MAX_DATAGRAM_BYTES); } };
const _: () = {
    fn shape<'a>(value: &grid::kinds::Account<'a>) { match value {
        grid::kinds::Account { owner: f0, consumer: f1, generation: f2, secret: f3, salt: f4, wants: f5 } => { is::<grid::kinds::Owner<'a>>(f0); is::<&'a grid::types::ServiceName>(f1); is::<grid::types::Generation>(f2); is::<&'a grid::types::Secret>(f3); is::<grid::types::Salt>(f4); is::<&'a grid::kinds::Wants>(f5); }
    } }
    fn username_<'this>(a0: &'this grid::kinds::Account<'_>) -> String { grid::kinds::Account::username(a0) }
    fn traits() where grid::kinds::Account<'static>: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn BINDING_NAMES_() { is::<[&str; 10]>(&grid::kinds::BINDING_NAMES); } };
const _: () = {
    fn shape(value: &grid::kinds::Binding) { match value {
        grid::kinds::Binding { entries: f0, env: f1 } => { is::<Vec<grid::kinds::Entry>>(f0); is::<Vec<grid::kinds::Entry>>(f1); }
    } }
    fn traits() where grid::kinds::Binding: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::BindingType) { match value {
        grid::kinds::BindingType { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::BindingType, grid::kinds::NameError> { <grid::kinds::BindingType>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::BindingType) -> &'this str { <grid::kinds::BindingType>::as_str(a0) }
    fn traits() where grid::kinds::BindingType: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::Connection) { match value {
        grid::kinds::Connection { endpoint: f0, tls: f1, ca: f2, .. } => { is::<grid::kinds::Endpoint>(f0); is::<bool>(f1); is::<Option<String>>(f2); }
    } }
    fn new_(a0: grid::kinds::Endpoint) -> grid::kinds::Connection { <grid::kinds::Connection>::new(a0) }
    fn traits() where grid::kinds::Connection: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Custom) { match value {
        grid::kinds::Custom { template: f0, extension: f1, load: f2, check: f3, binding_type: f4, uri: f5, entries: f6, env: f7 } => { is::<grid::types::ReleasePath>(f0); is::<grid::kinds::Extension>(f1); is::<grid::types::Command>(f2); is::<grid::types::Command>(f3); is::<grid::kinds::BindingType>(f4); is::<Option<grid::kinds::Inline>>(f5); is::<std::collections::BTreeMap<grid::kinds::EntryName, grid::kinds::Inline>>(f6); is::<std::collections::BTreeMap<grid::kinds::Variable, grid::kinds::Inline>>(f7); }
    } }
    fn unknown_in_list_<'this>(a0: &'this grid::kinds::Custom, a1: &str) -> Vec<grid::kinds::TemplateError> { <grid::kinds::Custom>::unknown_in_list(a0, a1) }
    fn unknown_names_<'this>(a0: &'this grid::kinds::Custom) -> Vec<(String, String)> { <grid::kinds::Custom>::unknown_names(a0) }
    fn traits() where grid::kinds::Custom: Clone + Eq + PartialEq + Send + Sync + grid::kinds::ProviderKind + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::CustomWants) { match value {
        grid::kinds::CustomWants { 0: f0 } => { is::<std::collections::BTreeMap<grid::kinds::WantName, grid::kinds::WantValue>>(f0); }
    } }
    fn traits() where grid::kinds::CustomWants: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Endpoint) { match value {
        grid::kinds::Endpoint { host: f0, port: f1 } => { is::<String>(f0); is::<u16>(f1); }
    } }
    fn authority_<'this>(a0: &'this grid::kinds::Endpoint) -> String { <grid::kinds::Endpoint>::authority(a0) }
    fn traits() where grid::kinds::Endpoint: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Entry) { match value {
        grid::kinds::Entry { name: f0, value: f1 } => { is::<String>(f0); is::<grid::kinds::Value>(f1); }
    } }
    fn plain_(a0: &str, a1: impl Into<String>) -> grid::kinds::Entry { <grid::kinds::Entry>::plain(a0, a1) }
    fn secret_(a0: &str, a1: impl Into<String>) -> grid::kinds::Entry { <grid::kinds::Entry>::secret(a0, a1) }
    fn traits() where grid::kinds::Entry: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::EntryName) { match value {
        grid::kinds::EntryName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::EntryName, grid::kinds::NameError> { <grid::kinds::EntryName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::EntryName) -> &'this str { <grid::kinds::EntryName>::as_str(a0) }
    fn traits() where grid::kinds::EntryName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::ExecOptions) { match value {
        grid::kinds::ExecOptions { user: f0, via: f1 } => { is::<Option<grid::kinds::UserName>>(f0); is::<Option<grid::types::Command>>(f1); }
    } }
    fn of_<'this>(a0: &'this grid::kinds::ExecOptions, a1: grid::kinds::Script) -> grid::kinds::Script { <grid::kinds::ExecOptions>::of(a0, a1) }
    fn traits() where grid::kinds::ExecOptions: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Extension) { match value {
        grid::kinds::Extension { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::Extension, grid::kinds::NameError> { <grid::kinds::Extension>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::Extension) -> &'this str { <grid::kinds::Extension>::as_str(a0) }
    fn traits() where grid::kinds::Extension: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::Found) { match value {
        grid::kinds::Found { template: f0, line: f1, missing: f2 } => { is::<String>(f0); is::<Option<usize>>(f1); is::<grid::kinds::Missing>(f2); }
    } }
    fn traits() where grid::kinds::Found: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::GrantList) { match value {
        grid::kinds::GrantList { extension: f0, content: f1 } => { is::<String>(f0); is::<grid::types::Secret>(f1); }
    } }
    fn traits() where grid::kinds::GrantList: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Inline) { match value {
        grid::kinds::Inline { .. } => { }
    } }
    fn traits() where grid::kinds::Inline: Clone + Eq + PartialEq + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::KindError) { match value {
        grid::kinds::KindError::Template { 0: f0 } => { is::<Box<grid::kinds::TemplateError>>(f0); }
        grid::kinds::KindError::Value { consumer: f0, what: f1, why: f2 } => { is::<grid::types::ServiceName>(f0); is::<&'static str>(f1); is::<String>(f2); }
        grid::kinds::KindError::Format { why: f0 } => { is::<String>(f0); }
        grid::kinds::KindError::Wants { consumer: f0, kind: f1 } => { is::<grid::types::ServiceName>(f0); is::<&'static str>(f1); }
    } }
    fn traits() where grid::kinds::KindError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::kinds::Missing) { match value {
        grid::kinds::Missing { sort: f0, of: f1, name: f2, there: f3, at: f4 } => { is::<grid::kinds::Sort>(f0); is::<Option<String>>(f1); is::<String>(f2); is::<Vec<String>>(f3); is::<std::ops::Range<usize>>(f4); }
    } }
    fn meant_<'this>(a0: &'this grid::kinds::Missing) -> Option<String> { <grid::kinds::Missing>::meant(a0) }
    fn traits() where grid::kinds::Missing: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::kinds::Mysql) { match value {
        grid::kinds::Mysql { .. } => { }
    } }
    fn traits() where grid::kinds::Mysql: Clone + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn NAMES_() { is::<&[&str]>(&grid::kinds::NAMES); } };
const _: () = {
    fn shape(value: &grid::kinds::NameError) { match value {
        grid::kinds::NameError { .. } => { }
    } }
    fn traits() where grid::kinds::NameError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn alias(value: &grid::kinds::Names) { is::<fn(&minijinja::Value) -> Option<Vec<String>>>(value) } };
const _: () = {
    fn shape<'a>(value: &grid::kinds::Owner<'a>) { match value {
        grid::kinds::Owner { mesh: f0, provider: f1 } => { is::<&'a grid::types::MeshName>(f0); is::<&'a grid::types::ServiceName>(f1); }
    } }
    fn mark_<'this>(a0: &'this grid::kinds::Owner<'_>) -> String { grid::kinds::Owner::mark(a0) }
    fn traits() where grid::kinds::Owner<'static>: Clone + Copy + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Permission) { match value {
        grid::kinds::Permission { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::Permission, grid::kinds::WantError> { <grid::kinds::Permission>::new(a0) }
    fn all_() -> grid::kinds::Permission { <grid::kinds::Permission>::all() }
    fn as_str_<'this>(a0: &'this grid::kinds::Permission) -> &'this str { <grid::kinds::Permission>::as_str(a0) }
    fn traits() where grid::kinds::Permission: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::Postgresql) { match value {
        grid::kinds::Postgresql { .. } => { }
    } }
    fn traits() where grid::kinds::Postgresql: Clone + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Provider) { match value {
        grid::kinds::Provider::Rabbitmq { 0: f0 } => { is::<grid::kinds::Rabbitmq>(f0); }
        grid::kinds::Provider::Custom { 0: f0 } => { is::<grid::kinds::Custom>(f0); }
        grid::kinds::Provider::Postgresql { 0: f0 } => { is::<grid::kinds::Postgresql>(f0); }
        grid::kinds::Provider::Redis { 0: f0 } => { is::<grid::kinds::Redis>(f0); }
        grid::kinds::Provider::Mysql { 0: f0 } => { is::<grid::kinds::Mysql>(f0); }
        grid::kinds::Provider::Tls { 0: f0 } => { is::<grid::kinds::TlsProvider>(f0); }
    } }
    fn name_<'this>(a0: &'this grid::kinds::Provider) -> &'static str { <grid::kinds::Provider>::name(a0) }
    fn kind_<'this>(a0: &'this grid::kinds::Provider) -> &'this dyn grid::kinds::ProviderKind { <grid::kinds::Provider>::kind(a0) }
    fn read_<'de, D: serde::Deserializer<'de>>(a0: &str, a1: D) -> Option<Result<grid::kinds::Provider, D::Error>> { <grid::kinds::Provider>::read::<D>(a0, a1) }
    fn read_wants_<'this, 'de, D: serde::Deserializer<'de>>(a0: &'this grid::kinds::Provider, a1: D) -> Result<grid::kinds::Wants, D::Error> { <grid::kinds::Provider>::read_wants::<D>(a0, a1) }
    fn default_wants_<'this>(a0: &'this grid::kinds::Provider) -> grid::kinds::Wants { <grid::kinds::Provider>::default_wants(a0) }
    fn traits() where grid::kinds::Provider: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::kinds::ProviderKind> grid::kinds::ProviderKind for Minimal<T> {
        fn default_port(self: &Self) -> Option<u16> { loop {} }
        fn list(self: &Self, _: grid::kinds::Owner<'_>, _: &[grid::kinds::Account<'_>], _: grid::kinds::Templates<'_>) -> Result<grid::kinds::GrantList, grid::kinds::KindError> { loop {} }
        fn load(self: &Self, _: grid::kinds::Owner<'_>) -> grid::kinds::Script { loop {} }
        fn check(self: &Self, _: grid::kinds::Owner<'_>) -> grid::kinds::Script { loop {} }
        fn binding(self: &Self, _: &grid::kinds::Endpoint, _: &grid::kinds::Account<'_>) -> Result<grid::kinds::Binding, grid::kinds::KindError> { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::kinds::ProviderKind> grid::kinds::ProviderKind for Complete<T> {
        fn default_port(self: &Self) -> Option<u16> { loop {} }
        fn list(self: &Self, _: grid::kinds::Owner<'_>, _: &[grid::kinds::Account<'_>], _: grid::kinds::Templates<'_>) -> Result<grid::kinds::GrantList, grid::kinds::KindError> { loop {} }
        fn load(self: &Self, _: grid::kinds::Owner<'_>) -> grid::kinds::Script { loop {} }
        fn check(self: &Self, _: grid::kinds::Owner<'_>) -> grid::kinds::Script { loop {} }
        fn binding(self: &Self, _: &grid::kinds::Endpoint, _: &grid::kinds::Account<'_>) -> Result<grid::kinds::Binding, grid::kinds::KindError> { loop {} }
        fn default_tls_port(self: &Self) -> Option<u16> { loop {} }
        fn sources(self: &Self) -> Vec<&grid::types::ReleasePath> { loop {} }
        fn declared_commands(self: &Self) -> Vec<(&'static str, &grid::types::Command)> { loop {} }
        fn validate(self: &Self) -> Vec<grid::kinds::SettingError> { loop {} }
        fn lint_templates(self: &Self, _: grid::kinds::Templates<'_>) -> Vec<grid::kinds::TemplateError> { loop {} }
        fn diagnose(self: &Self, _: &grid::types::ServiceName, _: &[String]) -> Option<String> { loop {} }
        fn admin_secret(self: &Self) -> Option<&grid::types::SecretName> { loop {} }
        fn username(self: &Self, _: &grid::kinds::Account<'_>) -> String { loop {} }
        fn removal_list(self: &Self, _: grid::kinds::Owner<'_>, _: grid::kinds::Templates<'_>) -> Result<grid::kinds::GrantList, grid::kinds::KindError> { loop {} }
        fn scripts(self: &Self, _: grid::kinds::Owner<'_>, _: grid::kinds::Connection) -> [grid::kinds::Script; 2] { loop {} }
        fn binding_for(self: &Self, _: grid::kinds::Connection, _: &grid::kinds::Account<'_>) -> Result<grid::kinds::Binding, grid::kinds::KindError> { loop {} }
    }
    fn object(_: &dyn grid::kinds::ProviderKind) {}
};
const _: () = {
    fn shape(value: &grid::kinds::Rabbitmq) { match value {
        grid::kinds::Rabbitmq { rabbitmqctl: f0 } => { is::<Option<grid::types::Command>>(f0); }
    } }
    fn traits() where grid::kinds::Rabbitmq: Clone + Default + Eq + PartialEq + Send + Sync + grid::kinds::ProviderKind + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::RabbitmqWants) { match value {
        grid::kinds::RabbitmqWants { .. } => { }
    } }
    fn vhost_<'a>(a0: &'a grid::kinds::RabbitmqWants, a1: &'a grid::types::ServiceName) -> &'a str { <grid::kinds::RabbitmqWants>::vhost(a0, a1) }
    fn configure_<'this>(a0: &'this grid::kinds::RabbitmqWants) -> &'this grid::kinds::Permission { <grid::kinds::RabbitmqWants>::configure(a0) }
    fn write_<'this>(a0: &'this grid::kinds::RabbitmqWants) -> &'this grid::kinds::Permission { <grid::kinds::RabbitmqWants>::write(a0) }
    fn read_<'this>(a0: &'this grid::kinds::RabbitmqWants) -> &'this grid::kinds::Permission { <grid::kinds::RabbitmqWants>::read(a0) }
    fn existing_<'this>(a0: &'this grid::kinds::RabbitmqWants) -> bool { <grid::kinds::RabbitmqWants>::existing(a0) }
    fn traits() where grid::kinds::RabbitmqWants: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Redis) { match value {
        grid::kinds::Redis { .. } => { }
    } }
    fn traits() where grid::kinds::Redis: Clone + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::RedisWants) { match value {
        grid::kinds::RedisWants { .. } => { }
    } }
    fn traits() where grid::kinds::RedisWants: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Script) { match value {
        grid::kinds::Script { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::kinds::Script: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::SettingError) { match value {
        grid::kinds::SettingError { key: f0, message: f1, hint: f2, .. } => { is::<String>(f0); is::<String>(f1); is::<String>(f2); }
    } }
    fn traits() where grid::kinds::SettingError: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Sort) { match value {
        grid::kinds::Sort::Value => { }
        grid::kinds::Sort::Filter => { }
        grid::kinds::Sort::Test => { }
        grid::kinds::Sort::Function => { }
    } }
    fn traits() where grid::kinds::Sort: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::SqlWants) { match value {
        grid::kinds::SqlWants { .. } => { }
    } }
    fn traits() where grid::kinds::SqlWants: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::TemplateError) { match value {
        grid::kinds::TemplateError { template: f0, line: f1, why: f2, missing: f3, more: f4, remedy: f5 } => { is::<String>(f0); is::<Option<usize>>(f1); is::<String>(f2); is::<Option<Box<grid::kinds::Missing>>>(f3); is::<Vec<grid::kinds::TemplateError>>(f4); is::<Option<String>>(f5); }
    } }
    fn new_(a0: impl Into<String>, a1: Option<usize>, a2: impl Into<String>) -> grid::kinds::TemplateError { <grid::kinds::TemplateError>::new(a0, a1, a2) }
    fn of_missing_(a0: Vec<grid::kinds::Found>, a1: impl Fn(&grid::kinds::Missing) -> String) -> Option<grid::kinds::TemplateError> { <grid::kinds::TemplateError>::of_missing(a0, a1) }
    fn together_(a0: impl IntoIterator<Item = grid::kinds::TemplateError>) -> Option<grid::kinds::TemplateError> { <grid::kinds::TemplateError>::together(a0) }
    fn apart_(a0: grid::kinds::TemplateError) -> Vec<grid::kinds::TemplateError> { <grid::kinds::TemplateError>::apart(a0) }
    fn place_<'this>(a0: &'this grid::kinds::TemplateError) -> String { <grid::kinds::TemplateError>::place(a0) }
    fn traits() where grid::kinds::TemplateError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn alias<'a>(value: &grid::kinds::Templates<'a>) { is::<&'a dyn Fn(&str) -> Result<String, grid::kinds::KindError>>(value) } };
const _: () = {
    fn shape(value: &grid::kinds::TlsProvider) { match value {
        grid::kinds::TlsProvider { .. } => { }
    } }
    fn inner_<'this>(a0: &'this grid::kinds::TlsProvider) -> &'this grid::kinds::Provider { <grid::kinds::TlsProvider>::inner(a0) }
    fn traits() where grid::kinds::TlsProvider: Clone + Eq + PartialEq + Send + Sync + grid::kinds::ProviderKind + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::UserName) { match value {
        grid::kinds::UserName { .. } => { }
    } }
    fn parse_(a0: &str) -> Option<grid::kinds::UserName> { <grid::kinds::UserName>::parse(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::UserName) -> &'this str { <grid::kinds::UserName>::as_str(a0) }
    fn traits() where grid::kinds::UserName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Value) { match value {
        grid::kinds::Value::Plain { 0: f0 } => { is::<String>(f0); }
        grid::kinds::Value::Secret { 0: f0 } => { is::<grid::types::Secret>(f0); }
    } }
    fn expose_<'this>(a0: &'this grid::kinds::Value) -> &'this str { <grid::kinds::Value>::expose(a0) }
    fn traits() where grid::kinds::Value: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Variable) { match value {
        grid::kinds::Variable { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::Variable, grid::kinds::NameError> { <grid::kinds::Variable>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::Variable) -> &'this str { <grid::kinds::Variable>::as_str(a0) }
    fn traits() where grid::kinds::Variable: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::Vhost) { match value {
        grid::kinds::Vhost { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::Vhost, grid::kinds::WantError> { <grid::kinds::Vhost>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::Vhost) -> &'this str { <grid::kinds::Vhost>::as_str(a0) }
    fn traits() where grid::kinds::Vhost: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::WantError) { match value {
        grid::kinds::WantError::VhostEmpty => { }
        grid::kinds::WantError::VhostTooLong { 0: f0 } => { is::<usize>(f0); }
        grid::kinds::WantError::VhostSlash => { }
        grid::kinds::WantError::VhostCharacter => { }
        grid::kinds::WantError::DefaultVhost => { }
        grid::kinds::WantError::PermissionTooLong { 0: f0 } => { is::<usize>(f0); }
        grid::kinds::WantError::PermissionCharacter => { }
    } }
    fn traits() where grid::kinds::WantError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::kinds::WantName) { match value {
        grid::kinds::WantName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::kinds::WantName, grid::kinds::NameError> { <grid::kinds::WantName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kinds::WantName) -> &'this str { <grid::kinds::WantName>::as_str(a0) }
    fn traits() where grid::kinds::WantName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::kinds::WantValue) { match value {
        grid::kinds::WantValue::Text { 0: f0 } => { is::<String>(f0); }
        grid::kinds::WantValue::Whole { 0: f0 } => { is::<i64>(f0); }
        grid::kinds::WantValue::Truth { 0: f0 } => { is::<bool>(f0); }
    } }
    fn traits() where grid::kinds::WantValue: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kinds::Wants) { match value {
        grid::kinds::Wants::Rabbitmq { 0: f0 } => { is::<grid::kinds::RabbitmqWants>(f0); }
        grid::kinds::Wants::Custom { 0: f0 } => { is::<grid::kinds::CustomWants>(f0); }
        grid::kinds::Wants::Postgresql { 0: f0 } => { is::<grid::kinds::SqlWants>(f0); }
        grid::kinds::Wants::Redis { 0: f0 } => { is::<grid::kinds::RedisWants>(f0); }
        grid::kinds::Wants::Mysql { 0: f0 } => { is::<grid::kinds::SqlWants>(f0); }
    } }
    fn name_<'this>(a0: &'this grid::kinds::Wants) -> &'static str { <grid::kinds::Wants>::name(a0) }
    fn traits() where grid::kinds::Wants: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn engine_(a0: grid::kinds::Names) -> minijinja::Environment<'static> { grid::kinds::engine(a0) } };
const _: () = { fn innermost_(a0: &minijinja::Error) -> &minijinja::Error { grid::kinds::innermost(a0) } };
const _: () = { fn missing_(a0: &minijinja::Error, a1: &minijinja::Environment<'static>, a2: &minijinja::Value, a3: grid::kinds::Names, a4: impl Fn(&minijinja::Error) -> (String, String), a5: impl Fn(&minijinja::Environment<'static>, minijinja::Value) -> Result<String, minijinja::Error>) -> Vec<grid::kinds::Found> { grid::kinds::missing(a0, a1, a2, a3, a4, a5) } };
const _: () = { fn describe_unprintable_(a0: &minijinja::Error, a1: &str, a2: bool) -> Option<String> { grid::kinds::no_text(a0, a1, a2) } };
const _: () = { fn describe_block_error_(a0: &minijinja::Error) -> Option<String> { grid::kinds::of_blocks(a0) } };
const _: () = { fn include_failure_<'a>(a0: &'a minijinja::Error, a1: &str) -> Option<&'a str> { grid::kinds::of_include(a0, a1) } };
const _: () = { fn type_mismatch_(a0: &minijinja::Error) -> Option<&str> { grid::kinds::of_types(a0) } };
const _: () = { fn failing_expression_<'a>(a0: &minijinja::Error, a1: &'a str) -> Option<&'a str> { grid::kinds::quoted(a0, a1) } };
const _: () = { fn diagnose_(a0: &grid::types::ServiceName, a1: &[String]) -> Option<String> { grid::kinds::rabbitmq::remedy(a0, a1) } };
const _: () = { fn schemas_(a0: &mut schemars::SchemaGenerator) -> Vec<(&'static str, schemars::Schema, schemars::Schema)> { grid::kinds::schemas(a0) } };
const _: () = { fn all_definitions_(a0: &grid::types::ApiGeneration, a1: grid::types::ResourceLayout) -> [serde_json::Value; 3] { grid::kube::definitions::all_definitions(a0, a1) } };
const _: () = { fn definitions_(a0: &grid::types::ApiGeneration) -> [serde_json::Value; 2] { grid::kube::definitions::definitions(a0) } };
const _: () = { fn KIND_() { is::<&str>(&grid::kube::network::KIND); } };
const _: () = {
    fn shape(value: &grid::kube::network::NetworkInput) { match value {
        grid::kube::network::NetworkInput { name: f0, mode: f1, trust: f2, seeds: f3, grid_id: f4, region: f5, zone: f6, swim: f7, tls: f8, metrics_refresh: f9 } => { is::<grid::types::MeshName>(f0); is::<Option<grid::types::SignalMode>>(f1); is::<Option<grid::types::PeerTrust>>(f2); is::<Vec<grid::types::Seed>>(f3); is::<Option<grid::types::GridId>>(f4); is::<Option<grid::types::Region>>(f5); is::<Option<grid::types::Zone>>(f6); is::<Option<grid::kube::network::Swim>>(f7); is::<grid::kube::network::TlsReferences>(f8); is::<Option<grid::kube::network::RefreshInterval>>(f9); }
    } }
    fn traits() where grid::kube::network::NetworkInput: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::network::RefreshInterval) { match value {
        grid::kube::network::RefreshInterval::Seconds { 0: f0 } => { is::<grid::kube::network::Seconds>(f0); }
        grid::kube::network::RefreshInterval::Milliseconds { 0: f0 } => { is::<grid::kube::network::RefreshMilliseconds>(f0); }
    } }
    fn PATTERN_() { is::<&str>(&<grid::kube::network::RefreshInterval>::PATTERN); }
    fn parse_(a0: &str) -> Option<grid::kube::network::RefreshInterval> { <grid::kube::network::RefreshInterval>::parse(a0) }
    fn traits() where grid::kube::network::RefreshInterval: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::kube::network::RefreshMilliseconds) { match value {
        grid::kube::network::RefreshMilliseconds { .. } => { }
    } }
    fn traits() where grid::kube::network::RefreshMilliseconds: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::network::Seconds) { match value {
        grid::kube::network::Seconds { .. } => { }
    } }
    fn new_(a0: u32) -> Option<grid::kube::network::Seconds> { <grid::kube::network::Seconds>::new(a0) }
    fn traits() where grid::kube::network::Seconds: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::kube::network::SecretReference) { match value {
        grid::kube::network::SecretReference { name: f0, namespace: f1, key: f2 } => { is::<grid::types::ObjectName>(f0); is::<grid::types::ObjectName>(f1); is::<Option<grid::kube::secret::DataKey>>(f2); }
    } }
    fn traits() where grid::kube::network::SecretReference: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::network::Swim) { match value {
        grid::kube::network::Swim { gossip_nodes: f0, probe_interval: f1, suspicion_timeout: f2 } => { is::<u32>(f0); is::<grid::kube::network::Seconds>(f1); is::<grid::kube::network::Seconds>(f2); }
    } }
    fn traits() where grid::kube::network::Swim: Clone + Copy + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::network::TlsReferences) { match value {
        grid::kube::network::TlsReferences { authority: f0, site: f1, swim_key: f2 } => { is::<Option<grid::kube::network::SecretReference>>(f0); is::<Option<grid::kube::network::SecretReference>>(f1); is::<Option<grid::kube::network::SecretReference>>(f2); }
    } }
    fn traits() where grid::kube::network::TlsReferences: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn network_(a0: &grid::kube::network::NetworkInput, a1: &grid::types::ApiGeneration) -> serde_json::Value { grid::kube::network::network(a0, a1) } };
const _: () = {
    fn shape(value: &grid::kube::secret::Base64) { match value {
        grid::kube::secret::Base64 { .. } => { }
    } }
    fn new_(a0: grid::types::Secret) -> Option<grid::kube::secret::Base64> { <grid::kube::secret::Base64>::new(a0) }
    fn traits() where grid::kube::secret::Base64: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::secret::DataKey) { match value {
        grid::kube::secret::DataKey { .. } => { }
    } }
    fn new_(a0: &str) -> Option<grid::kube::secret::DataKey> { <grid::kube::secret::DataKey>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::kube::secret::DataKey) -> &'this str { <grid::kube::secret::DataKey>::as_str(a0) }
    fn traits() where grid::kube::secret::DataKey: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::secret::Notation) { match value {
        grid::kube::secret::Notation::Yaml => { }
        grid::kube::secret::Notation::Json => { }
    } }
    fn traits() where grid::kube::secret::Notation: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::secret::SecretData) { match value {
        grid::kube::secret::SecretData::Text { 0: f0 } => { is::<grid::types::Secret>(f0); }
        grid::kube::secret::SecretData::Bytes { 0: f0 } => { is::<grid::kube::secret::Base64>(f0); }
    } }
    fn traits() where grid::kube::secret::SecretData: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::secret::SecretInput) { match value {
        grid::kube::secret::SecretInput { name: f0, namespace: f1, kind: f2, data: f3 } => { is::<grid::types::ObjectName>(f0); is::<grid::types::ObjectName>(f1); is::<grid::kube::secret::SecretKind>(f2); is::<std::collections::BTreeMap<grid::kube::secret::DataKey, grid::kube::secret::SecretData>>(f3); }
    } }
    fn traits() where grid::kube::secret::SecretInput: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::secret::SecretKind) { match value {
        grid::kube::secret::SecretKind::Opaque => { }
        grid::kube::secret::SecretKind::Tls => { }
    } }
    fn traits() where grid::kube::secret::SecretKind: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn secret_(a0: &grid::kube::secret::SecretInput, a1: grid::kube::secret::Notation) -> grid::types::Secret { grid::kube::secret::secret(a0, a1) } };
const _: () = { fn KIND_() { is::<&str>(&grid::kube::site::KIND); } };
const _: () = {
    fn shape(value: &grid::kube::site::Pins) { match value {
        grid::kube::site::Pins::One { 0: f0 } => { is::<grid::types::Digest>(f0); }
        grid::kube::site::Pins::Two { 0: f0, 1: f1 } => { is::<grid::types::Digest>(f0); is::<grid::types::Digest>(f1); }
    } }
    fn traits() where grid::kube::site::Pins: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::kube::site::SiteInput) { match value {
        grid::kube::site::SiteInput { name: f0, gateway: f1, pins: f2, region: f3, zone: f4 } => { is::<grid::types::NodeName>(f0); is::<Option<grid::types::GatewayEndpoint>>(f1); is::<Option<grid::kube::site::Pins>>(f2); is::<Option<grid::types::Region>>(f3); is::<Option<grid::types::Zone>>(f4); }
    } }
    fn traits() where grid::kube::site::SiteInput: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn site_(a0: &grid::kube::site::SiteInput, a1: &grid::types::MeshName, a2: &grid::types::ApiGeneration) -> serde_json::Value { grid::kube::site::site(a0, a1, a2) } };
const _: () = { fn document_(a0: &serde_json::Value) -> String { grid::kube::yaml::document(a0) } };
const _: () = { fn documents_<'a>(a0: impl IntoIterator<Item = &'a serde_json::Value>) -> String { grid::kube::yaml::documents(a0) } };
const _: () = {
    fn shape(value: &grid::mesh::Become) { match value {
        grid::mesh::Become::Sudo => { }
    } }
    fn traits() where grid::mesh::Become: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Consumption) { match value {
        grid::mesh::Consumption { wait: f0, wants: f1 } => { is::<bool>(f0); is::<grid::kinds::Wants>(f1); }
    } }
    fn traits() where grid::mesh::Consumption: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::CourierKind) { match value {
        grid::mesh::CourierKind::Ssh => { }
        grid::mesh::CourierKind::Openssh => { }
        grid::mesh::CourierKind::Local => { }
        grid::mesh::CourierKind::Manifests => { }
    } }
    fn traits() where grid::mesh::CourierKind: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::mesh::DeployPolicies) { is::<std::collections::BTreeMap<grid::types::ServiceName, grid::mesh::DeployPolicy>>(value) } };
const _: () = {
    fn shape(value: &grid::mesh::DeployPolicy) { match value {
        grid::mesh::DeployPolicy { waves: f0, migrate: f1, migrate_timeout: f2, .. } => { is::<Vec<grid::mesh::WaveSize>>(f0); is::<Option<grid::types::Command>>(f1); is::<std::time::Duration>(f2); }
    } }
    fn traits() where grid::mesh::DeployPolicy: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Diagnostic) { match value {
        grid::mesh::Diagnostic { kind: f0, file: f1, at: f2, message: f3, help: f4 } => { is::<grid::mesh::DiagnosticKind>(f0); is::<String>(f1); is::<Option<grid::mesh::Position>>(f2); is::<String>(f3); is::<Option<String>>(f4); }
    } }
    fn in_template_(a0: String, a1: &str, a2: usize, a3: Option<std::ops::Range<usize>>, a4: String) -> grid::mesh::Diagnostic { <grid::mesh::Diagnostic>::in_template(a0, a1, a2, a3, a4) }
    fn of_template_(a0: String, a1: String) -> grid::mesh::Diagnostic { <grid::mesh::Diagnostic>::of_template(a0, a1) }
    fn traits() where grid::mesh::Diagnostic: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::mesh::DiagnosticKind) { match value {
        grid::mesh::DiagnosticKind::Missing => { }
        grid::mesh::DiagnosticKind::Unreadable => { }
        grid::mesh::DiagnosticKind::Syntax => { }
        grid::mesh::DiagnosticKind::Declaration => { }
        grid::mesh::DiagnosticKind::Version => { }
        grid::mesh::DiagnosticKind::Template => { }
    } }
    fn traits() where grid::mesh::DiagnosticKind: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Diagnostics) { match value {
        grid::mesh::Diagnostics { errors: f0, omitted: f1 } => { is::<Vec<grid::mesh::Diagnostic>>(f0); is::<usize>(f1); }
    } }
    fn traits() where grid::mesh::Diagnostics: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::mesh::EditError) { match value {
        grid::mesh::EditError::Declaration { 0: f0 } => { is::<grid::mesh::Diagnostics>(f0); }
        grid::mesh::EditError::Refused { 0: f0 } => { is::<grid::mesh::Diagnostics>(f0); }
        grid::mesh::EditError::UnknownService { name: f0, nearest: f1 } => { is::<grid::types::ServiceName>(f0); is::<Option<String>>(f1); }
        grid::mesh::EditError::UnknownNode { name: f0, nearest: f1 } => { is::<grid::types::NodeName>(f0); is::<Option<String>>(f1); }
        grid::mesh::EditError::HeldByDefault { name: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::mesh::EditError::NotAsMeant { path: f0 } => { is::<camino::Utf8PathBuf>(f0); }
        grid::mesh::EditError::File { path: f0, cause: f1 } => { is::<camino::Utf8PathBuf>(f0); is::<std::io::Error>(f1); }
        grid::mesh::EditError::NotPutBack { path: f0, cause: f1 } => { is::<camino::Utf8PathBuf>(f0); is::<std::io::Error>(f1); }
    } }
    fn traits() where grid::mesh::EditError: Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::mesh::Extensions) { match value {
        grid::mesh::Extensions { .. } => { }
    } }
    fn traits() where grid::mesh::Extensions: Clone + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::FileContent) { match value {
        grid::mesh::FileContent::Template { 0: f0 } => { is::<camino::Utf8PathBuf>(f0); }
        grid::mesh::FileContent::Source { 0: f0 } => { is::<camino::Utf8PathBuf>(f0); }
        grid::mesh::FileContent::Inline { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::mesh::FileContent: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::FileDeclaration) { match value {
        grid::mesh::FileDeclaration { path: f0, content: f1, mode: f2, owner: f3 } => { is::<grid::mesh::FilePath>(f0); is::<grid::mesh::FileContent>(f1); is::<Option<grid::mesh::FileMode>>(f2); is::<Option<grid::mesh::Owner>>(f3); }
    } }
    fn traits() where grid::mesh::FileDeclaration: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::FileMode) { match value {
        grid::mesh::FileMode { .. } => { }
    } }
    fn SYMLINK_() { is::<grid::mesh::FileMode>(&<grid::mesh::FileMode>::SYMLINK); }
    fn new_(a0: u16) -> Option<grid::mesh::FileMode> { <grid::mesh::FileMode>::new(a0) }
    fn from_entry_(a0: u16) -> Option<grid::mesh::FileMode> { <grid::mesh::FileMode>::from_entry(a0) }
    fn bits_(a0: grid::mesh::FileMode) -> u16 { <grid::mesh::FileMode>::bits(a0) }
    fn parse_(a0: &str) -> Option<grid::mesh::FileMode> { <grid::mesh::FileMode>::parse(a0) }
    fn traits() where grid::mesh::FileMode: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::mesh::FilePath) { match value {
        grid::mesh::FilePath::Release { 0: f0 } => { is::<grid::types::ReleasePath>(f0); }
        grid::mesh::FilePath::Absolute { 0: f0 } => { is::<grid::types::AbsolutePath>(f0); }
    } }
    fn traits() where grid::mesh::FilePath: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Hold) { match value {
        grid::mesh::Hold { reason: f0, until: f1 } => { is::<String>(f0); is::<Option<jiff::civil::Date>>(f1); }
    } }
    fn is_in_force_<'this>(a0: &'this grid::mesh::Hold, a1: jiff::civil::Date) -> bool { <grid::mesh::Hold>::is_in_force(a0, a1) }
    fn traits() where grid::mesh::Hold: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Limits) { match value {
        grid::mesh::Limits { test: f0, load: f1, apply: f2, check: f3, remove: f4 } => { is::<std::time::Duration>(f0); is::<std::time::Duration>(f1); is::<std::time::Duration>(f2); is::<std::time::Duration>(f3); is::<std::time::Duration>(f4); }
    } }
    fn traits() where grid::mesh::Limits: Clone + Copy + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::LoadError) { match value {
        grid::mesh::LoadError { all: f0, says: f1 } => { is::<grid::mesh::Diagnostics>(f0); is::<Option<Box<grid::mesh::Loaded>>>(f1); }
    } }
    fn traits() where grid::mesh::LoadError: From<grid::mesh::Diagnostics> + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Loaded) { match value {
        grid::mesh::Loaded { mesh: f0, policies: f1, held_by_default: f2, digest: f3, files: f4, headless: f5, .. } => { is::<grid::mesh::Mesh>(f0); is::<std::sync::Arc<grid::mesh::DeployPolicies>>(f1); is::<std::collections::BTreeSet<grid::types::NodeName>>(f2); is::<grid::types::Digest>(f3); is::<Vec<camino::Utf8PathBuf>>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); }
    } }
    fn environment_<'this>(a0: &'this grid::mesh::Loaded) -> Option<&'this grid::types::EnvironmentName> { <grid::mesh::Loaded>::environment(a0) }
    fn variables_<'this>(a0: &'this grid::mesh::Loaded) -> std::sync::Arc<grid::mesh::Variables> { <grid::mesh::Loaded>::variables(a0) }
    fn extensions_<'this>(a0: &'this grid::mesh::Loaded) -> std::sync::Arc<grid::mesh::Extensions> { <grid::mesh::Loaded>::extensions(a0) }
    fn wrong_provides_<'this>(a0: &'this grid::mesh::Loaded, a1: &grid::types::ServiceName, a2: String) -> grid::mesh::Diagnostic { <grid::mesh::Loaded>::wrong_provides(a0, a1, a2) }
    fn wrong_secret_file_<'this>(a0: &'this grid::mesh::Loaded, a1: &grid::types::SecretName, a2: String, a3: String) -> grid::mesh::Diagnostic { <grid::mesh::Loaded>::wrong_secret_file(a0, a1, a2, a3) }
    fn traits() where grid::mesh::Loaded: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Location) { match value {
        grid::mesh::Location { region: f0, zone: f1 } => { is::<Option<grid::types::Region>>(f0); is::<Option<grid::types::Zone>>(f1); }
    } }
    fn or_<'this>(a0: &'this grid::mesh::Location, a1: &grid::mesh::Location) -> grid::mesh::Location { <grid::mesh::Location>::or(a0, a1) }
    fn traits() where grid::mesh::Location: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Mesh) { match value {
        grid::mesh::Mesh { name: f0, grid: f1, recipients: f2, secrets: f3, nodes: f4, services: f5, signals: f6 } => { is::<grid::types::MeshName>(f0); is::<Option<semver::VersionReq>>(f1); is::<Vec<grid::mesh::Recipient>>(f2); is::<std::collections::BTreeMap<grid::types::SecretName, grid::mesh::SecretSource>>(f3); is::<std::collections::BTreeMap<grid::types::NodeName, grid::mesh::Node>>(f4); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::mesh::Service>>(f5); is::<Option<grid::mesh::Signals>>(f6); }
    } }
    fn location_<'this>(a0: &'this grid::mesh::Mesh, a1: &grid::mesh::Node) -> grid::mesh::Location { <grid::mesh::Mesh>::location(a0, a1) }
    fn site_service_<'this>(a0: &'this grid::mesh::Mesh) -> Option<(&'this grid::mesh::Signals, grid::types::ServiceName)> { <grid::mesh::Mesh>::site_service(a0) }
    fn templates_<'this>(a0: &'this grid::mesh::Mesh) -> impl Iterator<Item = &'this camino::Utf8Path> { <grid::mesh::Mesh>::templates(a0) }
    fn endpoint_<'this>(a0: &'this grid::mesh::Mesh, a1: &grid::types::ServiceName) -> Option<grid::kinds::Endpoint> { <grid::mesh::Mesh>::endpoint(a0, a1) }
    fn consumption_<'this>(a0: &'this grid::mesh::Mesh, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName) -> Option<&'this grid::mesh::Consumption> { <grid::mesh::Mesh>::consumption(a0, a1, a2) }
    fn declares_<'this>(a0: &'this grid::mesh::Mesh, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName) -> bool { <grid::mesh::Mesh>::declares(a0, a1, a2) }
    fn longest_chain_<'this>(a0: &'this grid::mesh::Mesh) -> usize { <grid::mesh::Mesh>::longest_chain(a0) }
    fn traits() where grid::mesh::Mesh: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Move) { match value {
        grid::mesh::Move::StopFirst => { }
        grid::mesh::Move::StartFirst => { }
    } }
    fn traits() where grid::mesh::Move: Clone + Copy + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Names) { match value {
        grid::mesh::Names { nodes: f0, services: f1 } => { is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::types::Tag>>>(f0); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::mesh::ServiceNames>>(f1); }
    } }
    fn tags_<'this>(a0: &'this grid::mesh::Names) -> std::collections::BTreeMap<&'this grid::types::Tag, usize> { <grid::mesh::Names>::tags(a0) }
    fn traits() where grid::mesh::Names: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Node) { match value {
        grid::mesh::Node { name: f0, address: f1, port: f2, user: f3, identity: f4, root: f5, become_root: f6, courier: f7, tags: f8, hold: f9, pins: f10, location: f11, gateway: f12, site: f13 } => { is::<grid::types::NodeName>(f0); is::<Option<String>>(f1); is::<Option<u16>>(f2); is::<Option<String>>(f3); is::<Option<camino::Utf8PathBuf>>(f4); is::<grid::types::AbsolutePath>(f5); is::<Option<grid::mesh::Become>>(f6); is::<grid::mesh::CourierKind>(f7); is::<std::collections::BTreeSet<grid::types::Tag>>(f8); is::<Option<grid::mesh::Hold>>(f9); is::<std::collections::BTreeSet<grid::types::Digest>>(f10); is::<grid::mesh::Location>(f11); is::<Option<grid::types::GatewayEndpoint>>(f12); is::<Option<grid::mesh::SiteFiles>>(f13); }
    } }
    fn host_<'this>(a0: &'this grid::mesh::Node) -> &'this str { <grid::mesh::Node>::host(a0) }
    fn is_observed_<'this>(a0: &'this grid::mesh::Node) -> bool { <grid::mesh::Node>::is_observed(a0) }
    fn has_own_identity_<'this>(a0: &'this grid::mesh::Node) -> bool { <grid::mesh::Node>::has_own_identity(a0) }
    fn is_sent_a_site_<'this>(a0: &'this grid::mesh::Node) -> bool { <grid::mesh::Node>::is_sent_a_site(a0) }
    fn hold_in_force_<'this>(a0: &'this grid::mesh::Node, a1: jiff::civil::Date) -> Option<&'this grid::mesh::Hold> { <grid::mesh::Node>::hold_in_force(a0, a1) }
    fn traits() where grid::mesh::Node: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Owner) { match value {
        grid::mesh::Owner { .. } => { }
    } }
    fn parse_(a0: &str) -> Option<grid::mesh::Owner> { <grid::mesh::Owner>::parse(a0) }
    fn as_str_<'this>(a0: &'this grid::mesh::Owner) -> &'this str { <grid::mesh::Owner>::as_str(a0) }
    fn traits() where grid::mesh::Owner: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Position) { match value {
        grid::mesh::Position { line: f0, column: f1, excerpt: f2, caret: f3, width: f4 } => { is::<usize>(f0); is::<usize>(f1); is::<String>(f2); is::<usize>(f3); is::<usize>(f4); }
    } }
    fn traits() where grid::mesh::Position: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::ProviderOptions) { match value {
        grid::mesh::ProviderOptions { ca: f0, server_name: f1, auth: f2, labels: f3, models: f4, cluster: f5, .. } => { is::<Option<String>>(f0); is::<Option<grid::types::PeerHost>>(f1); is::<Option<grid::mesh::ScrapeAuth>>(f2); is::<std::collections::BTreeMap<grid::signals::LabelName, String>>(f3); is::<Vec<grid::types::RouteName>>(f4); is::<Option<grid::types::RouteName>>(f5); }
    } }
    fn traits() where grid::mesh::ProviderOptions: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Provides) { match value {
        grid::mesh::Provides { provider: f0, host: f1, port: f2, runs: f3 } => { is::<grid::kinds::Provider>(f0); is::<Option<String>>(f1); is::<u16>(f2); is::<grid::kinds::ExecOptions>(f3); }
    } }
    fn declared_endpoint_<'this>(a0: &'this grid::mesh::Provides) -> Option<grid::kinds::Endpoint> { <grid::mesh::Provides>::declared_endpoint(a0) }
    fn traits() where grid::mesh::Provides: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Recipient) { match value {
        grid::mesh::Recipient { name: f0, key: f1 } => { is::<String>(f0); is::<String>(f1); }
    } }
    fn traits() where grid::mesh::Recipient: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Resources) { match value {
        grid::mesh::Resources { generation: f0, namespace: f1 } => { is::<grid::types::ApiGeneration>(f0); is::<grid::types::ObjectName>(f1); }
    } }
    fn traits() where grid::mesh::Resources: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn SITE_SERVICE_() { is::<&str>(&grid::mesh::SITE_SERVICE); } };
const _: () = {
    fn shape(value: &grid::mesh::ScrapeAuth) { match value {
        grid::mesh::ScrapeAuth::Bearer { token: f0 } => { is::<grid::types::SecretName>(f0); }
        grid::mesh::ScrapeAuth::Basic { username: f0, password: f1 } => { is::<String>(f0); is::<grid::types::SecretName>(f1); }
        _ => { }
    } }
    fn traits() where grid::mesh::ScrapeAuth: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::SecretSource) { match value {
        grid::mesh::SecretSource::AgeFile { 0: f0 } => { is::<camino::Utf8PathBuf>(f0); }
        grid::mesh::SecretSource::Command { 0: f0 } => { is::<grid::types::Command>(f0); }
        grid::mesh::SecretSource::Environment { 0: f0 } => { is::<String>(f0); }
        grid::mesh::SecretSource::Generated { 0: f0 } => { is::<usize>(f0); }
    } }
    fn traits() where grid::mesh::SecretSource: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::SelectError) { match value {
        grid::mesh::SelectError::UnknownNode { name: f0, nearest: f1 } => { is::<String>(f0); is::<Option<String>>(f1); }
        grid::mesh::SelectError::UnknownTag { tag: f0, nearest: f1 } => { is::<String>(f0); is::<Option<String>>(f1); }
    } }
    fn traits() where grid::mesh::SelectError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::mesh::Selector) { match value {
        grid::mesh::Selector::Node { 0: f0 } => { is::<String>(f0); }
        grid::mesh::Selector::Tag { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::mesh::Selector: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::mesh::Service) { match value {
        grid::mesh::Service { name: f0, nodes: f1, provides: f2, consumes: f3, owner: f4, files: f5, test: f6, apply: f7, check: f8, remove: f9, metrics: f10, signals: f11, moves: f12, limits: f13 } => { is::<grid::types::ServiceName>(f0); is::<std::collections::BTreeSet<grid::types::NodeName>>(f1); is::<Option<grid::mesh::Provides>>(f2); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::mesh::Consumption>>(f3); is::<Option<grid::mesh::Owner>>(f4); is::<Vec<grid::mesh::FileDeclaration>>(f5); is::<Option<grid::types::Command>>(f6); is::<Option<grid::types::Command>>(f7); is::<Option<grid::types::Command>>(f8); is::<Option<grid::types::Command>>(f9); is::<Option<grid::types::ScrapeUrl>>(f10); is::<Option<grid::mesh::ServiceSignals>>(f11); is::<grid::mesh::Move>(f12); is::<grid::mesh::Limits>(f13); }
    } }
    fn declared_endpoint_<'this>(a0: &'this grid::mesh::Service) -> Option<grid::kinds::Endpoint> { <grid::mesh::Service>::declared_endpoint(a0) }
    fn traits() where grid::mesh::Service: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::ServiceNames) { match value {
        grid::mesh::ServiceNames { assigned: f0, provides: f1, consumes: f2 } => { is::<Vec<String>>(f0); is::<bool>(f1); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f2); }
    } }
    fn traits() where grid::mesh::ServiceNames: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::ServiceSignals) { match value {
        grid::mesh::ServiceSignals { score: f0, maps: f1, options: f2 } => { is::<grid::types::Strategy>(f0); is::<Vec<(grid::types::Signal, grid::signals::MetricName)>>(f1); is::<grid::mesh::ProviderOptions>(f2); }
    } }
    fn traits() where grid::mesh::ServiceSignals: Clone + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::Signals) { match value {
        grid::mesh::Signals { mode: f0, declared_trust: f1, port: f2, metrics_port: f3, state: f4, owner: f5, files: f6, apply: f7, check: f8, remove: f9, limits: f10, settings: f11, routing: f12, authorities: f13, grid_id: f14, location: f15, seeds: f16, swim: f17, resources: f18, layout: f19 } => { is::<Option<grid::types::SignalMode>>(f0); is::<Option<grid::types::PeerTrust>>(f1); is::<u16>(f2); is::<u16>(f3); is::<grid::types::AbsolutePath>(f4); is::<Option<grid::mesh::Owner>>(f5); is::<Vec<grid::mesh::FileDeclaration>>(f6); is::<Option<grid::types::Command>>(f7); is::<Option<grid::types::Command>>(f8); is::<Option<grid::types::Command>>(f9); is::<grid::mesh::Limits>(f10); is::<grid::types::Settings>(f11); is::<Option<grid::types::Routing>>(f12); is::<String>(f13); is::<Option<grid::types::GridId>>(f14); is::<grid::mesh::Location>(f15); is::<Vec<grid::types::Seed>>(f16); is::<grid::types::SwimSettings>(f17); is::<grid::mesh::Resources>(f18); is::<grid::types::ResourceLayout>(f19); }
    } }
    fn program_<'this>(a0: &'this grid::mesh::Signals) -> &'this str { <grid::mesh::Signals>::program(a0) }
    fn trust_<'this>(a0: &'this grid::mesh::Signals) -> grid::types::PeerTrust { <grid::mesh::Signals>::trust(a0) }
    fn traits() where grid::mesh::Signals: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::SiteFiles) { match value {
        grid::mesh::SiteFiles { certificate: f0, key: f1 } => { is::<grid::types::AbsolutePath>(f0); is::<grid::types::AbsolutePath>(f1); }
    } }
    fn traits() where grid::mesh::SiteFiles: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::mesh::Values) { is::<std::collections::BTreeMap<String, serde_json::Value>>(value) } };
const _: () = {
    fn shape(value: &grid::mesh::Variables) { match value {
        grid::mesh::Variables { .. } => { }
    } }
    fn of_<'this>(a0: &'this grid::mesh::Variables, a1: &grid::mesh::Node) -> grid::mesh::Values { <grid::mesh::Variables>::of(a0, a1) }
    fn traits() where grid::mesh::Variables: Clone + Default + Eq + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::mesh::WaveSize) { match value {
        grid::mesh::WaveSize::Machines { 0: f0 } => { is::<std::num::NonZeroUsize>(f0); }
        grid::mesh::WaveSize::Percent { 0: f0 } => { is::<std::num::NonZeroUsize>(f0); }
        _ => { }
    } }
    fn traits() where grid::mesh::WaveSize: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn reason_(a0: &str) -> Result<String, String> { grid::mesh::hold_reason(a0) } };
const _: () = { fn load_(a0: &camino::Utf8Path) -> Result<grid::mesh::Loaded, grid::mesh::Diagnostics> { grid::mesh::load(a0) } };
const _: () = { fn load_again_(a0: &camino::Utf8Path, a1: grid::mesh::Loaded) -> Result<grid::mesh::Loaded, grid::mesh::Diagnostics> { grid::mesh::load_again(a0, a1) } };
const _: () = { fn load_in_(a0: &camino::Utf8Path, a1: Option<&grid::types::EnvironmentName>) -> Result<grid::mesh::Loaded, grid::mesh::LoadError> { grid::mesh::load_in(a0, a1) } };
const _: () = { fn load_to_check_(a0: &camino::Utf8Path) -> Result<grid::mesh::Loaded, grid::mesh::LoadError> { grid::mesh::load_to_check(a0) } };
const _: () = { fn names_(a0: &camino::Utf8Path) -> grid::mesh::Names { grid::mesh::names(a0) } };
const _: () = { fn schema_() -> serde_json::Value { grid::mesh::schema() } };
const _: () = { fn select_(a0: &grid::mesh::Mesh, a1: &[grid::mesh::Selector]) -> Result<std::collections::BTreeSet<grid::types::NodeName>, grid::mesh::SelectError> { grid::mesh::select(a0, a1) } };
const _: () = { fn set_hold_(a0: &camino::Utf8Path, a1: &std::collections::BTreeSet<grid::types::NodeName>, a2: Option<&grid::mesh::Hold>) -> Result<grid::mesh::Loaded, grid::mesh::EditError> { grid::mesh::set_hold(a0, a1, a2) } };
const _: () = { fn set_nodes_(a0: &camino::Utf8Path, a1: &grid::types::ServiceName, a2: &[grid::mesh::Selector]) -> Result<grid::mesh::Loaded, grid::mesh::EditError> { grid::mesh::set_nodes(a0, a1, a2) } };
const _: () = { fn starter_(a0: &grid::types::MeshName) -> Vec<(&'static str, String)> { grid::mesh::starter(a0) } };
const _: () = { fn this_version_() -> semver::Version { grid::mesh::this_version() } };
const _: () = {
    fn shape(value: &grid::provision::Authorities) { match value {
        grid::provision::Authorities { given: f0, .. } => { is::<u64>(f0); }
    } }
    fn from_stored_(a0: u64, a1: Vec<grid::provision::Authority>) -> grid::provision::Authorities { <grid::provision::Authorities>::from_stored(a0, a1) }
    fn all_<'this>(a0: &'this grid::provision::Authorities) -> &'this [grid::provision::Authority] { <grid::provision::Authorities>::all(a0) }
    fn newest_<'this>(a0: &'this grid::provision::Authorities) -> Option<&'this grid::provision::Authority> { <grid::provision::Authorities>::newest(a0) }
    fn are_due_<'this>(a0: &'this grid::provision::Authorities, a1: jiff::civil::Date) -> bool { <grid::provision::Authorities>::are_due(a0, a1) }
    fn end_of_<'this>(a0: &'this grid::provision::Authorities, a1: &grid::provision::Identity) -> jiff::civil::Date { <grid::provision::Authorities>::end_of(a0, a1) }
    fn traits() where grid::provision::Authorities: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::Authority) { match value {
        grid::provision::Authority { number: f0, serial: f1, key: f2, certificate: f3, until: f4 } => { is::<u32>(f0); is::<u64>(f1); is::<grid::provision::certificate::Key>(f2); is::<Vec<u8>>(f3); is::<jiff::civil::Date>(f4); }
    } }
    fn traits() where grid::provision::Authority: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::Credential) { match value {
        grid::provision::Credential { generation: f0, state: f1, secret: f2, salt: f3 } => { is::<grid::types::Generation>(f0); is::<grid::provision::State>(f1); is::<grid::types::Secret>(f2); is::<grid::types::Salt>(f3); }
    } }
    fn traits() where grid::provision::Credential: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn FORCED_RENEWAL_DAYS_() { is::<i64>(&grid::provision::FORCED_RENEWAL_DAYS); } };
const _: () = {
    fn shape(value: &grid::provision::Identities) { match value {
        grid::provision::Identities { .. } => { }
    } }
    fn authorities_<'this>(a0: &'this grid::provision::Identities) -> &'this grid::provision::Authorities { <grid::provision::Identities>::authorities(a0) }
    fn of_<'this>(a0: &'this grid::provision::Identities, a1: &grid::types::NodeName) -> Option<&'this grid::provision::SiteIdentity> { <grid::provision::Identities>::of(a0, a1) }
    fn iter_<'this>(a0: &'this grid::provision::Identities) -> impl Iterator<Item = (&'this grid::types::NodeName, &'this grid::provision::SiteIdentity)> { <grid::provision::Identities>::iter(a0) }
    fn insert_<'this>(a0: &'this mut grid::provision::Identities, a1: grid::types::NodeName, a2: grid::provision::SiteIdentity) { <grid::provision::Identities>::insert(a0, a1, a2) }
    fn set_authorities_<'this>(a0: &'this mut grid::provision::Identities, a1: grid::provision::Authorities) { <grid::provision::Identities>::set_authorities(a0, a1) }
    fn remove_<'this>(a0: &'this mut grid::provision::Identities, a1: &grid::types::NodeName) { <grid::provision::Identities>::remove(a0, a1) }
    fn need_<'this>(a0: &'this grid::provision::Identities, a1: &grid::types::NodeName, a2: jiff::civil::Date, a3: Option<u32>, a4: impl Fn(u64) -> bool) -> Option<grid::provision::Need> { <grid::provision::Identities>::need(a0, a1, a2, a3, a4) }
    fn mint_<'this>(a0: &'this mut grid::provision::Identities, a1: &grid::types::MeshName, a2: &grid::types::NodeName, a3: grid::provision::Need, a4: jiff::civil::Date, a5: &mut dyn grid::types::RandomSource) -> Result<(), grid::provision::certificate::CertificateError> { <grid::provision::Identities>::mint(a0, a1, a2, a3, a4, a5) }
    fn renew_<'this>(a0: &'this mut grid::provision::Identities, a1: &grid::types::MeshName, a2: &grid::types::NodeName, a3: jiff::civil::Date, a4: &mut dyn grid::types::RandomSource) -> Result<(), grid::provision::certificate::CertificateError> { <grid::provision::Identities>::renew(a0, a1, a2, a3, a4) }
    fn renew_due_authority_<'this>(a0: &'this mut grid::provision::Identities, a1: &grid::types::MeshName, a2: jiff::civil::Date, a3: &mut dyn grid::types::RandomSource) -> Result<Option<u32>, grid::provision::certificate::CertificateError> { <grid::provision::Identities>::renew_due_authority(a0, a1, a2, a3) }
    fn renew_authority_<'this>(a0: &'this mut grid::provision::Identities, a1: &grid::types::MeshName, a2: jiff::civil::Date, a3: &mut dyn grid::types::RandomSource) -> Result<(), grid::provision::certificate::CertificateError> { <grid::provision::Identities>::renew_authority(a0, a1, a2, a3) }
    fn prune_authorities_<'this>(a0: &'this mut grid::provision::Identities) -> bool { <grid::provision::Identities>::prune_authorities(a0) }
    fn traits() where grid::provision::Identities: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::Identity) { match value {
        grid::provision::Identity { number: f0, serial: f1, authority: f2, key: f3, certificate: f4, until: f5, goes_on: f6 } => { is::<u32>(f0); is::<u64>(f1); is::<u32>(f2); is::<grid::provision::certificate::Key>(f3); is::<Vec<u8>>(f4); is::<jiff::civil::Date>(f5); is::<bool>(f6); }
    } }
    fn pin_<'this>(a0: &'this grid::provision::Identity) -> grid::types::Digest { <grid::provision::Identity>::pin(a0) }
    fn traits() where grid::provision::Identity: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::Issued) { match value {
        grid::provision::Issued::Minted => { }
        grid::provision::Issued::ByHand => { }
        grid::provision::Issued::Already => { }
    } }
    fn traits() where grid::provision::Issued: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::Need) { match value {
        grid::provision::Need::First => { }
        grid::provision::Need::Renewal => { }
        grid::provision::Need::GoesOn => { }
    } }
    fn traits() where grid::provision::Need: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::Provision) { match value {
        grid::provision::Provision { by_hand: f0, .. } => { is::<bool>(f0); }
    } }
    fn draw_(a0: bool, a1: grid::types::Era, a2: &mut dyn grid::types::RandomSource) -> grid::provision::Provision { <grid::provision::Provision>::draw(a0, a1, a2) }
    fn from_stored_(a0: bool, a1: Vec<grid::provision::Credential>) -> Option<grid::provision::Provision> { <grid::provision::Provision>::from_stored(a0, a1) }
    fn newest_<'this>(a0: &'this grid::provision::Provision) -> &'this grid::provision::Credential { <grid::provision::Provision>::newest(a0) }
    fn generations_<'this>(a0: &'this grid::provision::Provision) -> impl Iterator<Item = &'this grid::provision::Credential> { <grid::provision::Provision>::generations(a0) }
    fn get_<'this>(a0: &'this grid::provision::Provision, a1: grid::types::Generation) -> Option<&'this grid::provision::Credential> { <grid::provision::Provision>::get(a0, a1) }
    fn is_live_<'this>(a0: &'this grid::provision::Provision, a1: grid::types::Generation) -> bool { <grid::provision::Provision>::is_live(a0, a1) }
    fn is_revoked_<'this>(a0: &'this grid::provision::Provision) -> bool { <grid::provision::Provision>::is_revoked(a0) }
    fn prune_<'this>(a0: &'this mut grid::provision::Provision, a1: impl Fn(grid::types::Generation) -> bool) { <grid::provision::Provision>::prune(a0, a1) }
    fn traits() where grid::provision::Provision: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::ProvisionError) { match value {
        grid::provision::ProvisionError::Absent { 0: f0 } => { is::<grid::provision::ProvisionId>(f0); }
        grid::provision::ProvisionError::Revoked { 0: f0 } => { is::<grid::provision::ProvisionId>(f0); }
    } }
    fn traits() where grid::provision::ProvisionError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::provision::ProvisionId) { match value {
        grid::provision::ProvisionId { provider: f0, consumer: f1 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); }
    } }
    fn traits() where grid::provision::ProvisionId: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::provision::Provisions) { match value {
        grid::provision::Provisions { .. } => { }
    } }
    fn get_<'this>(a0: &'this grid::provision::Provisions, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName) -> Option<&'this grid::provision::Provision> { <grid::provision::Provisions>::get(a0, a1, a2) }
    fn insert_<'this>(a0: &'this mut grid::provision::Provisions, a1: grid::provision::ProvisionId, a2: grid::provision::Provision) { <grid::provision::Provisions>::insert(a0, a1, a2) }
    fn of_<'a>(a0: &'a grid::provision::Provisions, a1: &grid::types::ServiceName) -> impl Iterator<Item = (&'a grid::types::ServiceName, &'a grid::provision::Provision)> { <grid::provision::Provisions>::of(a0, a1) }
    fn iter_<'this>(a0: &'this grid::provision::Provisions) -> impl Iterator<Item = (grid::provision::ProvisionId, &'this grid::provision::Provision)> { <grid::provision::Provisions>::iter(a0) }
    fn len_<'this>(a0: &'this grid::provision::Provisions) -> usize { <grid::provision::Provisions>::len(a0) }
    fn is_empty_<'this>(a0: &'this grid::provision::Provisions) -> bool { <grid::provision::Provisions>::is_empty(a0) }
    fn issue_<'this>(a0: &'this mut grid::provision::Provisions, a1: &grid::mesh::Mesh, a2: &grid::provision::ProvisionId, a3: grid::types::Era, a4: &mut dyn grid::types::RandomSource) -> grid::provision::Issued { <grid::provision::Provisions>::issue(a0, a1, a2, a3, a4) }
    fn rotate_<'this>(a0: &'this mut grid::provision::Provisions, a1: &grid::provision::ProvisionId, a2: bool, a3: grid::types::Era, a4: &mut dyn grid::types::RandomSource) -> Result<grid::types::Generation, grid::provision::ProvisionError> { <grid::provision::Provisions>::rotate(a0, a1, a2, a3, a4) }
    fn revoke_<'this>(a0: &'this mut grid::provision::Provisions, a1: &grid::provision::ProvisionId) -> Result<(), grid::provision::ProvisionError> { <grid::provision::Provisions>::revoke(a0, a1) }
    fn traits() where grid::provision::Provisions: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn RENEWAL_WINDOW_DAYS_() { is::<i64>(&grid::provision::RENEWAL_WINDOW_DAYS); } };
const _: () = {
    fn shape(value: &grid::provision::SiteIdentity) { match value {
        grid::provision::SiteIdentity { .. } => { }
    } }
    fn from_stored_(a0: Vec<grid::provision::Identity>) -> Option<grid::provision::SiteIdentity> { <grid::provision::SiteIdentity>::from_stored(a0) }
    fn newest_<'this>(a0: &'this grid::provision::SiteIdentity) -> &'this grid::provision::Identity { <grid::provision::SiteIdentity>::newest(a0) }
    fn generations_<'this>(a0: &'this grid::provision::SiteIdentity) -> impl Iterator<Item = &'this grid::provision::Identity> { <grid::provision::SiteIdentity>::generations(a0) }
    fn before_newest_<'this>(a0: &'this grid::provision::SiteIdentity) -> Option<&'this grid::provision::Identity> { <grid::provision::SiteIdentity>::before_newest(a0) }
    fn get_<'this>(a0: &'this grid::provision::SiteIdentity, a1: u32) -> Option<&'this grid::provision::Identity> { <grid::provision::SiteIdentity>::get(a0, a1) }
    fn prune_<'this>(a0: &'this mut grid::provision::SiteIdentity, a1: impl Fn(u32) -> bool) -> bool { <grid::provision::SiteIdentity>::prune(a0, a1) }
    fn traits() where grid::provision::SiteIdentity: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::State) { match value {
        grid::provision::State::Live => { }
        grid::provision::State::Revoked => { }
        grid::provision::State::Cut => { }
    } }
    fn traits() where grid::provision::State: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::certificate::CertificateError) { match value {
        grid::provision::certificate::CertificateError { .. } => { }
    } }
    fn traits() where grid::provision::certificate::CertificateError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn DOMAIN_() { is::<&str>(&grid::provision::certificate::DOMAIN); } };
const _: () = {
    fn shape(value: &grid::provision::certificate::Key) { match value {
        grid::provision::certificate::Key { .. } => { }
    } }
    fn draw_(a0: &mut dyn grid::types::RandomSource) -> grid::provision::certificate::Key { <grid::provision::certificate::Key>::draw(a0) }
    fn from_bytes_(a0: zeroize::Zeroizing<[u8; 32]>) -> Option<grid::provision::certificate::Key> { <grid::provision::certificate::Key>::from_bytes(a0) }
    fn expose_<'this>(a0: &'this grid::provision::certificate::Key) -> &'this [u8; 32] { <grid::provision::certificate::Key>::expose(a0) }
    fn pem_<'this>(a0: &'this grid::provision::certificate::Key) -> Result<grid::types::Secret, grid::provision::certificate::CertificateError> { <grid::provision::certificate::Key>::pem(a0) }
    fn traits() where grid::provision::certificate::Key: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::provision::certificate::Validity) { match value {
        grid::provision::certificate::Validity { from: f0, until: f1 } => { is::<jiff::civil::Date>(f0); is::<jiff::civil::Date>(f1); }
    } }
    fn traits() where grid::provision::certificate::Validity: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn of_authority_(a0: &grid::types::MeshName, a1: u32, a2: &grid::provision::certificate::Key, a3: grid::provision::certificate::Validity) -> Result<Vec<u8>, grid::provision::certificate::CertificateError> { grid::provision::certificate::of_authority(a0, a1, a2, a3) } };
const _: () = { fn of_site_(a0: &grid::types::MeshName, a1: (u32, &grid::provision::certificate::Key), a2: &grid::types::NodeName, a3: &grid::provision::certificate::Key, a4: grid::provision::certificate::Validity) -> Result<Vec<u8>, grid::provision::certificate::CertificateError> { grid::provision::certificate::of_site(a0, a1, a2, a3, a4) } };
const _: () = { fn pem_(a0: &[u8]) -> String { grid::provision::certificate::pem(a0) } };
const _: () = { fn spiffe_id_(a0: &grid::types::NodeName) -> String { grid::provision::certificate::spiffe_id(a0) } };
const _: () = { fn days_left_(a0: jiff::civil::Date, a1: jiff::civil::Date) -> i64 { grid::provision::days_left(a0, a1) } };
const _: () = { fn forced_renewal_date_(a0: jiff::civil::Date) -> jiff::civil::Date { grid::provision::forced_renewal_date(a0) } };
const _: () = { fn mint_(a0: &mut grid::provision::Provisions, a1: &[grid::provision::ProvisionId], a2: grid::types::Era, a3: &mut dyn grid::types::RandomSource) { grid::provision::mint(a0, a1, a2, a3) } };
const _: () = { fn missing_<'a>(a0: impl Iterator<Item = &'a grid::mesh::Service>, a1: &grid::provision::Provisions) -> Vec<grid::provision::ProvisionId> { grid::provision::missing(a0, a1) } };
const _: () = { fn wanted_by_(a0: &grid::mesh::Mesh, a1: &grid::provision::Provisions, a2: &std::collections::BTreeSet<grid::types::NodeName>) -> Vec<grid::provision::ProvisionId> { grid::provision::wanted_by(a0, a1, a2) } };
const _: () = {
    fn shape(value: &grid::push::Blocker) { match value {
        grid::push::Blocker::Unassigned => { }
        grid::push::Blocker::OnHold { 0: f0, 1: f1 } => { is::<grid::types::NodeName>(f0); is::<String>(f1); }
        grid::push::Blocker::Failed { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Blocker::Uncertain { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Blocker::Waits { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Blocker::Revoked => { }
        grid::push::Blocker::Pending { 0: f0 } => { is::<grid::types::NodeName>(f0); }
    } }
    fn traits() where grid::push::Blocker: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::CommitRelation) { match value {
        grid::push::CommitRelation::Older => { }
        grid::push::CommitRelation::Newer => { }
        grid::push::CommitRelation::Apart => { }
        grid::push::CommitRelation::Unpulled { 0: f0 } => { is::<jiff::Timestamp>(f0); }
    } }
    fn traits() where grid::push::CommitRelation: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::DeployOptions) { match value {
        grid::push::DeployOptions { resume: f0, keeps_all_versions: f1, now: f2, .. } => { is::<bool>(f0); is::<bool>(f1); is::<Option<jiff::Timestamp>>(f2); }
    } }
    fn traits() where grid::push::DeployOptions: Clone + Copy + Default + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Difference) { match value {
        grid::push::Difference::Comes { service: f0, files: f1 } => { is::<grid::types::ServiceName>(f0); is::<usize>(f1); }
        grid::push::Difference::Leaves { service: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::Grants { provider: f0, added: f1, removed: f2 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::Binding { service: f0, provider: f1, generation: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<Option<u32>>(f2); }
        grid::push::Difference::Rebound { service: f0, provider: f1 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); }
        grid::push::Difference::List { provider: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::Reload { provider: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::Files { service: f0, changed: f1 } => { is::<grid::types::ServiceName>(f0); is::<usize>(f1); }
        grid::push::Difference::Access { service: f0, files: f1 } => { is::<grid::types::ServiceName>(f0); is::<usize>(f1); }
        grid::push::Difference::Site { service: f0, changes: f1 } => { is::<grid::types::ServiceName>(f0); is::<Vec<grid::push::SiteChange>>(f1); }
        grid::push::Difference::Commands { service: f0, steps: f1 } => { is::<grid::types::ServiceName>(f0); is::<Vec<String>>(f1); }
        grid::push::Difference::Settings { service: f0, of: f1 } => { is::<grid::types::ServiceName>(f0); is::<Vec<String>>(f1); }
        grid::push::Difference::Again { service: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::Stayed { provider: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::Forgotten { service: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::Difference::OtherMesh { was: f0 } => { is::<grid::types::MeshName>(f0); }
        grid::push::Difference::OtherMachine { was: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Difference::OtherFormat => { }
    } }
    fn traits() where grid::push::Difference: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::push::DryRunDispatch) { match value {
        grid::push::DryRunDispatch => { }
    } }
    fn traits() where grid::push::DryRunDispatch: Clone + Copy + Send + Sync + grid::delivery::Dispatch + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Event) { match value {
        grid::push::Event::Began { mesh: f0, push: f1 } => { is::<grid::types::MeshName>(f0); is::<u64>(f1); }
        grid::push::Event::Asking { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Event::SettledAs { node: f0, elsewhere: f1 } => { is::<grid::types::NodeName>(f0); is::<Option<bool>>(f1); }
        grid::push::Event::Minted { provider: f0, consumer: f1, generation: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::ServiceName>(f1); is::<u32>(f2); }
        grid::push::Event::MintedAuthority { number: f0 } => { is::<u32>(f0); }
        grid::push::Event::MintedIdentity { site: f0, number: f1, need: f2 } => { is::<grid::types::NodeName>(f0); is::<u32>(f1); is::<grid::provision::Need>(f2); }
        grid::push::Event::Sending { node: f0, round: f1, summons: f2, reasons: f3, waits: f4, revoked: f5 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<grid::push::SendReason>(f2); is::<Vec<grid::push::Reason>>(f3); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::compose::rules::services::Wait>>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); }
        grid::push::Event::Waits { node: f0, round: f1, summons: f2, waits: f3 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<grid::push::SendReason>(f2); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::compose::rules::services::Wait>>(f3); }
        grid::push::Event::Progress { node: f0, progress: f1 } => { is::<grid::types::NodeName>(f0); is::<grid::delivery::Progress>(f1); }
        grid::push::Event::Sent { node: f0, round: f1, applied: f2 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<grid::delivery::Applied>(f2); }
        grid::push::Event::Contacted { node: f0, applied: f1 } => { is::<grid::types::NodeName>(f0); is::<grid::delivery::Applied>(f1); }
        grid::push::Event::Emptied { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Event::KeptBack { node: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::Event::Failed { node: f0, round: f1, problem: f2 } => { is::<grid::types::NodeName>(f0); is::<usize>(f1); is::<grid::push::Problem>(f2); }
        grid::push::Event::Ended { 0: f0 } => { is::<Box<grid::push::Report>>(f0); }
    } }
    fn traits() where grid::push::Event: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::FenceOwner) { match value {
        grid::push::FenceOwner::Nobody => { }
        grid::push::FenceOwner::OtherStore => { }
        grid::push::FenceOwner::OtherMachine { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::push::FenceOwner::LaterPush => { }
        grid::push::FenceOwner::EarlierPush => { }
    } }
    fn traits() where grid::push::FenceOwner: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::HeldService) { match value {
        grid::push::HeldService { leader: f0, state: f1, shared_source: f2, nodes: f3, .. } => { is::<grid::types::ServiceName>(f0); is::<grid::push::LeaderState>(f1); is::<Option<camino::Utf8PathBuf>>(f2); is::<std::collections::BTreeSet<grid::types::NodeName>>(f3); }
    } }
    fn traits() where grid::push::HeldService: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::LeaderState) { match value {
        grid::push::LeaderState::Unfinished => { }
        grid::push::LeaderState::Halted => { }
        grid::push::LeaderState::RolledBack => { }
        _ => { }
    } }
    fn traits() where grid::push::LeaderState: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Named) { match value {
        grid::push::Named::Nodes { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
        grid::push::Named::Behind => { }
    } }
    fn traits() where grid::push::Named: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::NodeEvaluation) { match value {
        grid::push::NodeEvaluation { composition: f0, reasons: f1, .. } => { is::<Result<grid::compose::Composition, grid::compose::ComposeError>>(f0); is::<Vec<grid::push::Reason>>(f1); }
    } }
    fn is_behind_<'this>(a0: &'this grid::push::NodeEvaluation) -> bool { <grid::push::NodeEvaluation>::is_behind(a0) }
    fn is_rolled_back_<'this>(a0: &'this grid::push::NodeEvaluation) -> bool { <grid::push::NodeEvaluation>::is_rolled_back(a0) }
    fn traits() where grid::push::NodeEvaluation: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::NodeSummary) { match value {
        grid::push::NodeSummary { waits: f0, revoked: f1, keeps: f2, lists: f3, outdated: f4, reasons: f5, is_rolled_back: f6, remedy: f7 } => { is::<std::collections::BTreeMap<grid::types::ServiceName, grid::compose::rules::services::Wait>>(f0); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f1); is::<grid::compose::rules::services::Kept>(f2); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f3); is::<std::collections::BTreeMap<grid::types::ServiceName, std::collections::BTreeSet<grid::types::ServiceName>>>(f4); is::<Vec<grid::push::Reason>>(f5); is::<bool>(f6); is::<Option<String>>(f7); }
    } }
    fn is_behind_<'this>(a0: &'this grid::push::NodeSummary) -> bool { <grid::push::NodeSummary>::is_behind(a0) }
    fn traits() where grid::push::NodeSummary: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Origin) { match value {
        grid::push::Origin { declaration: f0, commit: f1, edited: f2, version: f3 } => { is::<grid::types::Digest>(f0); is::<Option<grid::store::GitCommit>>(f1); is::<Option<jiff::Timestamp>>(f2); is::<semver::Version>(f3); }
    } }
    fn traits() where grid::push::Origin: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape<'a>(value: &grid::push::Ports<'a>) { match value {
        grid::push::Ports { store: f0, couriers: f1, sources: f2, chance: f3, gate: f4, hear: f5 } => { is::<&'a mut dyn grid::store::Store>(f0); is::<&'a mut dyn grid::delivery::Dispatch>(f1); is::<std::sync::Arc<dyn grid::compose::sources::Sources>>(f2); is::<&'a mut dyn grid::types::RandomSource>(f3); is::<grid::delivery::Gate>(f4); is::<&'a mut dyn FnMut(grid::push::Event)>(f5); }
    } }
    fn traits() where grid::push::Ports<'static>: std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Problem) { match value {
        grid::push::Problem::Unsettled { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::push::Problem::Uncomposable { 0: f0 } => { is::<Box<grid::compose::ComposeError>>(f0); }
        grid::push::Problem::NotReached { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::push::Problem::Refused { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::push::Problem::Unwell { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::push::Problem::RolledBack { failure: f0, lists: f1 } => { is::<grid::delivery::Failure>(f0); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f1); }
        grid::push::Problem::Uncertain { 0: f0 } => { is::<grid::delivery::Failure>(f0); }
        grid::push::Problem::Fenced { held: f0, whose: f1, log: f2 } => { is::<Option<grid::types::Token>>(f0); is::<grid::push::FenceOwner>(f1); is::<Vec<String>>(f2); }
    } }
    fn traits() where grid::push::Problem: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::PushError) { match value {
        grid::push::PushError::Store { 0: f0 } => { is::<grid::store::StoreError>(f0); }
        grid::push::PushError::Certificate { 0: f0 } => { is::<grid::provision::certificate::CertificateError>(f0); }
        grid::push::PushError::UnknownNode { 0: f0 } => { is::<grid::types::NodeName>(f0); }
    } }
    fn traits() where grid::push::PushError: From<grid::provision::certificate::CertificateError> + From<grid::store::StoreError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::push::PushOptions) { match value {
        grid::push::PushOptions { named: f0, max_rounds: f1, max_failures: f2, take_over: f3, sender: f4, today: f5 } => { is::<grid::push::Named>(f0); is::<Option<usize>>(f1); is::<Option<usize>>(f2); is::<bool>(f3); is::<String>(f4); is::<jiff::civil::Date>(f5); }
    } }
    fn traits() where grid::push::PushOptions: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Reason) { match value {
        grid::push::Reason::Uncertain => { }
        grid::push::Reason::NeedsMint { 0: f0 } => { is::<Vec<grid::provision::ProvisionId>>(f0); }
        grid::push::Reason::NeedsIdentity => { }
        grid::push::Reason::NeedsRenewal => { }
        grid::push::Reason::NeverSent => { }
        grid::push::Reason::Moved => { }
        grid::push::Reason::TakenOver => { }
        grid::push::Reason::Differs { 0: f0 } => { is::<Vec<grid::push::Difference>>(f0); }
        grid::push::Reason::Uncomposable { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::push::Reason: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Report) { match value {
        grid::push::Report { push: f0, rounds: f1, minted: f2, sent: f3, failed: f4, failed_current: f5, contacted: f6, mended: f7, on_hold: f8, waiting: f9, revoked: f10, revoked_accounts: f11, renewals: f12, behind: f13, rolled_back: f14, out_of_rounds: f15, undeclared: f16, keeps: f17, still_held: f18, renamed: f19, left_behind: f20, left_running: f21, kept_back: f22, interrupted: f23, current: f24, rollouts: f25 } => { is::<u64>(f0); is::<usize>(f1); is::<usize>(f2); is::<std::collections::BTreeSet<grid::types::NodeName>>(f3); is::<std::collections::BTreeMap<grid::types::NodeName, grid::push::Problem>>(f4); is::<std::collections::BTreeSet<grid::types::NodeName>>(f5); is::<std::collections::BTreeSet<grid::types::NodeName>>(f6); is::<std::collections::BTreeSet<grid::types::NodeName>>(f7); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeMap<grid::types::ServiceName, grid::push::Waiting>>>(f9); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::types::ServiceName>>>(f10); is::<std::collections::BTreeSet<grid::provision::ProvisionId>>(f11); is::<std::collections::BTreeMap<grid::types::NodeName, grid::compose::rules::identities::Renewal>>(f12); is::<std::collections::BTreeMap<grid::types::NodeName, Vec<grid::push::Reason>>>(f13); is::<std::collections::BTreeSet<grid::types::NodeName>>(f14); is::<std::collections::BTreeSet<grid::types::NodeName>>(f15); is::<std::collections::BTreeMap<grid::types::NodeName, String>>(f16); is::<std::collections::BTreeMap<grid::types::NodeName, grid::compose::rules::services::Kept>>(f17); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::types::ServiceName>>>(f18); is::<std::collections::BTreeMap<grid::types::NodeName, grid::types::NodeName>>(f19); is::<std::collections::BTreeMap<grid::types::NodeName, Vec<String>>>(f20); is::<std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::types::ServiceName>>>(f21); is::<std::collections::BTreeSet<grid::types::NodeName>>(f22); is::<bool>(f23); is::<usize>(f24); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::push::RolloutStatus>>(f25); }
    } }
    fn verdict_<'this>(a0: &'this grid::push::Report) -> grid::push::Verdict { <grid::push::Report>::verdict(a0) }
    fn traits() where grid::push::Report: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::RollbackError) { match value {
        grid::push::RollbackError::Store { 0: f0 } => { is::<grid::store::StoreError>(f0); }
        grid::push::RollbackError::Source { 0: f0 } => { is::<grid::compose::sources::SourceError>(f0); }
        grid::push::RollbackError::Compose { 0: f0 } => { is::<Box<grid::compose::ComposeError>>(f0); }
        grid::push::RollbackError::NotKept { push: f0, kept: f1 } => { is::<Option<u64>>(f0); is::<Vec<u64>>(f1); }
        grid::push::RollbackError::MissingProvider { 0: f0 } => { is::<grid::types::ServiceName>(f0); }
        grid::push::RollbackError::MissingFile { 0: f0 } => { is::<camino::Utf8PathBuf>(f0); }
        _ => { }
    } }
    fn traits() where grid::push::RollbackError: From<grid::compose::sources::SourceError> + From<grid::store::StoreError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::push::RolloutStatus) { match value {
        grid::push::RolloutStatus { version: f0, since: f1, updated: f2, remaining: f3, halted: f4, rolled_back_to: f5, pending_restarts: f6, restart_halt: f7, held: f8, ends_rollback_to: f9, .. } => { is::<grid::types::Digest>(f0); is::<u64>(f1); is::<std::collections::BTreeSet<grid::types::NodeName>>(f2); is::<std::collections::BTreeSet<grid::types::NodeName>>(f3); is::<Option<grid::state::deployment::Halt>>(f4); is::<Option<u64>>(f5); is::<std::collections::BTreeSet<grid::types::NodeName>>(f6); is::<Option<grid::state::deployment::Halt>>(f7); is::<Option<grid::push::HeldService>>(f8); is::<Option<u64>>(f9); }
    } }
    fn version_halt_<'this>(a0: &'this grid::push::RolloutStatus) -> Option<&'this grid::state::deployment::Halt> { <grid::push::RolloutStatus>::version_halt(a0) }
    fn traits() where grid::push::RolloutStatus: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::SendReason) { match value {
        grid::push::SendReason::Named => { }
        grid::push::SendReason::Flushed => { }
    } }
    fn traits() where grid::push::SendReason: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::SiteChange) { match value {
        grid::push::SiteChange::Identity { 0: f0 } => { is::<u32>(f0); }
        grid::push::SiteChange::Peers => { }
        grid::push::SiteChange::List => { }
        grid::push::SiteChange::Authorities => { }
    } }
    fn traits() where grid::push::SiteChange: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::push::Superseded) { match value {
        grid::push::Superseded::Commit { later: f0, theirs: f1, ours: f2 } => { is::<String>(f1); is::<String>(f2); }
        grid::push::Superseded::Unpulled { later: f0, theirs: f1, ours: f2 } => { is::<String>(f1); is::<String>(f2); }
        grid::push::Superseded::Declaration { later: f0 } => { }
        grid::push::Superseded::Version { later: f0, theirs: f1, ours: f2 } => { is::<semver::Version>(f1); is::<semver::Version>(f2); }
    } }
    fn traits() where grid::push::Superseded: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn alias(value: &grid::push::Survey) { is::<std::collections::BTreeMap<grid::types::NodeName, grid::push::NodeSummary>>(value) } };
const _: () = {
    fn shape(value: &grid::push::Verdict) { match value {
        grid::push::Verdict::Done => { }
        grid::push::Verdict::Interrupted => { }
        grid::push::Verdict::Fenced => { }
        grid::push::Verdict::Incomplete => { }
        grid::push::Verdict::OutOfRounds => { }
    } }
    fn traits() where grid::push::Verdict: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::push::Waiting) { match value {
        grid::push::Waiting { wait: f0, blocked: f1 } => { is::<grid::compose::rules::services::Wait>(f0); is::<std::collections::BTreeMap<grid::types::ServiceName, std::collections::BTreeSet<grid::push::Blocker>>>(f1); }
    } }
    fn traits() where grid::push::Waiting: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn blockers_(a0: &grid::compose::World<'_>, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName, a3: &dyn Fn(&grid::types::NodeName) -> bool, a4: jiff::civil::Date) -> std::collections::BTreeSet<grid::push::Blocker> { grid::push::blockers(a0, a1, a2, a3, a4) } };
const _: () = { fn differences_(a0: &grid::state::manifest::Manifest, a1: &grid::state::manifest::Manifest) -> Vec<grid::push::Difference> { grid::push::differences(a0, a1) } };
const _: () = { fn evaluate_(a0: &grid::compose::Composer, a1: &grid::compose::World<'_>, a2: &grid::types::NodeName) -> grid::push::NodeEvaluation { grid::push::evaluate(a0, a1, a2) } };
const _: () = { fn fence_owner_(a0: &grid::store::State, a1: u64, a2: &grid::types::NodeName, a3: Option<&grid::types::Token>) -> grid::push::FenceOwner { grid::push::fence_owner(a0, a1, a2, a3) } };
const _: () = { fn locked_out_(a0: &grid::compose::World<'_>, a1: jiff::civil::Date) -> std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::provision::ProvisionId>> { grid::push::locked_out(a0, a1) } };
const _: () = { fn owes_(a0: &grid::compose::World<'_>, a1: &grid::types::NodeName, a2: &grid::push::NodeSummary) -> std::collections::BTreeSet<grid::types::ServiceName> { grid::push::owes(a0, a1, a2) } };
const _: () = { fn pending_lockouts_(a0: &grid::compose::World<'_>, a1: jiff::civil::Date) -> std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::provision::ProvisionId>> { grid::push::pending_lockouts(a0, a1) } };
const _: () = { fn push_(a0: &grid::mesh::Mesh, a1: &grid::push::PushOptions, a2: grid::push::Ports<'_>) -> Result<grid::push::Report, grid::push::PushError> { grid::push::push(a0, a1, a2) } };
const _: () = { fn push_with_(a0: &grid::mesh::Mesh, a1: &grid::push::PushOptions, a2: grid::push::DeployOptions, a3: grid::push::Ports<'_>) -> Result<grid::push::Report, grid::push::PushError> { grid::push::push_with(a0, a1, a2, a3) } };
const _: () = { fn retained_contents_(a0: &mut dyn grid::store::Store, a1: &grid::store::State) -> Result<std::collections::BTreeSet<grid::types::Digest>, grid::store::StoreError> { grid::push::retained_contents(a0, a1) } };
const _: () = { fn roll_back_(a0: &grid::mesh::Mesh, a1: &grid::mesh::Service, a2: Option<u64>, a3: &mut dyn grid::store::Store, a4: &std::sync::Arc<dyn grid::compose::sources::Sources>) -> Result<(), grid::push::RollbackError> { grid::push::roll_back(a0, a1, a2, a3, a4) } };
const _: () = { fn still_granted_(a0: &grid::compose::World<'_>, a1: jiff::civil::Date) -> std::collections::BTreeMap<grid::types::NodeName, std::collections::BTreeSet<grid::provision::ProvisionId>> { grid::push::still_granted(a0, a1) } };
const _: () = { fn superseded_(a0: &[grid::store::JournalRecord], a1: &grid::push::Origin, a2: impl FnOnce(&str) -> Option<grid::push::CommitRelation>) -> Option<grid::push::Superseded> { grid::push::superseded(a0, a1, a2) } };
const _: () = { fn survey_(a0: &grid::compose::Composer, a1: &grid::compose::World<'_>) -> grid::push::Survey { grid::push::survey(a0, a1) } };
const _: () = {
    fn shape<R>(value: &grid::signals::Counts<R>) { match value {
        grid::signals::Counts { .. } => { }
    } }
    fn add_<'this, R: Ord + Copy>(a0: &'this mut grid::signals::Counts<R>, a1: R) { <grid::signals::Counts<R>>::add(a0, a1) }
    fn add_many_<'this, R: Ord + Copy>(a0: &'this mut grid::signals::Counts<R>, a1: R, a2: u64) { <grid::signals::Counts<R>>::add_many(a0, a1, a2) }
    fn of_<'this, R: Ord + Copy>(a0: &'this grid::signals::Counts<R>, a1: R) -> u64 { <grid::signals::Counts<R>>::of(a0, a1) }
    fn total_<'this, R: Ord + Copy>(a0: &'this grid::signals::Counts<R>) -> u64 { <grid::signals::Counts<R>>::total(a0) }
    fn is_empty_<'this, R: Ord + Copy>(a0: &'this grid::signals::Counts<R>) -> bool { <grid::signals::Counts<R>>::is_empty(a0) }
    fn iter_<'this, R: Ord + Copy>(a0: &'this grid::signals::Counts<R>) -> impl Iterator<Item = (R, u64)> + 'this { <grid::signals::Counts<R>>::iter(a0) }
};
const _: () = {
    fn shape(value: &grid::signals::EpochMs) { match value {
        grid::signals::EpochMs { .. } => { }
    } }
    const fn new_(a0: i64) -> grid::signals::EpochMs { <grid::signals::EpochMs>::new(a0) }
    const fn get_(a0: grid::signals::EpochMs) -> i64 { <grid::signals::EpochMs>::get(a0) }
    const fn since_(a0: grid::signals::EpochMs, a1: grid::signals::EpochMs) -> i64 { <grid::signals::EpochMs>::since(a0, a1) }
    fn age_at_(a0: grid::signals::EpochMs, a1: grid::signals::EpochMs) -> u64 { <grid::signals::EpochMs>::age_at(a0, a1) }
    const fn before_(a0: grid::signals::EpochMs, a1: i64) -> grid::signals::EpochMs { <grid::signals::EpochMs>::before(a0, a1) }
    fn http_date_(a0: grid::signals::EpochMs) -> String { <grid::signals::EpochMs>::http_date(a0) }
    fn from_http_date_(a0: &str) -> Option<grid::signals::EpochMs> { <grid::signals::EpochMs>::from_http_date(a0) }
    fn traits() where grid::signals::EpochMs: Clone + Copy + Eq + From<jiff::Timestamp> + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::signals::LabelName) { match value {
        grid::signals::LabelName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::signals::LabelName, grid::types::MetricNameError> { <grid::signals::LabelName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::signals::LabelName) -> &'this str { <grid::signals::LabelName>::as_str(a0) }
    fn traits() where grid::signals::LabelName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::signals::MetricName) { match value {
        grid::signals::MetricName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::signals::MetricName, grid::types::MetricNameError> { <grid::signals::MetricName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::signals::MetricName) -> &'this str { <grid::signals::MetricName>::as_str(a0) }
    fn traits() where grid::signals::MetricName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::signals::Moment) { match value {
        grid::signals::Moment { wall: f0, steady: f1 } => { is::<grid::signals::EpochMs>(f0); is::<grid::signals::clock::MonotonicMs>(f1); }
    } }
    fn set_since_(a0: grid::signals::Moment, a1: grid::signals::Moment) -> i64 { <grid::signals::Moment>::set_since(a0, a1) }
    fn traits() where grid::signals::Moment: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::ProviderName) { match value {
        grid::signals::ProviderName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::signals::ProviderName, grid::types::MetricNameError> { <grid::signals::ProviderName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::signals::ProviderName) -> &'this str { <grid::signals::ProviderName>::as_str(a0) }
    fn traits() where grid::signals::ProviderName: Clone + Eq + From<&'static grid::types::ServiceName> + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::signals::Row) { match value {
        grid::signals::Row { site: f0, provider: f1, name: f2, labels: f3, value: f4, stamp: f5 } => { is::<grid::types::NodeName>(f0); is::<grid::signals::ProviderName>(f1); is::<grid::signals::MetricName>(f2); is::<grid::signals::row::Labels>(f3); is::<f64>(f4); is::<grid::signals::EpochMs>(f5); }
    } }
    fn order_<'this>(a0: &'this grid::signals::Row, a1: &grid::signals::Row) -> std::cmp::Ordering { <grid::signals::Row>::order(a0, a1) }
    fn write_<'this>(a0: &'this grid::signals::Row, a1: &mut String) { <grid::signals::Row>::write(a0, a1) }
    fn traits() where grid::signals::Row: Clone + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::clock::MonotonicMs) { match value {
        grid::signals::clock::MonotonicMs { .. } => { }
    } }
    const fn new_(a0: u64) -> grid::signals::clock::MonotonicMs { <grid::signals::clock::MonotonicMs>::new(a0) }
    const fn age_at_(a0: grid::signals::clock::MonotonicMs, a1: grid::signals::clock::MonotonicMs) -> u64 { <grid::signals::clock::MonotonicMs>::age_at(a0, a1) }
    fn traits() where grid::signals::clock::MonotonicMs: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::contract::Accepted) { match value {
        grid::signals::contract::Accepted { .. } => { }
    } }
    fn with_(a0: impl IntoIterator<Item = (grid::signals::MetricName, grid::signals::contract::Scale)>) -> grid::signals::contract::Accepted { <grid::signals::contract::Accepted>::with(a0) }
    fn contract_() -> grid::signals::contract::Accepted { <grid::signals::contract::Accepted>::contract() }
    fn scale_<'this>(a0: &'this grid::signals::contract::Accepted, a1: &str) -> Option<grid::signals::contract::Scale> { <grid::signals::contract::Accepted>::scale(a0, a1) }
    fn traits() where grid::signals::contract::Accepted: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_AGE_MS_() { is::<i64>(&grid::signals::contract::MAX_AGE_MS); } };
const _: () = {
    fn shape(value: &grid::signals::contract::Scale) { match value {
        grid::signals::contract::Scale::Amount => { }
        grid::signals::contract::Scale::Part => { }
    } }
    fn holds_(a0: grid::signals::contract::Scale, a1: f64) -> bool { <grid::signals::contract::Scale>::holds(a0, a1) }
    fn traits() where grid::signals::contract::Scale: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::signals::contract::Scrape) { match value {
        grid::signals::contract::Scrape { rows: f0, flaws: f1, withheld: f2 } => { is::<Vec<grid::signals::Row>>(f0); is::<grid::signals::Counts<grid::signals::exposition::LineError>>(f1); is::<grid::signals::Counts<grid::signals::contract::WithholdReason>>(f2); }
    } }
    fn samples_<'this>(a0: &'this grid::signals::contract::Scrape) -> u64 { <grid::signals::contract::Scrape>::samples(a0) }
    fn traits() where grid::signals::contract::Scrape: Clone + Default + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::contract::WithholdReason) { match value {
        grid::signals::contract::WithholdReason::Kind => { }
        grid::signals::contract::WithholdReason::Suffix => { }
        grid::signals::contract::WithholdReason::NotFinite => { }
        grid::signals::contract::WithholdReason::Old => { }
        grid::signals::contract::WithholdReason::Labels => { }
        grid::signals::contract::WithholdReason::Repeated => { }
    } }
    fn as_str_(a0: grid::signals::contract::WithholdReason) -> &'static str { <grid::signals::contract::WithholdReason>::as_str(a0) }
    fn traits() where grid::signals::contract::WithholdReason: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::hash::Hash {}
};
const _: () = { fn scrape_(a0: &grid::types::NodeName, a1: &grid::signals::ProviderName, a2: &[u8], a3: grid::signals::EpochMs, a4: grid::signals::exposition::Limits) -> Result<grid::signals::contract::Scrape, grid::signals::exposition::ExpositionError> { grid::signals::contract::scrape(a0, a1, a2, a3, a4) } };
const _: () = {
    fn shape(value: &grid::signals::exposition::ExpositionError) { match value {
        grid::signals::exposition::ExpositionError::TooLarge { bytes: f0, most: f1 } => { is::<usize>(f0); is::<usize>(f1); }
    } }
    fn traits() where grid::signals::exposition::ExpositionError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape<'r, 'a>(value: &grid::signals::exposition::Item<'r, 'a>) { match value {
        grid::signals::exposition::Item::Type { name: f0, kind: f1 } => { is::<&'a str>(f0); is::<grid::signals::exposition::Kind>(f1); }
        grid::signals::exposition::Item::Sample { 0: f0 } => { is::<grid::signals::exposition::Sample<'r, 'a>>(f0); }
    } }
    fn traits() where grid::signals::exposition::Item<'static, 'static>: Clone + Copy + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::exposition::Kind) { match value {
        grid::signals::exposition::Kind::Counter => { }
        grid::signals::exposition::Kind::Gauge => { }
        grid::signals::exposition::Kind::Histogram => { }
        grid::signals::exposition::Kind::Summary => { }
        grid::signals::exposition::Kind::Untyped => { }
        grid::signals::exposition::Kind::Other => { }
    } }
    fn traits() where grid::signals::exposition::Kind: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape<'a>(value: &grid::signals::exposition::Label<'a>) { match value {
        grid::signals::exposition::Label { name: f0, value: f1 } => { is::<&'a str>(f0); is::<std::borrow::Cow<'a, str>>(f1); }
    } }
    fn traits() where grid::signals::exposition::Label<'static>: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::exposition::Limits) { match value {
        grid::signals::exposition::Limits { body: f0, line: f1, labels: f2, samples: f3, name: f4 } => { is::<usize>(f0); is::<usize>(f1); is::<usize>(f2); is::<usize>(f3); is::<usize>(f4); }
    } }
    fn CONTRACT_() { is::<grid::signals::exposition::Limits>(&<grid::signals::exposition::Limits>::CONTRACT); }
    fn traits() where grid::signals::exposition::Limits: Clone + Copy + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::exposition::LineError) { match value {
        grid::signals::exposition::LineError::Unterminated => { }
        grid::signals::exposition::LineError::LineTooLong => { }
        grid::signals::exposition::LineError::NotUtf8 => { }
        grid::signals::exposition::LineError::NameTooLong => { }
        grid::signals::exposition::LineError::TooManyLabels => { }
        grid::signals::exposition::LineError::RepeatedLabel => { }
        grid::signals::exposition::LineError::Value => { }
        grid::signals::exposition::LineError::Timestamp => { }
        grid::signals::exposition::LineError::Syntax => { }
        grid::signals::exposition::LineError::Type => { }
        grid::signals::exposition::LineError::TooManySamples => { }
    } }
    fn as_str_(a0: grid::signals::exposition::LineError) -> &'static str { <grid::signals::exposition::LineError>::as_str(a0) }
    fn traits() where grid::signals::exposition::LineError: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape<'a>(value: &grid::signals::exposition::Reader<'a>) { match value {
        grid::signals::exposition::Reader { .. } => { }
    } }
    fn new_<'a>(a0: &'a [u8], a1: grid::signals::exposition::Limits) -> Result<grid::signals::exposition::Reader<'a>, grid::signals::exposition::ExpositionError> { grid::signals::exposition::Reader::new(a0, a1) }
    fn next_item_<'this, 'a>(a0: &'this mut grid::signals::exposition::Reader<'a>) -> Option<grid::signals::exposition::Item<'this, 'a>> { grid::signals::exposition::Reader::next_item(a0) }
    fn flaws_<'this, 'a>(a0: &'this grid::signals::exposition::Reader<'a>) -> &'this grid::signals::Counts<grid::signals::exposition::LineError> { grid::signals::exposition::Reader::flaws(a0) }
    fn into_flaws_<'a>(a0: grid::signals::exposition::Reader<'a>) -> grid::signals::Counts<grid::signals::exposition::LineError> { grid::signals::exposition::Reader::into_flaws(a0) }
    fn traits() where grid::signals::exposition::Reader<'static>: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape<'r, 'a>(value: &grid::signals::exposition::Sample<'r, 'a>) { match value {
        grid::signals::exposition::Sample { name: f0, labels: f1, value: f2, stamp: f3 } => { is::<&'a str>(f0); is::<&'r [grid::signals::exposition::Label<'a>]>(f1); is::<f64>(f2); is::<Option<grid::signals::EpochMs>>(f3); }
    } }
    fn traits() where grid::signals::exposition::Sample<'static, 'static>: Clone + Copy + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn LIMITS_() { is::<grid::signals::exposition::Limits>(&grid::signals::local::LIMITS); } };
const _: () = {
    fn shape(value: &grid::signals::local::LocalSignals) { match value {
        grid::signals::local::LocalSignals { rows: f0, refused: f1, flaws: f2 } => { is::<Vec<(grid::signals::Row, u64)>>(f0); is::<grid::signals::Counts<grid::signals::reading::RejectReason>>(f1); is::<grid::signals::Counts<grid::signals::exposition::LineError>>(f2); }
    } }
    fn traits() where grid::signals::local::LocalSignals: Clone + Default + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn read_(a0: &[u8], a1: Option<&str>, a2: grid::signals::exposition::Limits) -> Result<grid::signals::local::LocalSignals, grid::signals::reading::ResponseError> { grid::signals::local::read(a0, a1, a2) } };
const _: () = {
    fn shape(value: &grid::signals::measure::Load) { match value {
        grid::signals::measure::Load { .. } => { }
    } }
    fn new_(a0: f64) -> Result<grid::signals::measure::Load, grid::signals::measure::LoadError> { <grid::signals::measure::Load>::new(a0) }
    fn get_(a0: grid::signals::measure::Load) -> f64 { <grid::signals::measure::Load>::get(a0) }
    fn traits() where grid::signals::measure::Load: Clone + Copy + PartialEq + PartialOrd + Send + Sync + TryFrom<f64> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::measure::LoadError) { match value {
        grid::signals::measure::LoadError { .. } => { }
    } }
    fn traits() where grid::signals::measure::LoadError: Clone + Copy + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::signals::measure::Mapping) { match value {
        grid::signals::measure::Mapping { .. } => { }
    } }
    fn with_(a0: impl IntoIterator<Item = (grid::types::Signal, grid::signals::MetricName)>) -> grid::signals::measure::Mapping { <grid::signals::measure::Mapping>::with(a0) }
    fn added_<'this>(a0: &'this grid::signals::measure::Mapping) -> impl Iterator<Item = (grid::signals::MetricName, grid::signals::contract::Scale)> + 'this { <grid::signals::measure::Mapping>::added(a0) }
    fn measure_<'this, 'a>(a0: &'this grid::signals::measure::Mapping, a1: impl Iterator<Item = &'a grid::signals::Row> + Clone) -> grid::signals::measure::Signals { <grid::signals::measure::Mapping>::measure(a0, a1) }
    fn traits() where grid::signals::measure::Mapping: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::measure::Measured) { match value {
        grid::signals::measure::Measured { value: f0, stamp: f1 } => { is::<grid::signals::measure::Load>(f0); is::<grid::signals::EpochMs>(f1); }
    } }
    fn fresh_<'this>(a0: &'this grid::signals::measure::Measured, a1: grid::signals::EpochMs) -> Option<grid::signals::measure::Load> { <grid::signals::measure::Measured>::fresh(a0, a1) }
    fn traits() where grid::signals::measure::Measured: Clone + Copy + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn STALE_MS_() { is::<u64>(&grid::signals::measure::STALE_MS); } };
const _: () = {
    fn shape(value: &grid::signals::measure::Signals) { match value {
        grid::signals::measure::Signals { queue_depth: f0, kv_cache_pressure: f1, ready: f2 } => { is::<Option<grid::signals::measure::Measured>>(f0); is::<Option<grid::signals::measure::Measured>>(f1); is::<Option<grid::signals::measure::Measured>>(f2); }
    } }
    fn traits() where grid::signals::measure::Signals: Clone + Copy + Default + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::observation::Observation) { match value {
        grid::signals::observation::Observation { site: f0, provider: f1, signals: f2, scored: f3 } => { is::<grid::types::NodeName>(f0); is::<grid::signals::ProviderName>(f1); is::<grid::signals::measure::Signals>(f2); is::<Option<grid::signals::score::Scored>>(f3); }
    } }
    fn traits() where grid::signals::observation::Observation: Clone + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::observation::Watch) { match value {
        grid::signals::observation::Watch { mapping: f0, strategy: f1 } => { is::<grid::signals::measure::Mapping>(f0); is::<grid::types::Strategy>(f1); }
    } }
    fn traits() where grid::signals::observation::Watch: Clone + Default + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn observe_(a0: &[grid::signals::Row], a1: &std::collections::BTreeMap<grid::signals::ProviderName, grid::signals::observation::Watch>, a2: grid::types::SignalMode, a3: grid::signals::EpochMs) -> Vec<grid::signals::observation::Observation> { grid::signals::observation::observe(a0, a1, a2, a3) } };
const _: () = { fn FORMAT_() { is::<u32>(&grid::signals::overlay::FORMAT); } };
const _: () = { fn MAX_BYTES_() { is::<usize>(&grid::signals::overlay::MAX_BYTES); } };
const _: () = {
    fn shape(value: &grid::signals::overlay::Overlay) { match value {
        grid::signals::overlay::Overlay { format: f0, mesh: f1, site: f2, mode: f3, written: f4, rows: f5 } => { is::<u32>(f0); is::<Option<grid::types::MeshName>>(f1); is::<grid::types::NodeName>(f2); is::<grid::types::SignalMode>(f3); is::<grid::signals::EpochMs>(f4); is::<Vec<grid::signals::overlay::OverlayRow>>(f5); }
    } }
    fn new_(a0: Option<grid::types::MeshName>, a1: grid::types::NodeName, a2: grid::types::SignalMode, a3: grid::signals::EpochMs, a4: impl IntoIterator<Item = grid::signals::observation::Observation>) -> grid::signals::overlay::Overlay { <grid::signals::overlay::Overlay>::new(a0, a1, a2, a3, a4) }
    fn read_(a0: &[u8]) -> Result<grid::signals::overlay::Overlay, grid::signals::overlay::OverlayError> { <grid::signals::overlay::Overlay>::read(a0) }
    fn traits() where grid::signals::overlay::Overlay: Clone + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::overlay::OverlayError) { match value {
        grid::signals::overlay::OverlayError::TooLarge { 0: f0 } => { is::<usize>(f0); }
        grid::signals::overlay::OverlayError::Format { 0: f0 } => { is::<u32>(f0); }
        grid::signals::overlay::OverlayError::Damaged { what: f0, line: f1, column: f2 } => { is::<&'static str>(f0); is::<usize>(f1); is::<usize>(f2); }
    } }
    fn traits() where grid::signals::overlay::OverlayError: From<serde_json::Error> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::signals::overlay::OverlayRow) { match value {
        grid::signals::overlay::OverlayRow { site: f0, provider: f1, score: f2, signals: f3 } => { is::<grid::types::NodeName>(f0); is::<grid::signals::ProviderName>(f1); is::<Option<grid::signals::score::Score>>(f2); is::<grid::signals::overlay::OverlaySignals>(f3); }
    } }
    fn traits() where grid::signals::overlay::OverlayRow: Clone + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::overlay::OverlaySignals) { match value {
        grid::signals::overlay::OverlaySignals { queue_depth: f0, kv_cache_pressure: f1, ready: f2 } => { is::<grid::signals::overlay::SignalState>(f0); is::<grid::signals::overlay::SignalState>(f1); is::<grid::signals::overlay::SignalState>(f2); }
    } }
    fn traits() where grid::signals::overlay::OverlaySignals: Clone + Copy + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::overlay::SignalState) { match value {
        grid::signals::overlay::SignalState::Fresh { value: f0, age_ms: f1 } => { is::<grid::signals::measure::Load>(f0); is::<u64>(f1); }
        grid::signals::overlay::SignalState::Stale { age_ms: f0 } => { is::<u64>(f0); }
        grid::signals::overlay::SignalState::Missing => { }
    } }
    fn traits() where grid::signals::overlay::SignalState: Clone + Copy + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn schema_() -> schemars::Schema { grid::signals::overlay::schema() } };
const _: () = { fn MAX_BYTES_() { is::<usize>(&grid::signals::query::MAX_BYTES); } };
const _: () = { fn MAX_NAMES_() { is::<usize>(&grid::signals::query::MAX_NAMES); } };
const _: () = {
    fn shape(value: &grid::signals::query::Query) { match value {
        grid::signals::query::Query { .. } => { }
    } }
    fn parse_(a0: &str) -> Result<grid::signals::query::Query, grid::signals::query::QueryError> { <grid::signals::query::Query>::parse(a0) }
    fn picks_<'this>(a0: &'this grid::signals::query::Query, a1: &grid::signals::Row) -> bool { <grid::signals::query::Query>::picks(a0, a1) }
    fn traits() where grid::signals::query::Query: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::query::QueryError) { match value {
        grid::signals::query::QueryError::TooLong { 0: f0 } => { is::<usize>(f0); }
        grid::signals::query::QueryError::TooManyNames => { }
        grid::signals::query::QueryError::Encoding => { }
    } }
    fn traits() where grid::signals::query::QueryError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn MAX_PROVIDERS_() { is::<usize>(&grid::signals::reading::MAX_PROVIDERS); } };
const _: () = {
    fn shape(value: &grid::signals::reading::PeerSignals) { match value {
        grid::signals::reading::PeerSignals { rows: f0, refused: f1, flaws: f2 } => { is::<Vec<grid::signals::Row>>(f0); is::<grid::signals::Counts<grid::signals::reading::RejectReason>>(f1); is::<grid::signals::Counts<grid::signals::exposition::LineError>>(f2); }
    } }
    fn traits() where grid::signals::reading::PeerSignals: Clone + Default + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::reading::RejectReason) { match value {
        grid::signals::reading::RejectReason::Site => { }
        grid::signals::reading::RejectReason::Provider => { }
        grid::signals::reading::RejectReason::TooManyProviders => { }
        grid::signals::reading::RejectReason::Value => { }
        grid::signals::reading::RejectReason::NoStamp => { }
        grid::signals::reading::RejectReason::Future => { }
        grid::signals::reading::RejectReason::Old => { }
        grid::signals::reading::RejectReason::Labels => { }
        grid::signals::reading::RejectReason::Repeated => { }
    } }
    fn as_str_(a0: grid::signals::reading::RejectReason) -> &'static str { <grid::signals::reading::RejectReason>::as_str(a0) }
    fn traits() where grid::signals::reading::RejectReason: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::signals::reading::ResponseError) { match value {
        grid::signals::reading::ResponseError::Exposition { 0: f0 } => { is::<grid::signals::exposition::ExpositionError>(f0); }
        grid::signals::reading::ResponseError::NoDate => { }
    } }
    fn traits() where grid::signals::reading::ResponseError: Clone + Copy + Eq + From<grid::signals::exposition::ExpositionError> + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn SLACK_MS_() { is::<i64>(&grid::signals::reading::SLACK_MS); } };
const _: () = { fn TTL_MS_() { is::<u64>(&grid::signals::reading::TTL_MS); } };
const _: () = { fn read_(a0: &grid::types::NodeName, a1: &[u8], a2: Option<&str>, a3: grid::signals::EpochMs, a4: &grid::signals::contract::Accepted, a5: grid::signals::exposition::Limits) -> Result<grid::signals::reading::PeerSignals, grid::signals::reading::ResponseError> { grid::signals::reading::read(a0, a1, a2, a3, a4, a5) } };
const _: () = { fn CONTENT_TYPE_() { is::<&str>(&grid::signals::response::CONTENT_TYPE); } };
const _: () = {
    fn shape(value: &grid::signals::response::Response) { match value {
        grid::signals::response::Response { body: f0, age: f1, date: f2, left_out: f3 } => { is::<String>(f0); is::<Option<u64>>(f1); is::<String>(f2); is::<u64>(f3); }
    } }
    fn traits() where grid::signals::response::Response: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn respond_<'a>(a0: impl IntoIterator<Item = &'a grid::signals::Row>, a1: &grid::signals::query::Query, a2: grid::signals::EpochMs, a3: grid::signals::exposition::Limits) -> grid::signals::response::Response { grid::signals::response::respond(a0, a1, a2, a3) } };
const _: () = {
    fn shape(value: &grid::signals::row::Labels) { match value {
        grid::signals::row::Labels { .. } => { }
    } }
    fn new_(a0: Vec<(grid::signals::LabelName, Box<str>)>) -> Result<grid::signals::row::Labels, grid::signals::row::LabelsError> { <grid::signals::row::Labels>::new(a0) }
    fn iter_<'this>(a0: &'this grid::signals::row::Labels) -> impl Iterator<Item = (&'this str, &'this str)> { <grid::signals::row::Labels>::iter(a0) }
    fn traits() where grid::signals::row::Labels: Clone + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::row::LabelsError) { match value {
        grid::signals::row::LabelsError::TooMany => { }
        grid::signals::row::LabelsError::Repeated => { }
        grid::signals::row::LabelsError::Reserved => { }
    } }
    fn traits() where grid::signals::row::LabelsError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn MAX_LABELS_() { is::<usize>(&grid::signals::row::MAX_LABELS); } };
const _: () = { fn PROVIDER_() { is::<&str>(&grid::signals::row::PROVIDER); } };
const _: () = { fn SITE_() { is::<&str>(&grid::signals::row::SITE); } };
const _: () = {
    fn shape(value: &grid::signals::score::Score) { match value {
        grid::signals::score::Score { .. } => { }
    } }
    fn NEUTRAL_() { is::<grid::signals::score::Score>(&<grid::signals::score::Score>::NEUTRAL); }
    fn new_(a0: f64) -> Result<grid::signals::score::Score, grid::signals::score::ScoreError> { <grid::signals::score::Score>::new(a0) }
    fn get_(a0: grid::signals::score::Score) -> f64 { <grid::signals::score::Score>::get(a0) }
    fn traits() where grid::signals::score::Score: Clone + Copy + PartialEq + PartialOrd + Send + Sync + TryFrom<f64> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::score::ScoreError) { match value {
        grid::signals::score::ScoreError { .. } => { }
    } }
    fn traits() where grid::signals::score::ScoreError: Clone + Copy + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::signals::score::Scored) { match value {
        grid::signals::score::Scored { score: f0, stamp: f1 } => { is::<grid::signals::score::Score>(f0); is::<Option<grid::signals::EpochMs>>(f1); }
    } }
    fn at_<'this>(a0: &'this grid::signals::score::Scored, a1: grid::signals::EpochMs) -> grid::signals::score::Score { <grid::signals::score::Scored>::at(a0, a1) }
    fn traits() where grid::signals::score::Scored: Clone + Copy + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn FORMAT_() { is::<u32>(&grid::signals::site::FORMAT); } };
const _: () = {
    fn shape(value: &grid::signals::site::Identity) { match value {
        grid::signals::site::Identity { certificate: f0, key: f1, authorities: f2 } => { is::<grid::types::MachinePath>(f0); is::<grid::types::MachinePath>(f1); is::<grid::types::ReleasePath>(f2); }
    } }
    fn traits() where grid::signals::site::Identity: Clone + Default + Eq + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn MAX_BYTES_() { is::<usize>(&grid::signals::site::MAX_BYTES); } };
const _: () = { fn MAX_PEERS_() { is::<usize>(&grid::signals::site::MAX_PEERS); } };
const _: () = { fn MAX_SCRAPES_() { is::<usize>(&grid::signals::site::MAX_SCRAPES); } };
const _: () = { fn MAX_WATCHES_() { is::<usize>(&grid::signals::site::MAX_WATCHES); } };
const _: () = {
    fn shape(value: &grid::signals::site::Map) { match value {
        grid::signals::site::Map { signal: f0, metric: f1 } => { is::<grid::types::Signal>(f0); is::<grid::signals::MetricName>(f1); }
    } }
    fn traits() where grid::signals::site::Map: Clone + Eq + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::Network) { match value {
        grid::signals::site::Network { .. } => { }
    } }
    fn mesh_<'this>(a0: &'this grid::signals::site::Network) -> Option<&'this grid::types::MeshName> { <grid::signals::site::Network>::mesh(a0) }
    fn traits() where grid::signals::site::Network: Clone + Default + Eq + From<grid::types::MeshName> + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::Peer) { match value {
        grid::signals::site::Peer { name: f0, host: f1, pins: f2 } => { is::<grid::types::NodeName>(f0); is::<grid::types::PeerHost>(f1); is::<grid::signals::site::Pins>(f2); }
    } }
    fn traits() where grid::signals::site::Peer: Clone + Eq + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::Peers) { match value {
        grid::signals::site::Peers { format: f0, peers: f1 } => { is::<u32>(f0); is::<Vec<grid::signals::site::Peer>>(f1); }
    } }
    fn new_(a0: Vec<grid::signals::site::Peer>) -> grid::signals::site::Peers { <grid::signals::site::Peers>::new(a0) }
    fn read_(a0: &[u8]) -> Result<grid::signals::site::Peers, grid::signals::site::SiteError> { <grid::signals::site::Peers>::read(a0) }
    fn write_<'this>(a0: &'this grid::signals::site::Peers) -> Result<String, grid::signals::site::SiteError> { <grid::signals::site::Peers>::write(a0) }
    fn traits() where grid::signals::site::Peers: Clone + Eq + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::Pins) { match value {
        grid::signals::site::Pins { .. } => { }
    } }
    fn new_(a0: impl IntoIterator<Item = grid::types::Digest>) -> Result<grid::signals::site::Pins, grid::signals::site::PinsError> { <grid::signals::site::Pins>::new(a0) }
    fn is_empty_<'this>(a0: &'this grid::signals::site::Pins) -> bool { <grid::signals::site::Pins>::is_empty(a0) }
    fn iter_<'this>(a0: &'this grid::signals::site::Pins) -> impl Iterator<Item = &'this grid::types::Digest> { <grid::signals::site::Pins>::iter(a0) }
    fn contains_<'this>(a0: &'this grid::signals::site::Pins, a1: &grid::types::Digest) -> bool { <grid::signals::site::Pins>::contains(a0, a1) }
    fn traits() where grid::signals::site::Pins: Clone + Default + Eq + PartialEq + Send + Sync + TryFrom<Vec<String>> + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::PinsError) { match value {
        grid::signals::site::PinsError::TooMany { 0: f0 } => { is::<usize>(f0); }
        grid::signals::site::PinsError::Form => { }
    } }
    fn traits() where grid::signals::site::PinsError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::signals::site::Scrape) { match value {
        grid::signals::site::Scrape { provider: f0, url: f1 } => { is::<grid::signals::ProviderName>(f0); is::<grid::types::ScrapeUrl>(f1); }
    } }
    fn traits() where grid::signals::site::Scrape: Clone + Eq + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::Site) { match value {
        grid::signals::site::Site { format: f0, network: f1, site: f2, mode: f3, trust: f4, port: f5, state: f6, metrics: f7, peers: f8, identity: f9, settings: f10, scrapes: f11, watches: f12 } => { is::<u32>(f0); is::<grid::signals::site::Network>(f1); is::<grid::types::NodeName>(f2); is::<grid::types::SignalMode>(f3); is::<grid::types::PeerTrust>(f4); is::<u16>(f5); is::<grid::types::AbsolutePath>(f6); is::<std::net::SocketAddr>(f7); is::<grid::types::ReleasePath>(f8); is::<grid::signals::site::Identity>(f9); is::<grid::types::Settings>(f10); is::<Vec<grid::signals::site::Scrape>>(f11); is::<Vec<grid::signals::site::WatchConfig>>(f12); }
    } }
    fn new_(a0: grid::types::MeshName, a1: grid::types::NodeName, a2: grid::types::AbsolutePath) -> grid::signals::site::Site { <grid::signals::site::Site>::new(a0, a1, a2) }
    fn watches_<'this>(a0: &'this grid::signals::site::Site) -> std::collections::BTreeMap<grid::signals::ProviderName, grid::signals::observation::Watch> { <grid::signals::site::Site>::watches(a0) }
    fn accepted_<'this>(a0: &'this grid::signals::site::Site) -> grid::signals::contract::Accepted { <grid::signals::site::Site>::accepted(a0) }
    fn read_(a0: &[u8]) -> Result<grid::signals::site::Site, grid::signals::site::SiteError> { <grid::signals::site::Site>::read(a0) }
    fn write_<'this>(a0: &'this grid::signals::site::Site) -> Result<String, grid::signals::site::SiteError> { <grid::signals::site::Site>::write(a0) }
    fn traits() where grid::signals::site::Site: Clone + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::signals::site::SiteError) { match value {
        grid::signals::site::SiteError::TooLarge { 0: f0 } => { is::<usize>(f0); }
        grid::signals::site::SiteError::NotText => { }
        grid::signals::site::SiteError::Syntax { 0: f0 } => { is::<String>(f0); }
        grid::signals::site::SiteError::Format { 0: f0 } => { is::<u32>(f0); }
        grid::signals::site::SiteError::NoNetwork { mode: f0, trust: f1 } => { is::<grid::types::SignalMode>(f0); is::<grid::types::PeerTrust>(f1); }
        grid::signals::site::SiteError::Networks { 0: f0 } => { is::<usize>(f0); }
        grid::signals::site::SiteError::TooMany { what: f0, count: f1, most: f2 } => { is::<&'static str>(f0); is::<usize>(f1); is::<usize>(f2); }
        grid::signals::site::SiteError::Twice { what: f0, name: f1 } => { is::<&'static str>(f0); is::<String>(f1); }
        grid::signals::site::SiteError::SharedPin { pin: f0, first: f1, second: f2 } => { is::<grid::types::Digest>(f0); is::<grid::types::NodeName>(f1); is::<grid::types::NodeName>(f2); }
        grid::signals::site::SiteError::Scales { 0: f0 } => { is::<grid::signals::MetricName>(f0); }
        grid::signals::site::SiteError::Port => { }
        grid::signals::site::SiteError::Metrics { 0: f0 } => { is::<std::net::SocketAddr>(f0); }
        grid::signals::site::SiteError::Settings { 0: f0 } => { is::<grid::types::SettingsError>(f0); }
    } }
    fn traits() where grid::signals::site::SiteError: Clone + Eq + From<grid::types::SettingsError> + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::signals::site::WatchConfig) { match value {
        grid::signals::site::WatchConfig { provider: f0, score: f1, maps: f2 } => { is::<grid::signals::ProviderName>(f0); is::<grid::types::Strategy>(f1); is::<Vec<grid::signals::site::Map>>(f2); }
    } }
    fn traits() where grid::signals::site::WatchConfig: Clone + PartialEq + Send + Sync + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::CheckError) { match value {
        grid::site::CheckError::Config { 0: f0 } => { is::<grid::site::ConfigError>(f0); }
        grid::site::CheckError::NoStatus { 0: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::site::CheckError::Status { path: f0, why: f1 } => { is::<std::path::PathBuf>(f0); is::<String>(f1); }
        grid::site::CheckError::NotRunning { 0: f0 } => { is::<u32>(f0); }
        grid::site::CheckError::Stopping { 0: f0 } => { is::<u32>(f0); }
        grid::site::CheckError::Mode { runs: f0, declared: f1 } => { is::<grid::types::SignalMode>(f0); is::<grid::types::SignalMode>(f1); }
        grid::site::CheckError::Trust { runs: f0, declared: f1 } => { is::<grid::types::PeerTrust>(f0); is::<grid::types::PeerTrust>(f1); }
        grid::site::CheckError::Certificate => { }
        grid::site::CheckError::Unfit { 0: f0 } => { }
        grid::site::CheckError::Files { waits_for: f0 } => { is::<Vec<String>>(f0); }
    } }
    fn traits() where grid::site::CheckError: From<grid::site::ConfigError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::site::ConfigError) { match value {
        grid::site::ConfigError::Networks { 0: f0 } => { is::<usize>(f0); }
        grid::site::ConfigError::Io { path: f0, source: f1 } => { is::<std::path::PathBuf>(f0); is::<std::io::Error>(f1); }
        grid::site::ConfigError::File { path: f0, source: f1 } => { is::<std::path::PathBuf>(f0); is::<grid::signals::site::SiteError>(f1); }
        grid::site::ConfigError::Identity { path: f0, source: f1 } => { is::<std::path::PathBuf>(f0); }
    } }
    fn traits() where grid::site::ConfigError: Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::site::Endpoint) { match value {
        grid::site::Endpoint::Config { 0: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::site::Endpoint::Named { host: f0, port: f1, certificate: f2, key: f3 } => { is::<grid::types::PeerHost>(f0); is::<u16>(f1); is::<std::path::PathBuf>(f2); is::<std::path::PathBuf>(f3); }
    } }
    fn send_<'this>(a0: &'this grid::site::Endpoint, a1: &grid::evidence::Report, a2: std::time::Instant) -> Result<grid::site::ReportResponse, grid::site::SendError> { <grid::site::Endpoint>::send(a0, a1, a2) }
    fn traits() where grid::site::Endpoint: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::ExitReason) { match value {
        grid::site::ExitReason::Stopped => { }
        grid::site::ExitReason::Restart { 0: f0 } => { is::<grid::site::Restart>(f0); }
    } }
    fn traits() where grid::site::ExitReason: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::Family) { match value {
        grid::site::Family { name: f0, help: f1, labels: f2 } => { is::<&'static str>(f0); is::<&'static str>(f1); is::<&'static [&'static str]>(f2); }
    } }
    fn traits() where grid::site::Family: Clone + Copy + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::FamilyKind) { match value {
        grid::site::FamilyKind::Gauge => { }
        grid::site::FamilyKind::Counter => { }
    } }
    const fn as_str_(a0: grid::site::FamilyKind) -> &'static str { <grid::site::FamilyKind>::as_str(a0) }
    fn traits() where grid::site::FamilyKind: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::LiveChange) { match value {
        grid::site::LiveChange::Certificate => { }
        grid::site::LiveChange::Trust { 0: f0 } => { is::<grid::types::PeerTrust>(f0); }
        grid::site::LiveChange::Scrapes => { }
        grid::site::LiveChange::Watches => { }
        grid::site::LiveChange::Authorities => { }
        grid::site::LiveChange::PeersCome { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
        grid::site::LiveChange::PeersLeave { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
        grid::site::LiveChange::Pins { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
        grid::site::LiveChange::Hosts { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::NodeName>>(f0); }
    } }
    fn traits() where grid::site::LiveChange: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::PollError) { match value {
        grid::site::PollError::Timeout => { }
        grid::site::PollError::Refused => { }
        grid::site::PollError::Transport { 0: f0 } => { is::<String>(f0); }
        grid::site::PollError::Server { 0: f0 } => { is::<hyper::http::StatusCode>(f0); }
        grid::site::PollError::Status { 0: f0 } => { is::<hyper::http::StatusCode>(f0); }
        grid::site::PollError::Identity { 0: f0 } => { is::<String>(f0); }
        grid::site::PollError::Address { 0: f0 } => { is::<std::net::SocketAddr>(f0); }
        grid::site::PollError::TooLarge { 0: f0 } => { is::<usize>(f0); }
        grid::site::PollError::Answer { 0: f0 } => { is::<grid::signals::reading::ResponseError>(f0); }
    } }
    fn traits() where grid::site::PollError: From<grid::signals::reading::ResponseError> + From<std::io::Error> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::site::ReadError) { match value {
        grid::site::ReadError::Identity { 0: f0 } => { }
        grid::site::ReadError::Authorities { 0: f0 } => { }
        grid::site::ReadError::Answer { 0: f0 } => { is::<grid::site::PollError>(f0); }
        grid::site::ReadError::Runtime { 0: f0 } => { is::<std::io::Error>(f0); }
    } }
    fn traits() where grid::site::ReadError: From<grid::site::PollError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape<'a>(value: &grid::site::ReadRequest<'a>) { match value {
        grid::site::ReadRequest { site: f0, host: f1, port: f2, trust: f3, pins: f4, authorities: f5, certificate: f6, key: f7, target: f8 } => { is::<grid::types::NodeName>(f0); is::<grid::types::PeerHost>(f1); is::<u16>(f2); is::<grid::types::PeerTrust>(f3); is::<grid::signals::site::Pins>(f4); is::<&'a str>(f5); is::<&'a [u8]>(f6); is::<&'a zeroize::Zeroizing<Vec<u8>>>(f7); is::<Option<grid::signals::ProviderName>>(f8); }
    } }
    fn traits() where grid::site::ReadRequest<'static>: Send + Sync {}
};
const _: () = {
    fn shape(value: &grid::site::ReportResponse) { match value {
        grid::site::ReportResponse { meaning: f0, status: f1, said: f2 } => { is::<grid::evidence::reporter::ResponseKind>(f0); is::<u16>(f1); is::<String>(f2); }
    } }
    fn traits() where grid::site::ReportResponse: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::Restart) { match value {
        grid::site::Restart::Mode { 0: f0 } => { is::<grid::types::SignalMode>(f0); }
        grid::site::Restart::Trust { 0: f0 } => { is::<grid::types::PeerTrust>(f0); }
        grid::site::Restart::Identity => { }
        grid::site::Restart::Place { 0: f0 } => { is::<&'static str>(f0); }
    } }
    fn traits() where grid::site::Restart: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::site::RunError) { match value {
        grid::site::RunError::Config { 0: f0 } => { is::<grid::site::ConfigError>(f0); }
        grid::site::RunError::Io { doing: f0, source: f1 } => { is::<String>(f0); is::<std::io::Error>(f1); }
        grid::site::RunError::Tls { 0: f0 } => { is::<rustls::Error>(f0); }
        grid::site::RunError::Part { 0: f0 } => { is::<&'static str>(f0); }
    } }
    fn traits() where grid::site::RunError: From<grid::site::ConfigError> + From<rustls::Error> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::site::SendError) { match value {
        grid::site::SendError::Config { 0: f0 } => { is::<grid::site::ConfigError>(f0); }
        grid::site::SendError::Gossip => { }
        grid::site::SendError::NobodyListens { 0: f0 } => { is::<String>(f0); }
        grid::site::SendError::NotOwn { 0: f0 } => { is::<String>(f0); }
        grid::site::SendError::Late { 0: f0 } => { is::<String>(f0); }
        grid::site::SendError::Transport { at: f0, why: f1 } => { is::<String>(f0); is::<String>(f1); }
    } }
    fn may_pass_<'this>(a0: &'this grid::site::SendError) -> bool { <grid::site::SendError>::may_pass(a0) }
    fn traits() where grid::site::SendError: From<grid::site::ConfigError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::site::SiteDeployment) { match value {
        grid::site::SiteDeployment { site: f0, certificate: f1 } => { is::<grid::signals::site::Site>(f0); is::<Option<grid::types::Digest>>(f1); }
    } }
    fn traits() where grid::site::SiteDeployment: Clone + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::SiteStatus) { match value {
        grid::site::SiteStatus { format: f0, version: f1, pid: f2, started: f3, network: f4, site: f5, mode: f6, trust: f7, listens: f8, certificate: f9, files: f10, peers: f11, crosses: f12, stopping: f13, waits_for: f14 } => { is::<u32>(f0); is::<String>(f1); is::<u32>(f2); is::<jiff::Timestamp>(f3); is::<Option<grid::types::MeshName>>(f4); is::<grid::types::NodeName>(f5); is::<grid::types::SignalMode>(f6); is::<grid::types::PeerTrust>(f7); is::<Option<String>>(f8); is::<Option<grid::types::Digest>>(f9); is::<Option<grid::types::Digest>>(f10); is::<usize>(f11); is::<bool>(f12); is::<bool>(f13); is::<Vec<String>>(f14); }
    } }
    fn traits() where grid::site::SiteStatus: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::site::StateDir) { match value {
        grid::site::StateDir { .. } => { }
    } }
    fn open_(a0: &std::path::Path) -> std::io::Result<grid::site::StateDir> { <grid::site::StateDir>::open(a0) }
    fn evidence_<'this>(a0: &'this grid::site::StateDir) -> std::path::PathBuf { <grid::site::StateDir>::evidence(a0) }
    fn has_<'this>(a0: &'this grid::site::StateDir, a1: &str) -> bool { <grid::site::StateDir>::has(a0, a1) }
    fn replace_<'this>(a0: &'this grid::site::StateDir, a1: &str, a2: &impl serde::Serialize) -> std::io::Result<()> { <grid::site::StateDir>::replace(a0, a1, a2) }
    fn hold_<'this>(a0: &'this grid::site::StateDir, a1: &str, a2: &impl serde::Serialize) -> std::io::Result<std::fs::File> { <grid::site::StateDir>::hold(a0, a1, a2) }
    fn traits() where grid::site::StateDir: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn check_(a0: &std::path::Path) -> Result<(), grid::site::CheckError> { grid::site::check(a0) } };
const _: () = { fn difference_(a0: &grid::site::SiteDeployment, a1: &grid::site::SiteDeployment) -> (Vec<grid::site::Restart>, Vec<grid::site::LiveChange>) { grid::site::difference(a0, a1) } };
const _: () = { fn evidence_in_(a0: &std::path::Path) -> std::path::PathBuf { grid::site::evidence_in(a0) } };
const _: () = { fn families_() -> impl Iterator<Item = (grid::site::Family, grid::site::FamilyKind)> { grid::site::families() } };
const _: () = { fn peers_(a0: &grid::signals::site::Peers, a1: &grid::signals::site::Peers) -> Vec<grid::site::LiveChange> { grid::site::peers_differ(a0, a1) } };
const _: () = { fn read_(a0: &grid::site::ReadRequest<'_>) -> Result<grid::signals::local::LocalSignals, grid::site::ReadError> { grid::site::read(a0) } };
const _: () = { fn run_(a0: &[std::path::PathBuf]) -> Result<grid::site::ExitReason, grid::site::RunError> { grid::site::run(a0) } };
const _: () = {
    fn shape(value: &grid::state::FileList) { match value {
        grid::state::FileList { .. } => { }
    } }
    fn pack_<'this>(a0: &'this mut grid::state::FileList) { <grid::state::FileList>::pack(a0) }
    fn traits() where grid::state::FileList: Clone + Default + Eq + From<Vec<grid::state::manifest::FileEntry>> + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::iter::FromIterator<grid::state::manifest::FileEntry> + std::ops::Deref {}
};
const _: () = {
    fn shape(value: &grid::state::Release) { match value {
        grid::state::Release { .. } => { }
    } }
    fn composed_(a0: grid::state::manifest::Manifest) -> Result<grid::state::Release, grid::compose::ComposeError> { <grid::state::Release>::composed(a0) }
    fn of_(a0: grid::state::manifest::Manifest) -> grid::state::Release { <grid::state::Release>::of(a0) }
    fn named_(a0: grid::state::manifest::Manifest, a1: grid::types::Digest) -> grid::state::Release { <grid::state::Release>::named(a0, a1) }
    fn migrations_<'this>(a0: &'this grid::state::Release) -> &'this std::collections::BTreeMap<grid::types::ServiceName, u64> { <grid::state::Release>::migrations(a0) }
    fn digest_<'this>(a0: &'this grid::state::Release) -> grid::types::Digest { <grid::state::Release>::digest(a0) }
    fn traits() where grid::state::Release: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::ops::Deref {}
};
const _: () = {
    fn shape(value: &grid::state::bundle::Bundle) { match value {
        grid::state::bundle::Bundle { manifest: f0, digest: f1, contents: f2, goes_on: f3, shut_out: f4, said_gone: f5, former_roots: f6 } => { is::<std::sync::Arc<grid::state::Release>>(f0); is::<grid::types::Digest>(f1); is::<std::collections::BTreeMap<grid::types::Digest, grid::state::bundle::Content>>(f2); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f3); is::<std::collections::BTreeSet<(grid::types::Digest, grid::types::ServiceName)>>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); is::<std::collections::BTreeSet<grid::types::AbsolutePath>>(f6); }
    } }
    fn traits() where grid::state::bundle::Bundle: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::bundle::Content) { match value {
        grid::state::bundle::Content::Bytes { 0: f0 } => { is::<std::sync::Arc<zeroize::Zeroizing<Vec<u8>>>>(f0); }
        grid::state::bundle::Content::Source { 0: f0 } => { is::<camino::Utf8PathBuf>(f0); }
        grid::state::bundle::Content::Kept => { }
    } }
    fn traits() where grid::state::bundle::Content: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::deployment::DeploymentUpdate) { match value {
        grid::state::deployment::DeploymentUpdate { .. } => { }
    } }
    fn traits() where grid::state::deployment::DeploymentUpdate: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::deployment::Deployments) { match value {
        grid::state::deployment::Deployments { .. } => { }
    } }
    fn traits() where grid::state::deployment::Deployments: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::deployment::Halt) { match value {
        grid::state::deployment::Halt { push: f0, node: f1, cause: f2, .. } => { is::<u64>(f0); is::<grid::types::NodeName>(f1); is::<String>(f2); }
    } }
    fn traits() where grid::state::deployment::Halt: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::health::FailedChecks) { match value {
        grid::state::health::FailedChecks { machine: f0, services: f1 } => { is::<Option<u64>>(f0); is::<std::collections::BTreeMap<grid::types::ServiceName, u64>>(f1); }
    } }
    const fn no_() -> grid::state::health::FailedChecks { <grid::state::health::FailedChecks>::no() }
    fn is_no_<'this>(a0: &'this grid::state::health::FailedChecks) -> bool { <grid::state::health::FailedChecks>::is_no(a0) }
    fn found_<'this>(a0: &'this mut grid::state::health::FailedChecks, a1: Option<grid::types::ServiceName>, a2: u64) { <grid::state::health::FailedChecks>::found(a0, a1, a2) }
    fn leave_<'this>(a0: &'this mut grid::state::health::FailedChecks, a1: bool, a2: impl Fn(&grid::types::ServiceName) -> bool) { <grid::state::health::FailedChecks>::leave(a0, a1, a2) }
    fn pushes_<'this>(a0: &'this grid::state::health::FailedChecks) -> std::collections::BTreeSet<u64> { <grid::state::health::FailedChecks>::pushes(a0) }
    fn traits() where grid::state::health::FailedChecks: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::location::Location) { match value {
        grid::state::location::Location { address: f0, root: f1 } => { is::<String>(f0); is::<Option<grid::types::AbsolutePath>>(f1); }
    } }
    fn of_(a0: &grid::mesh::Node) -> grid::state::location::Location { <grid::state::location::Location>::of(a0) }
    fn is_at_<'this>(a0: &'this grid::state::location::Location, a1: &grid::mesh::Node) -> bool { <grid::state::location::Location>::is_at(a0, a1) }
    fn told_<'this>(a0: &'this grid::state::location::Location, a1: Option<&grid::mesh::Node>) -> String { <grid::state::location::Location>::told(a0, a1) }
    fn traits() where grid::state::location::Location: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::manifest::Bound) { match value {
        grid::state::manifest::Bound { generation: f0, wants: f1, nodes: f2 } => { is::<grid::types::Generation>(f0); is::<grid::kinds::Wants>(f1); is::<std::collections::BTreeSet<grid::types::NodeName>>(f2); }
    } }
    fn traits() where grid::state::manifest::Bound: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn FORMAT_() { is::<u32>(&grid::state::manifest::FORMAT); } };
const _: () = {
    fn shape(value: &grid::state::manifest::FileEntry) { match value {
        grid::state::manifest::FileEntry { path: f0, mode: f1, owner: f2, sha256: f3, size: f4, install: f5 } => { is::<grid::types::ReleasePath>(f0); is::<u16>(f1); is::<Option<String>>(f2); is::<grid::types::Digest>(f3); is::<u64>(f4); is::<Option<grid::types::AbsolutePath>>(f5); }
    } }
    fn is_link_<'this>(a0: &'this grid::state::manifest::FileEntry) -> bool { <grid::state::manifest::FileEntry>::is_link(a0) }
    fn traits() where grid::state::manifest::FileEntry: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::manifest::Grant) { match value {
        grid::state::manifest::Grant { consumer: f0, generation: f1, wants: f2 } => { is::<grid::types::ServiceName>(f0); is::<grid::types::Generation>(f1); is::<grid::kinds::Wants>(f2); }
    } }
    fn traits() where grid::state::manifest::Grant: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::state::manifest::Grants) { is::<std::collections::BTreeSet<grid::state::manifest::Grant>>(value) } };
const _: () = {
    fn shape(value: &grid::state::manifest::Manifest) { match value {
        grid::state::manifest::Manifest { format: f0, mesh: f1, node: f2, services: f3, site: f4 } => { is::<u32>(f0); is::<grid::types::MeshName>(f1); is::<grid::types::NodeName>(f2); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::state::manifest::ServiceManifest>>(f3); is::<Option<grid::state::manifest::SiteManifest>>(f4); }
    } }
    fn MAX_BYTES_() { is::<usize>(&<grid::state::manifest::Manifest>::MAX_BYTES); }
    fn LONGEST_() { is::<usize>(&<grid::state::manifest::Manifest>::LONGEST); }
    fn canonical_<'this>(a0: &'this grid::state::manifest::Manifest) -> Vec<u8> { <grid::state::manifest::Manifest>::canonical(a0) }
    fn digest_<'this>(a0: &'this grid::state::manifest::Manifest) -> grid::types::Digest { <grid::state::manifest::Manifest>::digest(a0) }
    fn files_<'this>(a0: &'this grid::state::manifest::Manifest) -> impl Iterator<Item = &'this grid::state::manifest::FileEntry> { <grid::state::manifest::Manifest>::files(a0) }
    fn apply_order_<'this>(a0: &'this grid::state::manifest::Manifest) -> Vec<&'this grid::types::ServiceName> { <grid::state::manifest::Manifest>::apply_order(a0) }
    fn traits() where grid::state::manifest::Manifest: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::manifest::ServiceManifest) { match value {
        grid::state::manifest::ServiceManifest { bindings: f0, unwaited: f1, provides: f2, endpoint: f3, grants: f4, files: f5, limits: f6, again: f7, reloads: f8 } => { is::<std::collections::BTreeMap<grid::types::ServiceName, grid::state::manifest::Bound>>(f0); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f1); is::<Option<grid::kinds::Provider>>(f2); is::<Option<grid::kinds::Endpoint>>(f3); is::<Option<grid::state::manifest::Grants>>(f4); is::<grid::state::FileList>(f5); is::<grid::state::manifest::StepSeconds>(f6); is::<u32>(f7); is::<u32>(f8); }
    } }
    fn grant_file_<'this>(a0: &'this grid::state::manifest::ServiceManifest, a1: &grid::types::ServiceName) -> Option<&'this grid::state::manifest::FileEntry> { <grid::state::manifest::ServiceManifest>::grant_file(a0, a1) }
    fn is_told_<'this>(a0: &'this grid::state::manifest::ServiceManifest, a1: &grid::types::ServiceName, a2: &grid::types::ServiceName, a3: &grid::kinds::Endpoint) -> bool { <grid::state::manifest::ServiceManifest>::is_told(a0, a1, a2, a3) }
    fn traits() where grid::state::manifest::ServiceManifest: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::manifest::SiteManifest) { match value {
        grid::state::manifest::SiteManifest { identity: f0, knows: f1 } => { is::<Option<u32>>(f0); is::<u64>(f1); }
    } }
    fn traits() where grid::state::manifest::SiteManifest: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::manifest::Step) { match value {
        grid::state::manifest::Step::Test => { }
        grid::state::manifest::Step::Load => { }
        grid::state::manifest::Step::Verify => { }
        grid::state::manifest::Step::Apply => { }
        grid::state::manifest::Step::Check => { }
        grid::state::manifest::Step::Remove => { }
    } }
    fn ALL_() { is::<[grid::state::manifest::Step; 6]>(&<grid::state::manifest::Step>::ALL); }
    fn name_(a0: grid::state::manifest::Step) -> &'static str { <grid::state::manifest::Step>::name(a0) }
    fn path_(a0: grid::state::manifest::Step, a1: &grid::types::ServiceName) -> String { <grid::state::manifest::Step>::path(a0, a1) }
    fn empty_path_(a0: &grid::types::ServiceName) -> String { <grid::state::manifest::Step>::empty_path(a0) }
    fn traits() where grid::state::manifest::Step: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::manifest::StepSeconds) { match value {
        grid::state::manifest::StepSeconds { test: f0, load: f1, apply: f2, check: f3, remove: f4 } => { is::<u64>(f0); is::<u64>(f1); is::<u64>(f2); is::<u64>(f3); is::<u64>(f4); }
    } }
    fn traits() where grid::state::manifest::StepSeconds: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape<'a>(value: &grid::state::sent::AcknowledgedGrants<'a>) { match value {
        grid::state::sent::AcknowledgedGrants::Nothing => { }
        grid::state::sent::AcknowledgedGrants::List { 0: f0 } => { is::<&'a grid::state::manifest::Grants>(f0); }
        grid::state::sent::AcknowledgedGrants::Both { 0: f0, 1: f1 } => { is::<&'a grid::state::manifest::Grants>(f0); is::<&'a grid::state::manifest::Grants>(f1); }
    } }
    fn contains_<'a>(a0: grid::state::sent::AcknowledgedGrants<'a>, a1: &grid::state::manifest::Grant) -> bool { grid::state::sent::AcknowledgedGrants::contains(a0, a1) }
    fn iter_<'a>(a0: grid::state::sent::AcknowledgedGrants<'a>) -> impl Iterator<Item = &'a grid::state::manifest::Grant> { grid::state::sent::AcknowledgedGrants::iter(a0) }
    fn traits() where grid::state::sent::AcknowledgedGrants<'static>: Clone + Copy + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::sent::Attempt) { match value {
        grid::state::sent::Attempt { token: f0, manifest: f1, at: f2, is_refused: f3 } => { is::<grid::types::Token>(f0); is::<std::sync::Arc<grid::state::Release>>(f1); is::<Option<grid::state::location::Location>>(f2); is::<bool>(f3); }
    } }
    fn traits() where grid::state::sent::Attempt: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::state::sent::Fleet) { is::<std::collections::BTreeMap<grid::types::NodeName, grid::state::sent::Machine>>(value) } };
const _: () = {
    fn shape(value: &grid::state::sent::FormerLocation) { match value {
        grid::state::sent::FormerLocation { at: f0, token: f1, sent: f2, attempt: f3 } => { is::<grid::state::location::Location>(f0); is::<Option<grid::types::Token>>(f1); is::<Option<grid::state::sent::Sent>>(f2); is::<Option<grid::state::sent::Attempt>>(f3); }
    } }
    fn MAX_COUNT_() { is::<usize>(&<grid::state::sent::FormerLocation>::MAX_COUNT); }
    fn MOST_() { is::<usize>(&<grid::state::sent::FormerLocation>::MOST); }
    const fn of_(a0: grid::state::location::Location, a1: Option<grid::types::Token>) -> grid::state::sent::FormerLocation { <grid::state::sent::FormerLocation>::of(a0, a1) }
    fn with_(a0: grid::state::sent::FormerLocation, a1: grid::state::sent::Sent) -> grid::state::sent::FormerLocation { <grid::state::sent::FormerLocation>::with(a0, a1) }
    const fn holds_something_<'this>(a0: &'this grid::state::sent::FormerLocation) -> bool { <grid::state::sent::FormerLocation>::holds_something(a0) }
    fn took_<'this>(a0: &'this grid::state::sent::FormerLocation, a1: &grid::types::Token) -> bool { <grid::state::sent::FormerLocation>::took(a0, a1) }
    fn traits() where grid::state::sent::FormerLocation: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::sent::Machine) { match value {
        grid::state::sent::Machine { token: f0, sent: f1, put_back: f2, attempt: f3, rolled_back: f4, forgotten: f5, unwell: f6, former: f7, again: f8, reloads: f9 } => { is::<Option<grid::types::Token>>(f0); is::<Option<grid::state::sent::Sent>>(f1); is::<Option<grid::state::location::Location>>(f2); is::<Option<grid::state::sent::Attempt>>(f3); is::<Option<grid::types::Digest>>(f4); is::<std::collections::BTreeSet<grid::types::ServiceName>>(f5); is::<grid::state::health::FailedChecks>(f6); is::<Vec<grid::state::sent::FormerLocation>>(f7); is::<std::collections::BTreeMap<grid::types::ServiceName, u32>>(f8); is::<std::collections::BTreeMap<grid::types::ServiceName, u32>>(f9); }
    } }
    const fn unknown_() -> grid::state::sent::Machine { <grid::state::sent::Machine>::unknown() }
    fn put_again_<'this, 'a>(a0: &'this mut grid::state::sent::Machine, a1: impl IntoIterator<Item = &'a grid::types::ServiceName>) { <grid::state::sent::Machine>::put_again(a0, a1) }
    fn reload_<'this>(a0: &'this mut grid::state::sent::Machine, a1: &grid::types::ServiceName) { <grid::state::sent::Machine>::reload(a0, a1) }
    fn forget_<'this>(a0: &'this mut grid::state::sent::Machine, a1: &grid::types::ServiceName) { <grid::state::sent::Machine>::forget(a0, a1) }
    fn is_known_<'this>(a0: &'this grid::state::sent::Machine) -> bool { <grid::state::sent::Machine>::is_known(a0) }
    fn left_<'this>(a0: &'this grid::state::sent::Machine) -> &'this [grid::state::sent::FormerLocation] { <grid::state::sent::Machine>::left(a0) }
    fn elsewhere_<'this>(a0: &'this grid::state::sent::Machine, a1: Option<&grid::mesh::Node>) -> Option<String> { <grid::state::sent::Machine>::elsewhere(a0, a1) }
    fn declared_there_<'this, 'a>(a0: &'this grid::state::sent::Machine, a1: &'a grid::mesh::Mesh) -> Option<&'a grid::types::NodeName> { <grid::state::sent::Machine>::declared_there(a0, a1) }
    fn left_behind_<'this>(a0: &'this grid::state::sent::Machine, a1: Option<&grid::mesh::Node>) -> Vec<String> { <grid::state::sent::Machine>::left_behind(a0, a1) }
    fn left_running_<'this>(a0: &'this grid::state::sent::Machine, a1: Option<&grid::mesh::Node>) -> std::collections::BTreeSet<grid::types::ServiceName> { <grid::state::sent::Machine>::left_running(a0, a1) }
    fn addresses_<'this>(a0: &'this grid::state::sent::Machine) -> impl Iterator<Item = &'this str> { <grid::state::sent::Machine>::addresses(a0) }
    fn releases_<'this>(a0: &'this grid::state::sent::Machine) -> impl Iterator<Item = &'this std::sync::Arc<grid::state::Release>> { <grid::state::sent::Machine>::releases(a0) }
    fn took_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::Token) -> bool { <grid::state::sent::Machine>::took(a0, a1) }
    fn was_sent_<'this>(a0: &'this grid::state::sent::Machine, a1: Option<&grid::types::Token>, a2: &grid::types::Digest) -> bool { <grid::state::sent::Machine>::was_sent(a0, a1, a2) }
    fn is_composed_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::Digest) -> bool { <grid::state::sent::Machine>::is_composed(a0, a1) }
    fn note_put_back_<'this>(a0: &'this mut grid::state::sent::Machine, a1: &grid::mesh::Node) { <grid::state::sent::Machine>::note_put_back(a0, a1) }
    fn asked_at_<'this>(a0: &'this mut grid::state::sent::Machine, a1: &grid::mesh::Node, a2: Option<&grid::types::Token>) -> bool { <grid::state::sent::Machine>::asked_at(a0, a1, a2) }
    fn begin_<'this>(a0: &'this mut grid::state::sent::Machine, a1: grid::state::sent::Attempt) -> std::collections::BTreeSet<grid::types::ServiceName> { <grid::state::sent::Machine>::begin(a0, a1) }
    fn holds_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::ServiceName) -> Option<&'this grid::state::manifest::ServiceManifest> { <grid::state::sent::Machine>::holds(a0, a1) }
    fn is_hearsay_<'this>(a0: &'this grid::state::sent::Machine) -> bool { <grid::state::sent::Machine>::is_hearsay(a0) }
    fn holds_composed_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::ServiceName) -> Option<&'this grid::state::manifest::ServiceManifest> { <grid::state::sent::Machine>::holds_composed(a0, a1) }
    fn surely_holds_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::ServiceName) -> bool { <grid::state::sent::Machine>::surely_holds(a0, a1) }
    fn services_<'this>(a0: &'this grid::state::sent::Machine) -> impl Iterator<Item = (&'this grid::types::ServiceName, &'this grid::state::manifest::ServiceManifest)> { <grid::state::sent::Machine>::services(a0) }
    fn declarable_<'this>(a0: &'this grid::state::sent::Machine) -> impl Iterator<Item = &'this grid::types::ServiceName> { <grid::state::sent::Machine>::declarable(a0) }
    fn possible_lists_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::ServiceName) -> impl Iterator<Item = &'this grid::state::manifest::Grants> { <grid::state::sent::Machine>::possible_lists(a0, a1) }
    fn admits_<'this>(a0: &'this grid::state::sent::Machine, a1: &grid::types::ServiceName) -> Option<grid::state::sent::AcknowledgedGrants<'this>> { <grid::state::sent::Machine>::admits(a0, a1) }
    fn traits() where grid::state::sent::Machine: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::state::sent::Sent) { match value {
        grid::state::sent::Sent { manifest: f0, lists: f1, at: f2, is_foreign: f3, is_hearsay: f4 } => { is::<std::sync::Arc<grid::state::Release>>(f0); is::<std::collections::BTreeMap<grid::types::ServiceName, grid::state::manifest::Grants>>(f1); is::<grid::state::location::Location>(f2); is::<bool>(f3); is::<bool>(f4); }
    } }
    fn grants_<'this>(a0: &'this grid::state::sent::Sent, a1: &grid::types::ServiceName) -> Option<&'this grid::state::manifest::Grants> { <grid::state::sent::Sent>::grants(a0, a1) }
    fn traits() where grid::state::sent::Sent: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::BrokenLink) { match value {
        grid::store::BrokenLink { number: f0, why: f1 } => { is::<u64>(f0); is::<&'static str>(f1); }
    } }
    fn traits() where grid::store::BrokenLink: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Change) { match value {
        grid::store::Change::Push { 0: f0 } => { is::<u64>(f0); }
        grid::store::Change::Provision { 0: f0, 1: f1 } => { is::<grid::provision::ProvisionId>(f0); is::<grid::provision::Provision>(f1); }
        grid::store::Change::Secret { 0: f0, 1: f1 } => { is::<grid::types::SecretName>(f0); is::<grid::types::Secret>(f1); }
        grid::store::Change::Authorities { 0: f0 } => { is::<grid::provision::Authorities>(f0); }
        grid::store::Change::Identity { 0: f0, 1: f1 } => { is::<grid::types::NodeName>(f0); is::<grid::provision::SiteIdentity>(f1); }
        grid::store::Change::ForgetIdentity { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::store::Change::Machine { 0: f0, 1: f1 } => { is::<grid::types::NodeName>(f0); is::<grid::state::sent::Machine>(f1); }
        grid::store::Change::ForgetMachine { 0: f0 } => { is::<grid::types::NodeName>(f0); }
        grid::store::Change::Content { 0: f0, 1: f1 } => { is::<grid::types::Digest>(f0); is::<std::sync::Arc<zeroize::Zeroizing<Vec<u8>>>>(f1); }
        grid::store::Change::KeepContents { 0: f0 } => { is::<std::collections::BTreeSet<grid::types::Digest>>(f0); }
        grid::store::Change::Journal { 0: f0 } => { is::<grid::store::Entry>(f0); }
        grid::store::Change::Deployments { 0: f0 } => { is::<grid::state::deployment::DeploymentUpdate>(f0); }
    } }
    fn traits() where grid::store::Change: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Compacted) { match value {
        grid::store::Compacted { before: f0, after: f1 } => { is::<u64>(f0); is::<u64>(f1); }
    } }
    fn traits() where grid::store::Compacted: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn alias(value: &grid::store::Contents) { is::<std::collections::BTreeMap<grid::types::Digest, std::sync::Arc<zeroize::Zeroizing<Vec<u8>>>>>(value) } };
const _: () = {
    fn shape(value: &grid::store::Entry) { match value {
        grid::store::Entry { started: f0, ended: f1, who: f2, identity: f3, taken_out: f4, ci: f5, command: f6, push: f7, machines: f8, declaration: f9, commit: f10, version: f11, outcome: f12 } => { is::<jiff::Timestamp>(f0); is::<Option<jiff::Timestamp>>(f1); is::<String>(f2); is::<Option<String>>(f3); is::<Vec<String>>(f4); is::<Option<String>>(f5); is::<String>(f6); is::<Option<u64>>(f7); is::<std::collections::BTreeMap<grid::types::NodeName, grid::store::Touched>>(f8); is::<Option<grid::types::Digest>>(f9); is::<Option<grid::store::GitCommit>>(f10); is::<String>(f11); is::<grid::store::Outcome>(f12); }
    } }
    fn is_begun_by_<'this>(a0: &'this grid::store::Entry, a1: &grid::store::Holder) -> bool { <grid::store::Entry>::is_begun_by(a0, a1) }
    fn traits() where grid::store::Entry: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Fault) { match value {
        grid::store::Fault::Fail => { }
        grid::store::Fault::DieBefore => { }
        grid::store::Fault::DieAfter => { }
    } }
    fn traits() where grid::store::Fault: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Fence) { match value {
        grid::store::Fence { held: f0, log: f1 } => { is::<Option<grid::types::Token>>(f0); is::<Option<String>>(f1); }
    } }
    fn traits() where grid::store::Fence: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::GitCommit) { match value {
        grid::store::GitCommit { hash: f0, dirty: f1 } => { is::<String>(f0); is::<bool>(f1); }
    } }
    fn short_<'this>(a0: &'this grid::store::GitCommit) -> String { <grid::store::GitCommit>::short(a0) }
    fn traits() where grid::store::GitCommit: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Holder) { match value {
        grid::store::Holder { who: f0, host: f1, pid: f2, since: f3, what: f4 } => { is::<String>(f0); is::<String>(f1); is::<u32>(f2); is::<jiff::Timestamp>(f3); is::<String>(f4); }
    } }
    fn PUSH_() { is::<&'static str>(&<grid::store::Holder>::PUSH); }
    fn is_a_push_<'this>(a0: &'this grid::store::Holder) -> bool { <grid::store::Holder>::is_a_push(a0) }
    fn here_(a0: &str, a1: &str, a2: jiff::Timestamp) -> grid::store::Holder { <grid::store::Holder>::here(a0, a1, a2) }
    fn lives_<'this>(a0: &'this grid::store::Holder) -> Option<bool> { <grid::store::Holder>::lives(a0) }
    fn traits() where grid::store::Holder: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::store::Identity) { match value {
        grid::store::Identity { .. } => { }
    } }
    fn generate_() -> grid::store::Identity { <grid::store::Identity>::generate() }
    fn parse_(a0: &str, a1: &str) -> Result<grid::store::Identity, grid::store::IdentityError> { <grid::store::Identity>::parse(a0, a1) }
    fn read_(a0: &std::path::Path) -> Result<grid::store::Identity, grid::store::IdentityError> { <grid::store::Identity>::read(a0) }
    fn find_(a0: Option<&str>, a1: Option<&std::ffi::OsStr>, a2: Option<&std::ffi::OsStr>) -> Result<grid::store::Identity, grid::store::IdentityError> { <grid::store::Identity>::find(a0, a1, a2) }
    fn file_named_(a0: &str) -> Option<&std::path::Path> { <grid::store::Identity>::file_named(a0) }
    fn public_<'this>(a0: &'this grid::store::Identity) -> String { <grid::store::Identity>::public(a0) }
    fn write_new_<'this>(a0: &'this grid::store::Identity, a1: &std::path::Path, a2: jiff::Timestamp) -> Result<(), grid::store::IdentityError> { <grid::store::Identity>::write_new(a0, a1, a2) }
    fn traits() where grid::store::Identity: Clone + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::IdentityError) { match value {
        grid::store::IdentityError::Missing { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::store::IdentityError::TooOpen { path: f0, mode: f1 } => { is::<std::path::PathBuf>(f0); is::<u32>(f1); }
        grid::store::IdentityError::NoHome => { }
        grid::store::IdentityError::Exists { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::store::IdentityError::NotAnIdentity { from: f0 } => { is::<String>(f0); }
        grid::store::IdentityError::NotForUs { identity: f0 } => { is::<String>(f0); }
        grid::store::IdentityError::Passphrase => { }
        grid::store::IdentityError::NotAnAgeFile { why: f0 } => { is::<String>(f0); }
        grid::store::IdentityError::TooLarge => { }
        grid::store::IdentityError::NotText => { }
        grid::store::IdentityError::Io { doing: f0, path: f1, source: f2 } => { is::<&'static str>(f0); is::<std::path::PathBuf>(f1); is::<std::io::Error>(f2); }
    } }
    fn traits() where grid::store::IdentityError: Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::store::JournalRecord) { match value {
        grid::store::JournalRecord { format: f0, number: f1, previous: f2, entry: f3 } => { is::<u32>(f0); is::<u64>(f1); is::<grid::types::Digest>(f2); is::<grid::store::Entry>(f3); }
    } }
    fn MAX_LISTED_() { is::<usize>(&<grid::store::JournalRecord>::MAX_LISTED); }
    fn LISTED_MOST_() { is::<usize>(&<grid::store::JournalRecord>::LISTED_MOST); }
    fn traits() where grid::store::JournalRecord: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::LockError) { match value {
        grid::store::LockError::Held { holder: f0 } => { is::<Option<Box<grid::store::Holder>>>(f0); }
        grid::store::LockError::HolderLives { holder: f0 } => { is::<Box<grid::store::Holder>>(f0); }
        grid::store::LockError::NoStore { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::store::LockError::NoLocks { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::store::LockError::Io { doing: f0, path: f1, source: f2 } => { is::<&'static str>(f0); is::<std::path::PathBuf>(f1); is::<std::io::Error>(f2); }
    } }
    fn traits() where grid::store::LockError: From<grid::store::StoreError> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::store::LockRecord) { match value {
        grid::store::LockRecord { .. } => { }
    } }
    fn of_(a0: &grid::store::MeshLock) -> std::io::Result<grid::store::LockRecord> { <grid::store::LockRecord>::of(a0) }
    fn clear_<'this>(a0: &'this mut grid::store::LockRecord) { <grid::store::LockRecord>::clear(a0) }
    fn traits() where grid::store::LockRecord: Send + Sync + std::fmt::Debug {}
};
const _: () = { fn MAX_CONTENT_BYTES_() { is::<usize>(&grid::store::MAX_CONTENT_BYTES); } };
const _: () = {
    fn shape(value: &grid::store::MemoryStore) { match value {
        grid::store::MemoryStore { .. } => { }
    } }
    fn of_(a0: grid::store::State) -> grid::store::MemoryStore { <grid::store::MemoryStore>::of(a0) }
    fn new_(a0: grid::types::StoreId, a1: grid::types::Era) -> grid::store::MemoryStore { <grid::store::MemoryStore>::new(a0, a1) }
    fn commits_<'this>(a0: &'this grid::store::MemoryStore) -> u64 { <grid::store::MemoryStore>::commits(a0) }
    fn fault_at_<'this>(a0: &'this mut grid::store::MemoryStore, a1: u64, a2: grid::store::Fault) { <grid::store::MemoryStore>::fault_at(a0, a1, a2) }
    fn fault_next_<'this>(a0: &'this mut grid::store::MemoryStore, a1: grid::store::Fault) { <grid::store::MemoryStore>::fault_next(a0, a1) }
    fn revive_<'this>(a0: &'this mut grid::store::MemoryStore) { <grid::store::MemoryStore>::revive(a0) }
    fn set_era_<'this>(a0: &'this mut grid::store::MemoryStore, a1: grid::types::Era) { <grid::store::MemoryStore>::set_era(a0, a1) }
    fn peek_<'this>(a0: &'this grid::store::MemoryStore) -> &'this grid::store::State { <grid::store::MemoryStore>::peek(a0) }
    fn traits() where grid::store::MemoryStore: Clone + Send + Sync + grid::store::Store + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::MeshLock) { match value {
        grid::store::MeshLock { holder: f0, took_over_from_dead: f1, .. } => { is::<grid::store::Holder>(f0); is::<Option<grid::store::Holder>>(f1); }
    } }
    fn take_(a0: &grid::store::StoreDir, a1: grid::store::Holder, a2: std::time::Duration) -> Result<grid::store::MeshLock, grid::store::LockError> { <grid::store::MeshLock>::take(a0, a1, a2) }
    fn is_held_<'this>(a0: &'this grid::store::MeshLock) -> bool { <grid::store::MeshLock>::is_held(a0) }
    fn watch_<'this>(a0: &'this grid::store::MeshLock) -> Result<impl Fn() -> bool + Send + Sync + use<>, grid::store::LockError> { <grid::store::MeshLock>::watch(a0) }
    fn place_<'this>(a0: &'this grid::store::MeshLock) -> &'this grid::store::StoreDir { <grid::store::MeshLock>::place(a0) }
    fn traits() where grid::store::MeshLock: Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::MeshStore) { match value {
        grid::store::MeshStore { .. } => { }
    } }
    fn open_reading_etcd_(a0: &str, a1: grid::store::Identity, a2: grid::store::Holder) -> Result<grid::store::MeshStore, grid::store::StoreError> { <grid::store::MeshStore>::open_reading_etcd(a0, a1, a2) }
    fn open_or_create_etcd_(a0: &str, a1: grid::store::Identity, a2: grid::store::Holder, a3: &[grid::mesh::Recipient], a4: std::time::Duration) -> Result<grid::store::MeshStore, grid::store::StoreError> { <grid::store::MeshStore>::open_or_create_etcd(a0, a1, a2, a3, a4) }
    fn open_reading_s3_(a0: &str, a1: &std::collections::BTreeMap<String, String>, a2: grid::store::Identity, a3: grid::store::Holder) -> Result<grid::store::MeshStore, grid::store::StoreError> { <grid::store::MeshStore>::open_reading_s3(a0, a1, a2, a3) }
    fn open_or_create_s3_(a0: &str, a1: &std::collections::BTreeMap<String, String>, a2: grid::store::Identity, a3: grid::store::Holder, a4: &[grid::mesh::Recipient], a5: std::time::Duration) -> Result<grid::store::MeshStore, grid::store::StoreError> { <grid::store::MeshStore>::open_or_create_s3(a0, a1, a2, a3, a4, a5) }
    fn create_(a0: grid::store::MeshLock, a1: grid::store::Identity, a2: &[grid::mesh::Recipient], a3: jiff::Timestamp) -> Result<grid::store::MeshStore, grid::store::StoreError> { <grid::store::MeshStore>::create(a0, a1, a2, a3) }
    fn open_reading_(a0: grid::store::StoreDir, a1: grid::store::Identity, a2: grid::store::Holder) -> grid::store::MeshStore { <grid::store::MeshStore>::open_reading(a0, a1, a2) }
    fn open_locked_(a0: grid::store::MeshLock, a1: grid::store::Identity, a2: &[grid::mesh::Recipient]) -> grid::store::MeshStore { <grid::store::MeshStore>::open_locked(a0, a1, a2) }
    fn open_or_create_(a0: grid::store::MeshLock, a1: grid::store::Identity, a2: &[grid::mesh::Recipient], a3: jiff::Timestamp) -> Result<grid::store::MeshStore, grid::store::StoreError> { <grid::store::MeshStore>::open_or_create(a0, a1, a2, a3) }
    fn lock_<'this>(a0: &'this grid::store::MeshStore) -> Option<&'this grid::store::MeshLock> { <grid::store::MeshStore>::lock(a0) }
    fn keep_recipients_<'this>(a0: &'this mut grid::store::MeshStore) -> Result<Vec<grid::mesh::Recipient>, grid::store::StoreError> { <grid::store::MeshStore>::keep_recipients(a0) }
    fn sealed_for_<'this>(a0: &'this mut grid::store::MeshStore) -> Result<Vec<grid::mesh::Recipient>, grid::store::StoreError> { <grid::store::MeshStore>::sealed_for(a0) }
    fn to_be_taken_out_<'this>(a0: &'this grid::store::MeshStore, a1: &[grid::mesh::Recipient]) -> Vec<grid::mesh::Recipient> { <grid::store::MeshStore>::to_be_taken_out(a0, a1) }
    fn is_not_named_<'this>(a0: &'this grid::store::MeshStore, a1: &[grid::mesh::Recipient]) -> bool { <grid::store::MeshStore>::is_not_named(a0, a1) }
    fn to_be_sealed_for_<'this>(a0: &'this grid::store::MeshStore, a1: &[grid::mesh::Recipient]) -> Vec<grid::mesh::Recipient> { <grid::store::MeshStore>::to_be_sealed_for(a0, a1) }
    fn opened_by_<'this>(a0: &'this grid::store::MeshStore) -> Option<&'this str> { <grid::store::MeshStore>::opened_by(a0) }
    fn take_out_<'this>(a0: &'this mut grid::store::MeshStore) -> Result<Vec<grid::mesh::Recipient>, grid::store::StoreError> { <grid::store::MeshStore>::take_out(a0) }
    fn compact_<'this>(a0: &'this mut grid::store::MeshStore) -> Result<grid::store::Compacted, grid::store::StoreError> { <grid::store::MeshStore>::compact(a0) }
    fn traits() where grid::store::MeshStore: Send + Sync + grid::store::Store + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Outcome) { match value {
        grid::store::Outcome::Begun => { }
        grid::store::Outcome::Exit { 0: f0 } => { is::<u8>(f0); }
    } }
    fn traits() where grid::store::Outcome: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::State) { match value {
        grid::store::State { id: f0, era: f1, push: f2, provisions: f3, identities: f4, fleet: f5, deployments: f6 } => { is::<grid::types::StoreId>(f0); is::<grid::types::Era>(f1); is::<u64>(f2); is::<grid::provision::Provisions>(f3); is::<grid::provision::Identities>(f4); is::<grid::state::sent::Fleet>(f5); is::<grid::state::deployment::Deployments>(f6); }
    } }
    fn new_(a0: grid::types::StoreId, a1: grid::types::Era) -> grid::store::State { <grid::store::State>::new(a0, a1) }
    fn contents_<'this>(a0: &'this grid::store::State) -> std::collections::BTreeSet<grid::types::Digest> { <grid::store::State>::contents(a0) }
    fn world_<'a>(a0: &'a grid::store::State, a1: &'a grid::mesh::Mesh) -> grid::compose::World<'a> { <grid::store::State>::world(a0, a1) }
    fn traits() where grid::store::State: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::store::Store> grid::store::Store for Minimal<T> {
        fn load(self: &mut Self) -> Result<grid::store::State, grid::store::StoreError> { loop {} }
        fn commit(self: &mut Self, _: &[grid::store::Change]) -> Result<(), grid::store::StoreError> { loop {} }
        fn content(self: &mut Self, _: &grid::types::Digest) -> Result<Option<zeroize::Zeroizing<Vec<u8>>>, grid::store::StoreError> { loop {} }
        fn journal(self: &mut Self, _: usize) -> Result<Vec<grid::store::JournalRecord>, grid::store::StoreError> { loop {} }
        fn check_journal(self: &mut Self) -> Result<Option<grid::store::BrokenLink>, grid::store::StoreError> { loop {} }
    }
    struct Complete<T>(T);
    impl<T: grid::store::Store> grid::store::Store for Complete<T> {
        fn load(self: &mut Self) -> Result<grid::store::State, grid::store::StoreError> { loop {} }
        fn commit(self: &mut Self, _: &[grid::store::Change]) -> Result<(), grid::store::StoreError> { loop {} }
        fn content(self: &mut Self, _: &grid::types::Digest) -> Result<Option<zeroize::Zeroizing<Vec<u8>>>, grid::store::StoreError> { loop {} }
        fn journal(self: &mut Self, _: usize) -> Result<Vec<grid::store::JournalRecord>, grid::store::StoreError> { loop {} }
        fn check_journal(self: &mut Self) -> Result<Option<grid::store::BrokenLink>, grid::store::StoreError> { loop {} }
        fn contents(self: &mut Self, _: &std::collections::BTreeSet<grid::types::Digest>) -> Result<grid::store::Contents, grid::store::StoreError> { loop {} }
        fn idle(self: &mut Self) { loop {} }
    }
    fn object(_: &dyn grid::store::Store) {}
};
const _: () = {
    fn shape(value: &grid::store::StoreDir) { match value {
        grid::store::StoreDir { .. } => { }
    } }
    fn beside_(a0: &std::path::Path) -> grid::store::StoreDir { <grid::store::StoreDir>::beside(a0) }
    fn at_(a0: std::path::PathBuf) -> grid::store::StoreDir { <grid::store::StoreDir>::at(a0) }
    fn for_environment_(a0: grid::store::StoreDir, a1: Option<&grid::types::EnvironmentName>) -> grid::store::StoreDir { <grid::store::StoreDir>::for_environment(a0, a1) }
    fn path_<'this>(a0: &'this grid::store::StoreDir) -> &'this std::path::Path { <grid::store::StoreDir>::path(a0) }
    fn traits() where grid::store::StoreDir: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::StoreError) { match value {
        grid::store::StoreError::Missing { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::store::StoreError::Exists { path: f0 } => { is::<std::path::PathBuf>(f0); }
        grid::store::StoreError::Damaged { path: f0, why: f1 } => { is::<std::path::PathBuf>(f0); is::<String>(f1); }
        grid::store::StoreError::SealedForOthers { path: f0, recipients: f1, identity: f2 } => { is::<std::path::PathBuf>(f0); is::<Vec<String>>(f1); is::<String>(f2); }
        grid::store::StoreError::Format { record: f0, why: f1 } => { is::<String>(f0); is::<String>(f1); }
        grid::store::StoreError::Busy { path: f0, holder: f1, seconds: f2 } => { is::<std::path::PathBuf>(f0); is::<Option<Box<grid::store::Holder>>>(f1); is::<u64>(f2); }
        grid::store::StoreError::NotLocked => { }
        grid::store::StoreError::ContentTooLarge { digest: f0, size: f1 } => { is::<grid::types::Digest>(f0); is::<usize>(f1); }
        grid::store::StoreError::ContentDiffers { digest: f0 } => { is::<grid::types::Digest>(f0); }
        grid::store::StoreError::Recipient { name: f0 } => { is::<String>(f0); }
        grid::store::StoreError::Wrap { why: f0 } => { is::<String>(f0); }
        grid::store::StoreError::Io { doing: f0, path: f1, source: f2 } => { is::<&'static str>(f0); is::<std::path::PathBuf>(f1); is::<std::io::Error>(f2); }
        grid::store::StoreError::Simulated => { }
        grid::store::StoreError::SimulatedDeath => { }
    } }
    fn traits() where grid::store::StoreError: Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::store::SystemRandom) { match value {
        grid::store::SystemRandom => { }
    } }
    fn traits() where grid::store::SystemRandom: Clone + Copy + Default + Send + Sync + grid::types::RandomSource + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Touch) { match value {
        grid::store::Touch::Applied => { }
        grid::store::Touch::Verified => { }
        grid::store::Touch::NotReached => { }
        grid::store::Touch::Uncomposed => { }
        grid::store::Touch::Refused => { }
        grid::store::Touch::RolledBack => { }
        grid::store::Touch::Uncertain => { }
        grid::store::Touch::Fenced => { }
        grid::store::Touch::Forgotten => { }
        grid::store::Touch::Cleared => { }
    } }
    fn traits() where grid::store::Touch: Clone + Copy + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Touched) { match value {
        grid::store::Touched { how: f0, digest: f1, mended: f2, why: f3, hint: f4, output: f5, fence: f6 } => { is::<grid::store::Touch>(f0); is::<Option<grid::types::Digest>>(f1); is::<bool>(f2); is::<Option<String>>(f3); is::<Option<String>>(f4); is::<Vec<String>>(f5); is::<Option<grid::store::Fence>>(f6); }
    } }
    const fn new_(a0: grid::store::Touch) -> grid::store::Touched { <grid::store::Touched>::new(a0) }
    fn is_forgotten_whole_<'this>(a0: &'this grid::store::Touched) -> bool { <grid::store::Touched>::is_forgotten_whole(a0) }
    fn printed_(a0: grid::store::Touched, a1: &[String]) -> grid::store::Touched { <grid::store::Touched>::printed(a0, a1) }
    fn traits() where grid::store::Touched: Clone + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::store::Unlocked) { match value {
        grid::store::Unlocked::WasFree => { }
        grid::store::Unlocked::HolderWasDead { 0: f0 } => { is::<grid::store::Holder>(f0); }
        grid::store::Unlocked::TakenAway { 0: f0 } => { is::<Option<grid::store::Holder>>(f0); }
    } }
    fn traits() where grid::store::Unlocked: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = { fn default_path_(a0: Option<&std::ffi::OsStr>, a1: Option<&std::ffi::OsStr>) -> Result<std::path::PathBuf, grid::store::IdentityError> { grid::store::default_path(a0, a1) } };
const _: () = { fn newest_push_(a0: &grid::store::StoreDir) -> Option<u64> { grid::store::newest_push(a0) } };
const _: () = { fn open_age_file_(a0: &[u8], a1: &grid::store::Identity) -> Result<grid::types::Secret, grid::store::IdentityError> { grid::store::open_age_file(a0, a1) } };
const _: () = { fn running_(a0: &grid::store::StoreDir) -> Option<grid::store::Holder> { grid::store::running(a0) } };
const _: () = { fn unlock_(a0: &grid::store::StoreDir, a1: &grid::store::Holder) -> Result<(grid::store::Unlocked, Option<grid::store::MeshLock>), grid::store::LockError> { grid::store::unlock(a0, a1) } };
const _: () = { fn write_new_(a0: &std::path::Path, a1: &[u8], a2: u32) -> std::io::Result<()> { grid::store::write_new(a0, a1, a2) } };
const _: () = {
    fn shape(value: &grid::types::AbsolutePath) { match value {
        grid::types::AbsolutePath { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::AbsolutePath, grid::types::PathError> { <grid::types::AbsolutePath>::new(a0) }
    fn of_(a0: String) -> Result<grid::types::AbsolutePath, (grid::types::PathError, String)> { <grid::types::AbsolutePath>::of(a0) }
    fn as_str_<'this>(a0: &'this grid::types::AbsolutePath) -> &'this str { <grid::types::AbsolutePath>::as_str(a0) }
    fn join_<'this>(a0: &'this grid::types::AbsolutePath, a1: &str) -> Result<grid::types::AbsolutePath, grid::types::PathError> { <grid::types::AbsolutePath>::join(a0, a1) }
    fn traits() where grid::types::AbsolutePath: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::ApiGeneration) { match value {
        grid::types::ApiGeneration { group: f0, version: f1, field_names: f2 } => { is::<grid::types::ObjectName>(f0); is::<grid::types::ApiVersion>(f1); is::<grid::types::FieldNames>(f2); }
    } }
    fn traits() where grid::types::ApiGeneration: Clone + Default + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::ApiVersion) { match value {
        grid::types::ApiVersion { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::ApiVersion, grid::types::ApiVersionError> { <grid::types::ApiVersion>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::ApiVersion) -> &'this str { <grid::types::ApiVersion>::as_str(a0) }
    fn traits() where grid::types::ApiVersion: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::ApiVersionError) { match value {
        grid::types::ApiVersionError => { }
    } }
    fn traits() where grid::types::ApiVersionError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Capacity) { match value {
        grid::types::Capacity { .. } => { }
    } }
    fn new_(a0: f64) -> Result<grid::types::Capacity, grid::types::CapacityError> { <grid::types::Capacity>::new(a0) }
    fn get_(a0: grid::types::Capacity) -> f64 { <grid::types::Capacity>::get(a0) }
    fn traits() where grid::types::Capacity: Clone + Copy + PartialEq + PartialOrd + Send + Sync + TryFrom<f64> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::CapacityError) { match value {
        grid::types::CapacityError { .. } => { }
    } }
    fn traits() where grid::types::CapacityError: Clone + Copy + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Command) { match value {
        grid::types::Command { .. } => { }
    } }
    fn new_(a0: Vec<String>) -> Result<grid::types::Command, grid::types::CommandError> { <grid::types::Command>::new(a0) }
    fn words_<'this>(a0: &'this grid::types::Command) -> &'this [String] { <grid::types::Command>::words(a0) }
    fn to_shell_<'this>(a0: &'this grid::types::Command) -> String { <grid::types::Command>::to_shell(a0) }
    fn traits() where grid::types::Command: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<Vec<String>> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::CommandError) { match value {
        grid::types::CommandError::Empty => { }
        grid::types::CommandError::Nul => { }
    } }
    fn traits() where grid::types::CommandError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Digest) { match value {
        grid::types::Digest { .. } => { }
    } }
    fn of_(a0: &[u8]) -> grid::types::Digest { <grid::types::Digest>::of(a0) }
    fn of_reader_(a0: &mut impl std::io::Read) -> std::io::Result<(grid::types::Digest, u64)> { <grid::types::Digest>::of_reader(a0) }
    fn as_bytes_<'this>(a0: &'this grid::types::Digest) -> &'this [u8; 32] { <grid::types::Digest>::as_bytes(a0) }
    fn short_<'this>(a0: &'this grid::types::Digest) -> String { <grid::types::Digest>::short(a0) }
    fn traits() where grid::types::Digest: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::DigestError) { match value {
        grid::types::DigestError => { }
    } }
    fn traits() where grid::types::DigestError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::EndpointTls) { match value {
        grid::types::EndpointTls::Mutual { server_name: f0 } => { is::<grid::types::ObjectName>(f0); }
        grid::types::EndpointTls::Plaintext => { }
    } }
    fn traits() where grid::types::EndpointTls: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::EnvironmentName) { match value {
        grid::types::EnvironmentName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::EnvironmentName, grid::types::NameError> { <grid::types::EnvironmentName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::EnvironmentName) -> &'this str { <grid::types::EnvironmentName>::as_str(a0) }
    fn traits() where grid::types::EnvironmentName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::Era) { match value {
        grid::types::Era { 0: f0 } => { is::<u64>(f0); }
    } }
    fn traits() where grid::types::Era: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::FieldNames) { match value {
        grid::types::FieldNames::Old => { }
        grid::types::FieldNames::New => { }
    } }
    fn traits() where grid::types::FieldNames: Clone + Copy + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = { fn GATEWAY_PORT_() { is::<u16>(&grid::types::GATEWAY_PORT); } };
const _: () = {
    fn shape(value: &grid::types::GatewayEndpoint) { match value {
        grid::types::GatewayEndpoint { address: f0, tls: f1 } => { is::<grid::types::Seed>(f0); is::<Option<grid::types::EndpointTls>>(f1); }
    } }
    fn traits() where grid::types::GatewayEndpoint: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::Generation) { match value {
        grid::types::Generation { number: f0, era: f1 } => { is::<u32>(f0); is::<grid::types::Era>(f1); }
    } }
    fn traits() where grid::types::Generation: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::GridId) { match value {
        grid::types::GridId { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::GridId, grid::types::LocationError> { <grid::types::GridId>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::GridId) -> &'this str { <grid::types::GridId>::as_str(a0) }
    fn traits() where grid::types::GridId: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::Hasher) { match value {
        grid::types::Hasher { .. } => { }
    } }
    fn update_<'this>(a0: &'this mut grid::types::Hasher, a1: &[u8]) { <grid::types::Hasher>::update(a0, a1) }
    fn finish_(a0: grid::types::Hasher) -> grid::types::Digest { <grid::types::Hasher>::finish(a0) }
    fn traits() where grid::types::Hasher: Clone + Default + Send + Sync {}
};
const _: () = {
    fn shape(value: &grid::types::HostError) { match value {
        grid::types::HostError => { }
    } }
    fn traits() where grid::types::HostError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::LocationError) { match value {
        grid::types::LocationError::Length { 0: f0 } => { is::<usize>(f0); }
        grid::types::LocationError::Character { 0: f0 } => { is::<char>(f0); }
    } }
    fn traits() where grid::types::LocationError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = { fn MAX_METRIC_MAPPINGS_() { is::<usize>(&grid::types::MAX_METRIC_MAPPINGS); } };
const _: () = { fn MAX_METRIC_NAME_BYTES_() { is::<usize>(&grid::types::MAX_METRIC_NAME_BYTES); } };
const _: () = { fn MAX_PINS_() { is::<usize>(&grid::types::MAX_PINS); } };
const _: () = { fn METRICS_PORT_() { is::<u16>(&grid::types::METRICS_PORT); } };
const _: () = {
    fn shape(value: &grid::types::MachinePath) { match value {
        grid::types::MachinePath::Beside { 0: f0 } => { is::<grid::types::ReleasePath>(f0); }
        grid::types::MachinePath::At { 0: f0 } => { is::<grid::types::AbsolutePath>(f0); }
    } }
    fn as_str_<'this>(a0: &'this grid::types::MachinePath) -> &'this str { <grid::types::MachinePath>::as_str(a0) }
    fn traits() where grid::types::MachinePath: Clone + Eq + PartialEq + Send + Sync + TryFrom<String> + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::MeshName) { match value {
        grid::types::MeshName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::MeshName, grid::types::NameError> { <grid::types::MeshName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::MeshName) -> &'this str { <grid::types::MeshName>::as_str(a0) }
    fn traits() where grid::types::MeshName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::MetricNameError) { match value {
        grid::types::MetricNameError::TooLong { 0: f0 } => { is::<usize>(f0); }
        grid::types::MetricNameError::Metric => { }
        grid::types::MetricNameError::Label => { }
        grid::types::MetricNameError::Subdomain => { }
    } }
    fn traits() where grid::types::MetricNameError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Milliseconds) { match value {
        grid::types::Milliseconds { .. } => { }
    } }
    const fn new_(a0: u32) -> grid::types::Milliseconds { <grid::types::Milliseconds>::new(a0) }
    const fn duration_(a0: grid::types::Milliseconds) -> std::time::Duration { <grid::types::Milliseconds>::duration(a0) }
    fn traits() where grid::types::Milliseconds: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::NameError) { match value {
        grid::types::NameError::Empty => { }
        grid::types::NameError::TooLong { 0: f0 } => { is::<usize>(f0); }
        grid::types::NameError::Character { 0: f0 } => { is::<char>(f0); }
        grid::types::NameError::Edge => { }
    } }
    fn traits() where grid::types::NameError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::NodeName) { match value {
        grid::types::NodeName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::NodeName, grid::types::NameError> { <grid::types::NodeName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::NodeName) -> &'this str { <grid::types::NodeName>::as_str(a0) }
    fn traits() where grid::types::NodeName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::ObjectName) { match value {
        grid::types::ObjectName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::ObjectName, grid::types::MetricNameError> { <grid::types::ObjectName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::ObjectName) -> &'this str { <grid::types::ObjectName>::as_str(a0) }
    fn traits() where grid::types::ObjectName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::PathError) { match value {
        grid::types::PathError::Empty => { }
        grid::types::PathError::Part => { }
        grid::types::PathError::Character => { }
        grid::types::PathError::TooLong => { }
        grid::types::PathError::Root { 0: f0 } => { is::<&'static str>(f0); }
    } }
    fn traits() where grid::types::PathError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::PeerHost) { match value {
        grid::types::PeerHost::Address { 0: f0 } => { is::<std::net::IpAddr>(f0); }
        grid::types::PeerHost::Name { 0: f0 } => { is::<Box<str>>(f0); }
    } }
    fn new_(a0: &str) -> Result<grid::types::PeerHost, grid::types::HostError> { <grid::types::PeerHost>::new(a0) }
    fn traits() where grid::types::PeerHost: Clone + Eq + PartialEq + Send + Sync + TryFrom<String> + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::PeerTrust) { match value {
        grid::types::PeerTrust::Pin => { }
        grid::types::PeerTrust::Spiffe => { }
    } }
    fn as_str_(a0: grid::types::PeerTrust) -> &'static str { <grid::types::PeerTrust>::as_str(a0) }
    fn traits() where grid::types::PeerTrust: Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = { fn READING_TTL_MS_() { is::<u64>(&grid::types::READING_TTL_MS); } };
const _: () = {
    struct Minimal<T>(T);
    impl<T: grid::types::RandomSource> grid::types::RandomSource for Minimal<T> {
        fn fill(self: &mut Self, _: &mut [u8]) { loop {} }
    }
    fn object(_: &dyn grid::types::RandomSource) {}
};
const _: () = {
    fn shape(value: &grid::types::Region) { match value {
        grid::types::Region { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::Region, grid::types::LocationError> { <grid::types::Region>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::Region) -> &'this str { <grid::types::Region>::as_str(a0) }
    fn traits() where grid::types::Region: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::ReleasePath) { match value {
        grid::types::ReleasePath { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::ReleasePath, grid::types::PathError> { <grid::types::ReleasePath>::new(a0) }
    fn of_(a0: String) -> Result<grid::types::ReleasePath, (grid::types::PathError, String)> { <grid::types::ReleasePath>::of(a0) }
    fn as_str_<'this>(a0: &'this grid::types::ReleasePath) -> &'this str { <grid::types::ReleasePath>::as_str(a0) }
    fn join_<'this>(a0: &'this grid::types::ReleasePath, a1: &str) -> Result<grid::types::ReleasePath, grid::types::PathError> { <grid::types::ReleasePath>::join(a0, a1) }
    fn traits() where grid::types::ReleasePath: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::Replica) { match value {
        grid::types::Replica { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::Replica, grid::types::NameError> { <grid::types::Replica>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::Replica) -> &'this str { <grid::types::Replica>::as_str(a0) }
    fn traits() where grid::types::Replica: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::ResourceLayout) { match value {
        grid::types::ResourceLayout::Flat => { }
        grid::types::ResourceLayout::Membership => { }
        _ => { }
    } }
    fn traits() where grid::types::ResourceLayout: Clone + Copy + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::RouteName) { match value {
        grid::types::RouteName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::RouteName, grid::types::RouteNameError> { <grid::types::RouteName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::RouteName) -> &'this str { <grid::types::RouteName>::as_str(a0) }
    fn traits() where grid::types::RouteName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::RouteNameError) { match value {
        grid::types::RouteNameError { .. } => { }
    } }
    fn traits() where grid::types::RouteNameError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Routing) { match value {
        grid::types::Routing { agent: f0, policy: f1, gateway: f2, namespace: f3, .. } => { is::<Option<std::net::SocketAddr>>(f0); is::<grid::types::RoutingPolicy>(f1); is::<Option<grid::types::ObjectName>>(f2); is::<Option<grid::types::ObjectName>>(f3); }
    } }
    fn traits() where grid::types::Routing: Clone + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::RoutingPolicy) { match value {
        grid::types::RoutingPolicy::GeographyFirst => { }
        grid::types::RoutingPolicy::ScoreFirst => { }
        _ => { }
    } }
    fn traits() where grid::types::RoutingPolicy: Clone + Copy + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = { fn SIGNALS_PORT_() { is::<u16>(&grid::types::SIGNALS_PORT); } };
const _: () = { fn SWIM_PORT_() { is::<u16>(&grid::types::SWIM_PORT); } };
const _: () = {
    fn shape(value: &grid::types::Salt) { match value {
        grid::types::Salt { 0: f0 } => { is::<[u8; 16]>(f0); }
    } }
    fn draw_(a0: &mut dyn grid::types::RandomSource) -> grid::types::Salt { <grid::types::Salt>::draw(a0) }
    fn traits() where grid::types::Salt: Clone + Copy + Eq + PartialEq + Send + Sync + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::ScrapeUrl) { match value {
        grid::types::ScrapeUrl { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::ScrapeUrl, grid::types::UrlError> { <grid::types::ScrapeUrl>::new(a0) }
    fn is_https_<'this>(a0: &'this grid::types::ScrapeUrl) -> bool { <grid::types::ScrapeUrl>::is_https(a0) }
    fn host_<'this>(a0: &'this grid::types::ScrapeUrl) -> &'this str { <grid::types::ScrapeUrl>::host(a0) }
    fn port_<'this>(a0: &'this grid::types::ScrapeUrl) -> u16 { <grid::types::ScrapeUrl>::port(a0) }
    fn path_<'this>(a0: &'this grid::types::ScrapeUrl) -> &'this str { <grid::types::ScrapeUrl>::path(a0) }
    fn authority_<'this>(a0: &'this grid::types::ScrapeUrl) -> String { <grid::types::ScrapeUrl>::authority(a0) }
    fn traits() where grid::types::ScrapeUrl: Clone + Eq + PartialEq + Send + Sync + TryFrom<String> + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::Secret) { match value {
        grid::types::Secret { .. } => { }
    } }
    fn draw_(a0: &mut dyn grid::types::RandomSource) -> grid::types::Secret { <grid::types::Secret>::draw(a0) }
    fn new_(a0: String) -> grid::types::Secret { <grid::types::Secret>::new(a0) }
    fn expose_<'this>(a0: &'this grid::types::Secret) -> &'this str { <grid::types::Secret>::expose(a0) }
    fn traits() where grid::types::Secret: Clone + Eq + PartialEq + Send + Sync + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::SecretName) { match value {
        grid::types::SecretName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::SecretName, grid::types::NameError> { <grid::types::SecretName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::SecretName) -> &'this str { <grid::types::SecretName>::as_str(a0) }
    fn traits() where grid::types::SecretName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::Seed) { match value {
        grid::types::Seed { .. } => { }
    } }
    fn parse_(a0: &str, a1: u16) -> Result<grid::types::Seed, grid::types::SeedError> { <grid::types::Seed>::parse(a0, a1) }
    fn host_<'this>(a0: &'this grid::types::Seed) -> String { <grid::types::Seed>::host(a0) }
    fn port_<'this>(a0: &'this grid::types::Seed) -> u16 { <grid::types::Seed>::port(a0) }
    fn traits() where grid::types::Seed: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::SeedError) { match value {
        grid::types::SeedError::Host { 0: f0 } => { is::<String>(f0); }
        grid::types::SeedError::Port { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::types::SeedError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::ServiceName) { match value {
        grid::types::ServiceName { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::ServiceName, grid::types::NameError> { <grid::types::ServiceName>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::ServiceName) -> &'this str { <grid::types::ServiceName>::as_str(a0) }
    fn traits() where grid::types::ServiceName: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::Settings) { match value {
        grid::types::Settings { scrape_interval_ms: f0, scrape_timeout_ms: f1, scrape_bytes: f2, poll_interval_ms: f3, poll_parallel: f4, poll_attempts: f5, poll_attempt_ms: f6, poll_total_ms: f7, poll_bytes: f8, connections: f9, local_connections: f10, site_connections: f11, source_handshakes: f12, handshake_ms: f13, head_ms: f14, write_ms: f15, connection_ms: f16, ingest_ms: f17, reread_ms: f18, listen: f19, special_addresses: f20 } => { is::<grid::types::Milliseconds>(f0); is::<grid::types::Milliseconds>(f1); is::<u32>(f2); is::<grid::types::Milliseconds>(f3); is::<u32>(f4); is::<u32>(f5); is::<grid::types::Milliseconds>(f6); is::<grid::types::Milliseconds>(f7); is::<u32>(f8); is::<u32>(f9); is::<u32>(f10); is::<u32>(f11); is::<u32>(f12); is::<grid::types::Milliseconds>(f13); is::<grid::types::Milliseconds>(f14); is::<grid::types::Milliseconds>(f15); is::<grid::types::Milliseconds>(f16); is::<grid::types::Milliseconds>(f17); is::<grid::types::Milliseconds>(f18); is::<std::net::IpAddr>(f19); is::<bool>(f20); }
    } }
    fn check_<'this>(a0: &'this grid::types::Settings) -> Result<(), grid::types::SettingsError> { <grid::types::Settings>::check(a0) }
    fn undeclarable_<'this>(a0: &'this grid::types::Settings) -> Vec<grid::types::SettingsError> { <grid::types::Settings>::undeclarable(a0) }
    fn traits() where grid::types::Settings: Clone + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::SettingsError) { match value {
        grid::types::SettingsError::Range { key: f0, value: f1, least: f2, most: f3 } => { is::<&'static str>(f0); is::<u64>(f1); is::<u64>(f2); is::<u64>(f3); }
        grid::types::SettingsError::Above { key: f0, value: f1, of: f2, most: f3 } => { is::<&'static str>(f0); is::<u64>(f1); is::<&'static str>(f2); is::<u64>(f3); }
        grid::types::SettingsError::Outlives { key: f0, value: f1 } => { is::<&'static str>(f0); is::<u64>(f1); }
        grid::types::SettingsError::Share { key: f0, value: f1, all: f2, local: f3 } => { is::<&'static str>(f0); is::<u64>(f1); is::<u32>(f2); is::<u32>(f3); }
        grid::types::SettingsError::Local { local: f0, all: f1 } => { is::<u32>(f0); is::<u32>(f1); }
    } }
    fn keys_<'this>(a0: &'this grid::types::SettingsError) -> [&'static str; 2] { <grid::types::SettingsError>::keys(a0) }
    fn traits() where grid::types::SettingsError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Signal) { match value {
        grid::types::Signal::QueueDepth => { }
        grid::types::Signal::KvCachePressure => { }
        grid::types::Signal::Ready => { }
    } }
    fn scale_(a0: grid::types::Signal) -> grid::signals::contract::Scale { <grid::types::Signal>::scale(a0) }
    fn is_part_(a0: grid::types::Signal) -> bool { <grid::types::Signal>::is_part(a0) }
    fn traits() where grid::types::Signal: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::SignalMode) { match value {
        grid::types::SignalMode::Gossip => { }
        grid::types::SignalMode::Poll => { }
    } }
    fn as_str_(a0: grid::types::SignalMode) -> &'static str { <grid::types::SignalMode>::as_str(a0) }
    fn traits() where grid::types::SignalMode: Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::StoreId) { match value {
        grid::types::StoreId { 0: f0 } => { is::<[u8; 8]>(f0); }
    } }
    fn draw_(a0: &mut dyn grid::types::RandomSource) -> grid::types::StoreId { <grid::types::StoreId>::draw(a0) }
    fn traits() where grid::types::StoreId: Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + std::fmt::Debug + std::fmt::Display + std::hash::Hash {}
};
const _: () = {
    fn shape(value: &grid::types::Strategy) { match value {
        grid::types::Strategy::None => { }
        grid::types::Strategy::QueueDepth { capacity: f0 } => { is::<grid::types::Capacity>(f0); }
        grid::types::Strategy::KvCachePressure => { }
    } }
    fn score_(a0: grid::types::Strategy, a1: &grid::signals::measure::Signals, a2: grid::signals::EpochMs) -> Option<grid::signals::score::Scored> { <grid::types::Strategy>::score(a0, a1, a2) }
    fn traits() where grid::types::Strategy: Clone + Copy + Default + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::SwimSettings) { match value {
        grid::types::SwimSettings { port: f0, probe_interval_ms: f1, suspicion_ms: f2, .. } => { is::<u16>(f0); is::<u32>(f1); is::<u32>(f2); }
    } }
    fn traits() where grid::types::SwimSettings: Clone + Copy + Default + Eq + PartialEq + Send + Sync + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug {}
};
const _: () = {
    fn shape(value: &grid::types::Tag) { match value {
        grid::types::Tag { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::Tag, grid::types::NameError> { <grid::types::Tag>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::Tag) -> &'this str { <grid::types::Tag>::as_str(a0) }
    fn traits() where grid::types::Tag: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::Token) { match value {
        grid::types::Token { store: f0, era: f1, push: f2, random: f3 } => { is::<grid::types::StoreId>(f0); is::<grid::types::Era>(f1); is::<u64>(f2); is::<[u8; 8]>(f3); }
    } }
    fn draw_(a0: grid::types::StoreId, a1: grid::types::Era, a2: u64, a3: &mut dyn grid::types::RandomSource) -> grid::types::Token { <grid::types::Token>::draw(a0, a1, a2, a3) }
    fn traits() where grid::types::Token: Clone + Copy + Eq + PartialEq + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = {
    fn shape(value: &grid::types::TransportError) { match value {
        grid::types::TransportError::Swim => { }
        grid::types::TransportError::Mode { 0: f0 } => { is::<String>(f0); }
        grid::types::TransportError::Trust { 0: f0 } => { is::<String>(f0); }
    } }
    fn traits() where grid::types::TransportError: Clone + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::UrlError) { match value {
        grid::types::UrlError::Scheme => { }
        grid::types::UrlError::Form => { }
    } }
    fn traits() where grid::types::UrlError: Clone + Copy + Eq + PartialEq + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};
const _: () = {
    fn shape(value: &grid::types::Zone) { match value {
        grid::types::Zone { .. } => { }
    } }
    fn new_(a0: &str) -> Result<grid::types::Zone, grid::types::LocationError> { <grid::types::Zone>::new(a0) }
    fn as_str_<'this>(a0: &'this grid::types::Zone) -> &'this str { <grid::types::Zone>::as_str(a0) }
    fn traits() where grid::types::Zone: Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + TryFrom<String> + schemars::JsonSchema + serde::Deserialize<'static> + serde::Serialize + std::borrow::Borrow<str> + std::fmt::Debug + std::fmt::Display + std::hash::Hash + std::str::FromStr {}
};
const _: () = { fn below_bindings_(a0: &str) -> Option<&str> { grid::types::below_bindings(a0) } };
const _: () = { fn interpreter_of_(a0: &str) -> &'static str { grid::types::interpreter_of(a0) } };
const _: () = { const fn is_label_byte_(a0: u8) -> bool { grid::types::is_label_byte(a0) } };
const _: () = { const fn is_metric_byte_(a0: u8) -> bool { grid::types::is_metric_byte(a0) } };
const _: () = { fn is_special_(a0: std::net::IpAddr) -> bool { grid::types::is_special(a0) } };
const _: () = { fn nearest_<'a>(a0: &str, a1: impl Iterator<Item = &'a str>) -> Option<String> { grid::types::nearest(a0, a1) } };
