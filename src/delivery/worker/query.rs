//! Queries the state of one machine.

use super::Worker;
use crate::delivery::courier::{Progress, QueryMode, QueryRequest};
use crate::delivery::inspect::{Inspection, ProbeDetails};
use crate::delivery::manifests;
use crate::delivery::protocol::{prepared, query};
use crate::delivery::receipt::{Answer, StepKind};
use crate::mesh::CourierKind;

impl Worker {
    pub(in crate::delivery) fn ask(
        &self,
        question: &QueryRequest,
        inspection: &Inspection,
        details: &mut ProbeDetails,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Answer {
        let permit = self.queue(&question.target);
        if self.settings.gate.is_shut() {
            return Answer::KeptBack;
        }
        if question.target.node.courier == CourierKind::Manifests {
            return manifests::ask(question);
        }
        let waits = self.settings.ask_waits;
        let exchange = self.exchange(&question.target, waits);
        let (launch, script) =
            match prepared::query(question, inspection, &exchange, &self.settings.sender) {
                Ok(prepared) => prepared,
                Err(failure) => return Answer::Unknown(failure),
            };
        let waits = waits.saturating_add(match question.manner {
            QueryMode::Settle => exchange.sync_timeout,
            QueryMode::Look(_) => {
                prepared::hashing(&question.manner).saturating_add(inspection.extra_time())
            }
        });
        let (target, timeout) = (&question.target, self.settings.timeout);
        let end = self.end();
        let answer = self.connect(
            (target, &launch),
            Some(|answer| !matches!(answer, Answer::Unknown(_))),
            permit,
            end,
            on_progress,
            |link, on_progress| {
                let answer = query::ask(
                    link,
                    question,
                    &script,
                    timeout,
                    waits,
                    details,
                    on_progress,
                );
                match answer {
                    Answer::Unknown(failure) if failure.step.kind == StepKind::Start => {
                        Answer::Unknown(link.transport_failure().unwrap_or(failure))
                    }
                    answer => answer,
                }
            },
        );
        let mut answer = answer.unwrap_or_else(Answer::Unknown);
        if let Answer::Unknown(failure) = &mut answer {
            self.report_timeout(failure, end);
        }
        answer
    }
}
