//! Describes the results of `grid status --probe`.

use std::collections::BTreeMap;

use crate::cli::output::phrases;
use crate::cli::output::phrases::count;
use crate::ops::processes::ProcessStatus;
use crate::ops::status::health::MachineHealth;
use crate::ops::status::verdict::{CurrentView, DriftView, ProbeView};
use crate::push::FenceOwner;
use crate::types::{Finding, ServiceName};

const MAX_LISTED_FILES: usize = 3;

/// A line for each finding, with the faults first.
pub(super) fn describe_findings(health: &MachineHealth) -> Vec<String> {
    let faults = health.faults().map(|fault| match &fault.service {
        Some(service) => format!("{service} is unhealthy: {fault}"),
        None => fault.to_string(),
    });
    let warnings = health.warnings().map(with_service);
    let warnings = warnings.map(|text| format!("warning: {text}"));
    faults.chain(warnings).collect()
}

/// The texts of each service's findings, in one string.
pub(super) fn by_service<'a>(
    findings: impl Iterator<Item = &'a Finding>,
) -> BTreeMap<ServiceName, String> {
    let mut texts = BTreeMap::<_, String>::new();
    for (service, finding) in
        findings.filter_map(|finding| Some((finding.service.clone()?, finding)))
    {
        let text = texts.entry(service).and_modify(|text| text.push_str("; "));
        text.or_default().push_str(&finding.to_string());
    }
    texts
}

pub(super) fn with_service(finding: &Finding) -> String {
    match &finding.service {
        Some(service) => format!("{service}: {finding}"),
        None => finding.to_string(),
    }
}

pub(super) fn describe_processes(statuses: &[ProcessStatus]) -> Option<String> {
    let describe = |status: &ProcessStatus| {
        let text = format!(
            "{}.{} {}",
            status.service,
            status.name(),
            status.state.word()
        );
        let text = status.last_run.iter().fold(text, |text, run| {
            format!("{text} (last run: {}, {})", run.result, run.ended)
        });
        let hangs =
            (status.hangs).map_or_else(String::new, |hangs| format!(", {hangs} after a hang"));
        match usize::try_from(status.restarts) {
            Ok(restarts @ 1..) => format!("{text} ({}{hangs})", count(restarts, "restart")),
            _ => text,
        }
    };
    (!statuses.is_empty()).then(|| statuses.iter().map(describe).collect::<Vec<_>>().join(", "))
}

/// For an unobserved node, the probe inspects its local output directory.
pub(in crate::cli) fn describe_probe(probe: &ProbeView, is_observed: bool) -> String {
    match probe {
        ProbeView::Known if !is_observed => "output directory is intact".to_owned(),
        ProbeView::Known => "reachable".to_owned(),
        ProbeView::Busy => "reachable; files not checked because a send is in progress".to_owned(),
        ProbeView::Drifted(drift) => describe_drift(drift),
        ProbeView::OtherToken { held, whose } => {
            format!("it holds {} ({held})", phrases::found_release(whose, None))
        }
        ProbeView::Empty => format!(
            "it holds {}",
            phrases::found_release(&FenceOwner::Nobody, None)
        ),
        ProbeView::Unreached(failure) => format!(
            "probe failed: {}: {}",
            phrases::step(failure.step),
            failure.cause
        ),
    }
}

fn describe_drift(drift: &DriftView) -> String {
    let mut parts = Vec::new();
    match &drift.current {
        None => {}
        Some(CurrentView::Gone) => {
            parts.push("the `current` symlink is missing or dangling".to_owned())
        }
        Some(CurrentView::Other(digest)) => parts.push(format!(
            "the `current` symlink points to an unexpected release ({})",
            digest.short()
        )),
        Some(CurrentView::Replaced(description)) => parts.push(description.clone()),
    }
    let total = usize::try_from(drift.differing).unwrap_or(usize::MAX);
    if total > 0 {
        let named = drift.files.iter().take(MAX_LISTED_FILES);
        let differ = if total == 1 { "differs" } else { "differ" };
        parts.push(format!(
            "{} {differ} from what was sent: {}",
            count(total, "file"),
            phrases::first_of(named, total)
        ));
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, with};
    use crate::delivery::ProbeResult;
    use crate::ops::status::verdict::classify;
    use crate::state::sent::Machine;
    use crate::types::{Digest, Era, StoreId, Token};

    #[test]
    fn probe_results_are_compared_with_the_stored_record() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("broker", with(""))])
            .sent("m1", vec![("broker", with(""))])
            .attempted("m1", vec![]);
        let describe = |machine: &Machine, result: ProbeResult| {
            let view = classify(machine, result, |_| FenceOwner::OtherStore);
            format!("{} | {}", view.is_well(), describe_probe(&view, true))
        };
        let machine = &sample.fleet["m0"];
        let digest = machine.sent.as_ref().unwrap().manifest.digest();
        let healthy = ProbeResult {
            token: machine.token,
            current: Some(digest),
            ..ProbeResult::default()
        };
        let files: Vec<String> = ["a", "b", "c", "d"].map(str::to_owned).into();
        let other = Token {
            store: StoreId([9; 8]),
            era: Era(1),
            push: 7,
            random: [0; 8],
        };
        let results = [
            healthy.clone(),
            ProbeResult {
                current: None,
                ..healthy.clone()
            },
            ProbeResult {
                current: Some(Digest::of(b"other")),
                ..healthy.clone()
            },
            ProbeResult {
                current: None,
                odd: Some("/g/current is not a symbolic link".to_owned()),
                ..healthy.clone()
            },
            ProbeResult {
                differing: 1,
                differs: vec!["/etc/x".to_owned()],
                ..healthy.clone()
            },
            ProbeResult {
                differing: 33,
                differs: files,
                ..healthy.clone()
            },
            ProbeResult {
                current: None,
                busy: true,
                ..healthy.clone()
            },
            ProbeResult {
                token: None,
                ..healthy.clone()
            },
            ProbeResult {
                token: Some(other),
                ..healthy.clone()
            },
        ];
        let lines: Vec<String> = results
            .into_iter()
            .map(|result| describe(machine, result))
            .collect();
        insta::assert_snapshot!(lines.join("\n"), @"
        true | reachable
        false | the `current` symlink is missing or dangling
        false | the `current` symlink points to an unexpected release (d9298a10d1b0)
        false | /g/current is not a symbolic link
        false | 1 file differs from what was sent: /etc/x
        false | 33 files differ from what was sent: a, b, c and 30 more
        true | reachable; files not checked because a send is in progress
        false | it holds no release or no `token` file, despite an earlier push
        false | it holds a release from another store (0909090909090909-1-7-0000000000000000)
        ");
        // A node that moved away and back recognises its earlier release.
        let mut moved = machine.clone();
        let mut elsewhere = sample.mesh.nodes["m0"].clone();
        elsewhere.address = Some("10.0.0.9".to_owned());
        assert!(!moved.asked_at(&elsewhere, None));
        moved.token = None;
        moved.sent = None;
        assert_eq!(describe(&moved, healthy.clone()), "true | reachable");
        // An uncertain machine may have either token.
        let uncertain = &sample.fleet["m1"];
        let attempt = uncertain.attempt.as_ref().map(|attempt| attempt.token);
        for token in [uncertain.token, attempt] {
            let result = ProbeResult {
                token,
                ..ProbeResult::default()
            };
            assert_eq!(describe(uncertain, result), "true | reachable");
        }
    }
}
