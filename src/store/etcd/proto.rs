//! The parts of etcd's v3 gRPC API that the store uses.
//!
//! A `oneof` is declared as optional fields, which is the same on the wire.

use prost::Message;

/// A request message, with its method and response.
pub(super) trait Call: Message + Clone + 'static {
    const PATH: &'static str;
    type Response: Message + Default + 'static;
}

macro_rules! calls {
    ($($method:literal: $request:ty => $response:ty,)*) => {
        $(impl Call for $request {
            const PATH: &'static str = concat!("/etcdserverpb.", $method);
            type Response = $response;
        })*
    };
}
calls! {
    "KV/Range": Range => RangeResponse,
    "KV/DeleteRange": DeleteRange => (),
    "KV/Txn": Txn => TxnResponse,
    "KV/Compact": Compact => (),
    "Lease/LeaseGrant": LeaseGrant => Lease,
    "Lease/LeaseKeepAlive": LeaseKeepAlive => Lease,
    "Lease/LeaseRevoke": LeaseRevoke => (),
    "Auth/Authenticate": Authenticate => AuthenticateResponse,
    "Maintenance/Status": MemberStatus => MemberStatusResponse,
    "Maintenance/Defragment": Defragment => (),
    "Maintenance/Alarm": Alarm => AlarmResponse,
}

#[derive(Clone, Message)]
pub(super) struct Header {
    #[prost(int64, tag = "3")]
    pub revision: i64,
}

#[derive(Clone, Message)]
pub(super) struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    pub value: Vec<u8>,
    #[prost(int64, tag = "6")]
    pub lease: i64,
}

#[derive(Clone, Message)]
pub(super) struct Range {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub end: Vec<u8>,
    #[prost(int64, tag = "3")]
    pub limit: i64,
    #[prost(int64, tag = "4")]
    pub revision: i64,
    #[prost(bool, tag = "8")]
    pub keys_only: bool,
}

#[derive(Clone, Message)]
pub(super) struct RangeResponse {
    #[prost(message, required, tag = "1")]
    pub header: Header,
    #[prost(message, repeated, tag = "2")]
    pub kvs: Vec<KeyValue>,
    #[prost(bool, tag = "3")]
    pub more: bool,
}

#[derive(Clone, Message)]
pub(super) struct Put {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
    #[prost(int64, tag = "3")]
    pub lease: i64,
}

#[derive(Clone, Message)]
pub(super) struct DeleteRange {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub end: Vec<u8>,
}

#[derive(Clone, Message)]
pub(super) struct Operation {
    #[prost(message, optional, tag = "2")]
    pub put: Option<Put>,
    #[prost(message, optional, tag = "3")]
    pub delete: Option<DeleteRange>,
}

#[derive(Clone, Message)]
pub(super) struct Compare {
    #[prost(int32, tag = "2")]
    pub target: i32,
    #[prost(bytes = "vec", tag = "3")]
    pub key: Vec<u8>,
    #[prost(int64, optional, tag = "5")]
    pub create_revision: Option<i64>,
    #[prost(bytes = "vec", optional, tag = "7")]
    pub value: Option<Vec<u8>>,
    #[prost(int64, optional, tag = "8")]
    pub lease: Option<i64>,
}

#[derive(Clone, Message)]
pub(super) struct Txn {
    #[prost(message, repeated, tag = "1")]
    pub compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    pub success: Vec<Operation>,
}

#[derive(Clone, Message)]
pub(super) struct TxnResponse {
    #[prost(bool, tag = "2")]
    pub succeeded: bool,
}

#[derive(Clone, Message)]
pub(super) struct Compact {
    #[prost(int64, tag = "1")]
    pub revision: i64,
    #[prost(bool, tag = "2")]
    pub physical: bool,
}

#[derive(Clone, Message)]
pub(super) struct LeaseGrant {
    #[prost(int64, tag = "1")]
    pub ttl: i64,
}

#[derive(Clone, Message)]
pub(super) struct Lease {
    #[prost(int64, tag = "2")]
    pub id: i64,
    #[prost(int64, tag = "3")]
    pub ttl: i64,
}

#[derive(Clone, Message)]
pub(super) struct LeaseKeepAlive {
    #[prost(int64, tag = "1")]
    pub id: i64,
}

#[derive(Clone, Message)]
pub(super) struct LeaseRevoke {
    #[prost(int64, tag = "1")]
    pub id: i64,
}

#[derive(Clone, Message)]
pub(super) struct Authenticate {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub password: String,
}

#[derive(Clone, Message)]
pub(super) struct AuthenticateResponse {
    #[prost(string, tag = "2")]
    pub token: String,
}

#[derive(Clone, Message)]
pub(super) struct MemberStatus {}

#[derive(Clone, Message)]
pub(super) struct MemberStatusResponse {
    #[prost(uint64, tag = "3")]
    pub db_size: u64,
    #[prost(uint64, tag = "9")]
    pub db_size_in_use: u64,
    /// Zero before etcd 3.6.
    #[prost(int64, tag = "12")]
    pub quota: i64,
}

#[derive(Clone, Message)]
pub(super) struct Defragment {}

#[derive(Clone, Message)]
pub(super) struct Alarm {
    #[prost(int32, tag = "1")]
    pub action: i32,
    #[prost(uint64, tag = "2")]
    pub member: u64,
    #[prost(int32, tag = "3")]
    pub alarm: i32,
}

#[derive(Clone, Message)]
pub(super) struct AlarmMember {
    #[prost(uint64, tag = "1")]
    pub member: u64,
    #[prost(int32, tag = "2")]
    pub alarm: i32,
}

#[derive(Clone, Message)]
pub(super) struct AlarmResponse {
    #[prost(message, repeated, tag = "2")]
    pub alarms: Vec<AlarmMember>,
}

impl Alarm {
    pub const DEACTIVATE: i32 = 2;
    pub const NO_SPACE: i32 = 1;
}

impl Compare {
    const CREATE_REVISION: i32 = 1;
    const VALUE: i32 = 3;
    const LEASE: i32 = 4;

    pub fn is_absent(key: Vec<u8>) -> Self {
        Self {
            target: Self::CREATE_REVISION,
            key,
            create_revision: Some(0),
            ..Self::default()
        }
    }

    pub fn has_value(key: Vec<u8>, value: Vec<u8>) -> Self {
        Self {
            target: Self::VALUE,
            key,
            value: Some(value),
            ..Self::default()
        }
    }

    pub fn has_lease(key: Vec<u8>, lease: i64) -> Self {
        Self {
            target: Self::LEASE,
            key,
            lease: Some(lease),
            ..Self::default()
        }
    }
}

impl Range {
    pub fn key(key: Vec<u8>) -> Self {
        Self {
            key,
            ..Self::default()
        }
    }

    pub fn prefix(key: Vec<u8>) -> Self {
        Self {
            end: prefix_end(&key),
            key,
            ..Self::default()
        }
    }
}

/// A bound above every UTF-8 key that starts with `prefix`.
pub(super) fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    [prefix, &[0xff]].concat()
}

impl From<Put> for Operation {
    fn from(put: Put) -> Self {
        Self {
            put: Some(put),
            delete: None,
        }
    }
}

impl From<DeleteRange> for Operation {
    fn from(delete: DeleteRange) -> Self {
        Self {
            put: None,
            delete: Some(delete),
        }
    }
}
