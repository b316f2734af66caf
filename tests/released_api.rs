//! Every public item of the release de2d415. This file fails to compile if a released path disappears: never edit a path.
#![allow(unused_imports, reason = "the imports are the check")]

#[rustfmt::skip]
#[path = "released_api/9ff5d30.rs"]
mod release_9ff5d30;

// 30900c1, 30c51789, ebcf245e and b2ef576b have the same API.
#[rustfmt::skip]
#[path = "released_api/7864271.rs"]
mod release_7864271;

// The output of generate.py for eb4ae43c, 095922ea and 6750782d adds only this implementation.
const _: fn() -> grid::cli::view::MachineState = Default::default;

use grid::cli::commands::{Command as _, Shell as _, completions as _, man_pages as _};
use grid::cli::context::{Context as _, Reading as _, Writing as _};
use grid::cli::exit::{CommandError as _, Exit as _};
use grid::cli::git::{GitPlace as _, kinship as _, place as _};
use grid::cli::sources::{FindIdentity as _, FsSources as _, Hear as _};
use grid::cli::ui::{Color as _, Line as _, Look as _, Ui as _, clean as _};
use grid::cli::view::{
    AppliedView as _, AuthorityView as _, BlockerView as _, ChangeView as _, Changed as _,
    CheckView as _, Checked as _, ClearedView as _, ComposeView as _, ConsumerIs as _,
    CurrentView as _, DriftView as _, Ended as _, EvidenceView as _, FailureView as _,
    FenceView as _, FencedView as _, GenerationView as _, HeldView as _, HistoryEntry as _,
    HistoryView as _, LastPushView as _, MachineState as _, MachineView as _, ProbeView as _,
    ProblemView as _, ProcessView as _, ProvisionView as _, ProvisionsView as _, PushEvent as _,
    ReportView as _, Reported as _, ReportedView as _, SignalView as _, SignalsView as _,
    SiteDiffView as _, SiteEffect as _, SitesDiffView as _, StandingView as _, StatusView as _,
    Unended as _, WaitView as _, WaitingView as _, schemas as _,
};
use grid::cli::who::{ci_job as _, user as _};
use grid::cli::{Cli as _, Command as _, GlobalArgs as _, Result as _, run as _, tree as _};
use grid::compose::bindings::{admitted_on as _, bind as _, declared as _, outdated as _};
use grid::compose::bundle::{Bundle as _, Content as _};
use grid::compose::environment::{EnvironmentError as _, write as _};
use grid::compose::former::Former as _;
use grid::compose::goes_on::{closes as _, goes_on as _, may_be_shared as _, place_on as _};
use grid::compose::grants::{list as _, wanted as _};
use grid::compose::identities::{
    AuthorityWaits as _, Renewal as _, Slowest as _, Standing as _, authorities as _,
    authority_waits as _, blocking as _, identity as _, in_use as _, knows as _,
    lacks_identity as _, needed as _, needs as _, needs_authority as _, pins as _, standings as _,
};
use grid::compose::location::Location as _;
use grid::compose::manifest::{
    Bound as _, FORMAT as _, FileEntry as _, Grant as _, Grants as _, Manifest as _,
    ServiceManifest as _, SiteManifest as _, Step as _, StepSeconds as _,
};
use grid::compose::other_kind::OtherKind as _;
use grid::compose::parts::{FilesByPath as _, Parts as _};
use grid::compose::release::Release as _;
use grid::compose::render::{Composer as _, Composition as _, STORED_AT_MOST as _};
use grid::compose::resources::{
    ResourceError as _, all_have_identities as _, resources as _, secrets as _,
};
use grid::compose::sent::{Admitted as _, Attempt as _, Fleet as _, Machine as _, Sent as _};
use grid::compose::services::{
    Kept as _, Outline as _, Placed as _, Wait as _, is_kept_there as _, is_taken_away as _,
    outline as _, revoked_accounts as _,
};
use grid::compose::shut_out::shut_out as _;
use grid::compose::site::{
    AUTHORITIES as _, CERTIFICATE as _, CONFIG as _, KEY as _, PEERS as _, Shared as _,
    Wanted as _, authorities_pem as _, file as _, peers as _, wanted as _,
};
use grid::compose::sources::{SourceError as _, SourceFile as _, Sources as _, leads_out as _};
use grid::compose::templates::{
    Rendered as _, Templates as _, Unparsed as _, asks_as_a_template as _, parse as _,
    reads_like_one as _,
};
use grid::compose::trial::{Tried as _, WrongBinding as _, templates as _};
use grid::compose::unwell::Unwell as _;
use grid::compose::uses::Uses as _;
use grid::compose::world::World as _;
use grid::compose::{
    ComposeError as _, Composer as _, Composition as _, FileList as _, Release as _, World as _,
};
use grid::delivery::{
    Answer as _, Applied as _, AskPassphrase as _, CourierSettings as _, Couriers as _,
    Dispatch as _, FailedStep as _, Failure as _, Gate as _, Heard as _, Holding as _,
    LAST_LINES as _, LeftAlone as _, Manner as _, NOT_OBSERVED as _, Outcome as _, Parcel as _,
    Progress as _, Question as _, Ran as _, RemoteCommand as _, Secrets as _, SeenKey as _,
    Sight as _, Target as _, host_keys as _, left_alone as _, load_of as _, match_blocks as _,
    prints_its_key as _,
};
use grid::evidence::headers::{Header as _, Refusal as _, VALUE_MOST as _, parse as _, write as _};
use grid::evidence::homes::{
    FileHome as _, Held as _, Home as _, HomeError as _, KeptFile as _, Lock as _,
    PublishError as _, Version as _,
};
use grid::evidence::reporter::{
    Count as _, Meaning as _, Reporter as _, ReporterError as _, STATE_MOST as _, StateError as _,
    Waiting as _,
};
use grid::evidence::{
    Answer as _, BUDGET as _, CAPACITY as _, Clearing as _, Condition as _, Contradiction as _,
    DOCUMENT_MOST as _, Document as _, DocumentError as _, Epoch as _, EpochError as _, Event as _,
    FORMAT as _, FRESH as _, Failure as _, Finding as _, Ledger as _, MESSAGE_MOST as _,
    Outcome as _, Reason as _, Record as _, Refusal as _, Report as _, Standing as _, Status as _,
    Verdict as _, Writer as _,
};
use grid::kinds::rabbitmq::{
    Permission as _, Rabbitmq as _, RabbitmqWants as _, Vhost as _, WantError as _, remedy as _,
};
use grid::kinds::{
    Account as _, BINDING_NAMES as _, Binding as _, BindingType as _, Custom as _,
    CustomWants as _, Endpoint as _, Entry as _, EntryName as _, Extension as _, Found as _,
    GrantList as _, Inline as _, KindError as _, Missing as _, NAMES as _, NameError as _,
    Names as _, Owner as _, Permission as _, Provider as _, ProviderKind as _, Rabbitmq as _,
    RabbitmqWants as _, Runs as _, Script as _, Sort as _, TemplateError as _, Templates as _,
    UserName as _, Value as _, Variable as _, Vhost as _, WantError as _, WantName as _,
    WantValue as _, Wants as _, engine as _, innermost as _, missing as _, no_text as _,
    of_blocks as _, of_include as _, of_types as _, quoted as _, schemas as _,
};
use grid::mesh::{
    Become as _, Consumption as _, CourierKind as _, Diagnostic as _, DiagnosticKind as _,
    Diagnostics as _, EditError as _, FileContent as _, FileDeclaration as _, FileMode as _,
    FilePath as _, Hold as _, Limits as _, Loaded as _, Location as _, Mesh as _, Move as _,
    Names as _, Node as _, Owner as _, Position as _, Provides as _, Recipient as _,
    Resources as _, SITE_SERVICE as _, SecretSource as _, SelectError as _, Selector as _,
    Service as _, ServiceNames as _, ServiceSignals as _, Signals as _, SiteFiles as _, Wrong as _,
    hold_reason as _, load as _, load_again as _, load_to_check as _, names as _, schema as _,
    select as _, set_hold as _, set_nodes as _, starter as _, this_version as _,
};
use grid::provision::certificate::{
    CertificateError as _, DOMAIN as _, Key as _, Validity as _, of_authority as _, of_site as _,
    pem as _, spiffe_id as _,
};
use grid::provision::{
    Authorities as _, Authority as _, Credential as _, GOES_ON_DAYS as _, Identities as _,
    Identity as _, Issued as _, Need as _, Provision as _, ProvisionError as _, ProvisionId as _,
    Provisions as _, RENEWED_DAYS as _, SiteIdentity as _, State as _, days_left as _,
    goes_on_from as _, mint as _, missing as _, wanted_by as _,
};
use grid::push::{
    Blocker as _, Difference as _, Event as _, Glance as _, Kinship as _, Named as _, Orders as _,
    Origin as _, Ports as _, Pretend as _, Problem as _, PushError as _, Reason as _, Report as _,
    SiteChange as _, Standing as _, Summons as _, Superseded as _, Survey as _, Verdict as _,
    Waiting as _, Whose as _, blockers as _, differences as _, kept_admitted as _, owes as _,
    push as _, shut_out as _, standing as _, superseded as _, survey as _, to_be_shut_out as _,
    whose as _,
};
use grid::signals::clock::{EpochMs as _, Moment as _, Steady as _};
use grid::signals::contract::{
    Accepted as _, OLDEST_MS as _, Scale as _, Scrape as _, Withheld as _, scrape as _,
};
use grid::signals::counts::Counts as _;
use grid::signals::exposition::{
    ExpositionError as _, Flaw as _, Item as _, Kind as _, Label as _, Limits as _, Reader as _,
    Sample as _,
};
use grid::signals::manifests::definitions::definitions as _;
use grid::signals::manifests::network::{
    KIND as _, NetworkInput as _, RefreshInterval as _, RefreshMilliseconds as _, Seconds as _,
    SecretReference as _, Swim as _, TlsReferences as _, network as _,
};
use grid::signals::manifests::secret::{
    Base64 as _, DataKey as _, Notation as _, SecretData as _, SecretInput as _, SecretKind as _,
    secret as _,
};
use grid::signals::manifests::site::{KIND as _, Pins as _, SiteInput as _, site as _};
use grid::signals::manifests::yaml::{document as _, documents as _};
use grid::signals::measure::{
    Load as _, LoadError as _, Mapping as _, Measured as _, STALE_MS as _, Signal as _,
    Signals as _,
};
use grid::signals::observation::{Observation as _, Watch as _, observe as _};
use grid::signals::overlay::{
    FORMAT as _, Known as _, LARGEST as _, Overlay as _, OverlayError as _, OverlayRow as _,
    OverlaySignals as _, schema as _,
};
use grid::signals::own::{LIMITS as _, Shown as _, read as _};
use grid::signals::query::{LONGEST as _, MOST_NAMES as _, Query as _, QueryError as _};
use grid::signals::reading::{
    AnswerError as _, LIVES_MS as _, MOST_PROVIDERS as _, Pulled as _, Refusal as _, SLACK_MS as _,
    read as _,
};
use grid::signals::response::{CONTENT_TYPE as _, Response as _, respond as _};
use grid::signals::row::{
    Labels as _, LabelsError as _, MOST_LABELS as _, PROVIDER as _, Row as _, SITE as _,
};
use grid::signals::score::{
    Capacity as _, CapacityError as _, Score as _, ScoreError as _, Scored as _, Strategy as _,
};
use grid::signals::site::{
    AUTHORITIES as _, CERTIFICATE as _, FORMAT as _, Identity as _, KEY as _, LARGEST as _,
    MOST_MAPS as _, MOST_PEERS as _, MOST_SCRAPES as _, MOST_WATCHES as _, Map as _,
    Milliseconds as _, Network as _, PEERS as _, Peer as _, Peers as _, Pins as _, PinsError as _,
    Scrape as _, Settings as _, SettingsError as _, Site as _, SiteError as _, Watched as _,
};
use grid::signals::{
    Counts as _, EpochMs as _, LabelName as _, MetricName as _, Moment as _, ProviderName as _,
    Row as _,
};
use grid::site::{
    Asked as _, ConfigError as _, Ended as _, Endpoint as _, Family as _, FamilyKind as _,
    Given as _, Live as _, PollError as _, ReadError as _, Replied as _, Restart as _,
    RunError as _, SendError as _, Shown as _, SiteStatus as _, StateFolder as _, Unmet as _,
    check as _, difference as _, evidence_in as _, families as _, peers_differ as _, read as _,
    run as _,
};
use grid::store::{
    BrokenLink as _, CONTENT_MOST as _, Change as _, Compacted as _, Contents as _, Entry as _,
    Fault as _, Fence as _, GitCommit as _, Holder as _, Identity as _, IdentityError as _,
    JournalRecord as _, LockError as _, LockRecord as _, MemoryStore as _, MeshLock as _,
    Outcome as _, Place as _, SledStore as _, State as _, Store as _, StoreError as _,
    SystemChance as _, Touch as _, Touched as _, Unlocked as _, default_path as _,
    newest_push as _, open_age_file as _, running as _, unlock as _, write_new as _,
};
use grid::words::{
    AbsolutePath as _, ApiGeneration as _, ApiVersion as _, ApiVersionError as _, Capacity as _,
    CapacityError as _, Chance as _, Command as _, CommandError as _, Digest as _,
    DigestError as _, EndpointTls as _, Era as _, FieldNames as _, GATEWAY_PORT as _,
    GatewayEndpoint as _, Generation as _, GridId as _, Hasher as _, HostError as _,
    LONGEST_NAME as _, LabelName as _, METRICS_PORT as _, MOST_MAPS as _, MOST_PINS as _,
    MachinePath as _, MeshName as _, MetricName as _, MetricNameError as _, Milliseconds as _,
    NameError as _, NodeName as _, ObjectName as _, PathError as _, PeerHost as _, PeerTrust as _,
    PlaceError as _, ProviderName as _, READINGS_LIVE_MS as _, Region as _, ReleasePath as _,
    Replica as _, SIGNALS_PORT as _, SWIM_PORT as _, Salt as _, ScrapeUrl as _, Secret as _,
    SecretName as _, Seed as _, SeedError as _, ServiceName as _, Settings as _,
    SettingsError as _, Signal as _, SignalMode as _, StoreId as _, Strategy as _, Tag as _,
    Token as _, TransportError as _, UrlError as _, Zone as _, below_bindings as _,
    interpreter_of as _, is_label_byte as _, is_metric_byte as _, is_special as _, nearest as _,
};
