//! Everything outside the store that a push acts on. `grid plan` and the simulation replace all of it.

use std::io::Write;
use std::sync::Arc;

use crate::data::DataError;
use crate::data::action::{DataMachines, InputQueue, Request};
use crate::data::decision::Assumption;
use crate::delivery::Dispatch;
use crate::delivery::invocation::ScriptExit;
use crate::delivery::traffic::{Machines, PlainDispatch};
use crate::image::{Delivered, Delivery, Engines, ImageError, Images, Lookup, Resolution};

#[derive(Clone)]
pub(crate) struct Remote {
    pub machines: Arc<dyn Machines>,
    pub data: Arc<dyn DataMachines>,
    pub images: Arc<dyn Images>,
}

impl Remote {
    /// The machines behind `dispatch`.
    pub(super) fn of(dispatch: &dyn Dispatch, needs_operations: bool) -> Self {
        match dispatch.couriers() {
            Some(couriers) => Self {
                machines: Arc::new(couriers.clone()),
                data: Arc::new(couriers.clone()),
                images: Arc::new(Engines::new(couriers.clone())),
            },
            None => Self::offline(
                PlainDispatch {
                    is_dry_run: needs_operations && dispatch.is_dry_run(),
                    needs_operations,
                },
                Assumption::Available,
            ),
        }
    }

    /// Contacts nothing, and assumes that every action succeeds.
    pub fn dry_run(assumption: Assumption) -> Self {
        let machines = PlainDispatch {
            is_dry_run: true,
            needs_operations: true,
        };
        Self::offline(machines, assumption)
    }

    fn offline(machines: PlainDispatch, assumption: Assumption) -> Self {
        let offline = Offline {
            assumption,
            is_dry_run: machines.is_dry_run(),
        };
        Self {
            machines: Arc::new(machines),
            data: Arc::new(offline),
            images: Arc::new(offline),
        }
    }
}

/// Data and images without couriers.
#[derive(Clone, Copy)]
struct Offline {
    assumption: Assumption,
    is_dry_run: bool,
}

impl DataMachines for Offline {
    fn run_action(
        &self,
        _: Request<'_>,
        _: Option<InputQueue>,
        _: &mut dyn Write,
    ) -> Result<ScriptExit, DataError> {
        if self.is_dry_run {
            Ok(ScriptExit::default())
        } else {
            Err(DataError::Refused(
                "this dispatcher does not implement `Dispatch::couriers`".to_owned(),
            ))
        }
    }

    fn assumption(&self) -> Option<Assumption> {
        Some(self.assumption)
    }
}

impl Images for Offline {
    fn resolve(&self, lookup: &Lookup<'_>) -> Result<Resolution, ImageError> {
        lookup.preview()
    }

    fn deliver(&self, _: &Delivery<'_>) -> Delivered {
        Ok(None)
    }
}
