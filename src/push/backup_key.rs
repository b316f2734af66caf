//! The step that keeps a key of `[backup]` from the machines if it could write to the store.

use std::collections::{BTreeMap, BTreeSet};

use super::action::ActionKind;
use super::cached_state::ScheduleInput;
use super::planner::Planner;
use super::run::Run;
use super::step::{Description, Step, StepKey, StepResult};
use crate::compose::backup::key::{Key, machines_without_key};
use crate::delivery::Dispatch;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::template::error::TemplateError;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

const TEST: ActionKind = ActionKind {
    name: "test-backup-key",
    verb: "test the key of",
};

/// Fails with the cause and the remedy, unless machines may have the key.
pub(crate) type KeyTest<'a> = &'a dyn Fn(&str) -> Result<(), (String, &'static str)>;

#[derive(Debug, Default)]
pub(super) struct BackupProgress {
    /// The machines whose `grid-backup` stays as it is.
    pub held: ScheduleInput<BTreeSet<NodeName>>,
    pub refusal: Option<Finding>,
}

pub(super) struct TestKeys {
    service: ServiceName,
    keys: BTreeMap<NodeName, Result<Key, TemplateError>>,
    /// The machines that wait for a push from the checkout, because a rollback must not wait for a test.
    untested: BTreeSet<NodeName>,
}

impl Planner<'_> {
    pub fn test_backup_keys(&self) -> Option<TestKeys> {
        let (backup, deploy) = (self.mesh.backup.as_ref()?, &self.inputs.deploy);
        let mut step = TestKeys {
            service: ServiceName::new(BACKUP_SERVICE).ok()?,
            keys: BTreeMap::new(),
            untested: BTreeSet::new(),
        };
        if deploy.works_from_record() && !deploy.recovers {
            let nodes = machines_without_key(self.world());
            step.untested = nodes.map(|node| node.name.clone()).collect();
        } else {
            step.keys = self.composer.new_backup_keys(self.world(), backup);
        }
        Some(step)
    }
}

impl Step for TestKeys {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        if self.keys.is_empty() {
            Description::Silent
        } else {
            Description::Actions(vec![TEST.of(&self.service, None)])
        }
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let (mut held, mut verdicts) = (self.untested, BTreeMap::new());
        let test = |key: &str| run.inputs.hooks.test_key.map_or(Ok(()), |test| test(key));
        for (node, key) in &self.keys {
            let (cause, remedy) = match key {
                Ok(key) => match verdicts.entry(key.as_str()).or_insert_with(|| test(key)) {
                    Ok(()) => continue,
                    Err((cause, remedy)) => (cause.clone(), Some((*remedy).to_owned())),
                },
                Err(error) => (error.to_string(), error.remedy.clone()),
            };
            held.insert(node.clone());
            let message = format!("[backup] is not delivered: {cause}");
            let refusal = FindingKind::Backup.with(Severity::Fault, message);
            run.progress.backup.refusal = Some(refusal.of(&self.service).with_remedy(remedy));
        }
        *run.progress.backup.held.edit(&mut run.state) = held;
        Ok(())
    }
}
