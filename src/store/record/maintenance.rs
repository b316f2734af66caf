//! The record of the services in maintenance. An earlier release ignores it, and so cannot drop it.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{FORMAT, base64};
use crate::state::maintenance::{Page, Window, Windows};
use crate::types::ServiceName;

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct MaintenanceRecord {
    pub format: u32,
    services: BTreeMap<ServiceName, WindowRecord>,
}

#[derive(Serialize, Deserialize)]
struct WindowRecord {
    since: Timestamp,
    is_frozen: bool,
    content_type: String,
    #[serde(with = "base64")]
    page: Vec<u8>,
}

impl MaintenanceRecord {
    pub fn of(windows: Windows) -> Self {
        let record = |(name, window): (ServiceName, Window)| {
            let record = WindowRecord {
                since: window.since,
                is_frozen: window.is_frozen,
                content_type: window.page.content_type,
                page: window.page.body,
            };
            (name, record)
        };
        Self {
            format: FORMAT,
            services: windows.into_iter().map(record).collect(),
        }
    }

    pub fn into_windows(self) -> Windows {
        let window = |(name, record): (ServiceName, WindowRecord)| {
            let window = Window {
                since: record.since,
                is_frozen: record.is_frozen,
                page: Page {
                    content_type: record.content_type,
                    body: record.page,
                },
            };
            (name, window)
        };
        self.services.into_iter().map(window).collect()
    }
}
