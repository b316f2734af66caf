//! The services whose balancers turn visitors away. The store has this state, so no checkout can end it.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::handovers::Handovers;
use crate::mesh::Mesh;
use crate::types::ServiceName;

const DEFAULT_PAGE: &str = r#"<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Down for maintenance</title>
<h1>Down for maintenance</h1>
<p>Please try again later.</p>
</html>
"#;

pub(crate) type Windows = BTreeMap<ServiceName, Window>;

/// The maintenance of one service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Window {
    pub since: Timestamp,
    /// Whether pushes keep the service's version.
    pub is_frozen: bool,
    pub page: Page,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Page {
    pub content_type: String,
    pub body: Vec<u8>,
}

impl Page {
    /// The whole response must fit one of HAProxy's buffers.
    pub const MAX_BYTES: usize = 16 * 1024;

    /// `extension` is that of the page's file.
    pub fn new(body: Vec<u8>, extension: Option<&str>) -> Self {
        let mut content_type = match extension.map(str::to_ascii_lowercase).as_deref() {
            Some("json") => "application/json",
            Some("txt") => "text/plain",
            _ => "text/html",
        }
        .to_owned();
        // A page in another encoding must name it itself.
        if content_type.starts_with("text/") && str::from_utf8(&body).is_ok() {
            content_type += "; charset=utf-8";
        }
        Self { content_type, body }
    }
}

impl Default for Page {
    fn default() -> Self {
        Self::new(DEFAULT_PAGE.into(), None)
    }
}

/// The names under which the window of `service` may be stored: its own, and those of the services that it replaces.
pub(crate) fn window_names<'a>(
    mesh: &'a Mesh,
    handovers: &'a Handovers,
    service: &'a ServiceName,
) -> impl Iterator<Item = &'a ServiceName> {
    let declared = mesh.services.get(service).into_iter();
    let renamed = declared.flat_map(|service| &service.renamed_from);
    let successions = handovers.successions.get(service).into_iter();
    let replaced = successions.flat_map(|succession| &succession.predecessors);
    // A service may have returned to an earlier name.
    let former = renamed.chain(replaced).filter(move |name| *name != service);
    std::iter::once(service).chain(former)
}
