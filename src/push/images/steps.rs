//! The steps that give each declared image an ID.

use super::execution::{locate, prepare};
use crate::delivery::Dispatch;
use crate::push::action::ActionKind;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::{Digest, ServiceName};

const PREPARE_IMAGE: ActionKind = ActionKind {
    name: "prepare-image",
    verb: "prepare the image of",
};

/// Builds, exports or reads the image of a service.
pub(in crate::push) struct PrepareImage(pub ServiceName);

impl Step for PrepareImage {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(vec![PREPARE_IMAGE.of(&self.0, None)])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let progress = &mut run.progress.images;
        Ok(prepare(run.inputs, &mut run.state, progress, &self.0)?)
    }
}

/// Looks for the image that a service needs, and replaces it if it exists nowhere.
pub(in crate::push) struct LocateImage(pub ServiceName, pub Digest);

impl Step for LocateImage {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        // A plan assumes that every stored image exists.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let progress = &mut run.progress.images;
        Ok(locate(
            run.inputs,
            &mut run.state,
            progress,
            &self.0,
            self.1,
        )?)
    }
}
