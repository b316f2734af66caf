//! The line with which a push ends for each new or changed route.

use std::collections::BTreeMap;

use super::HealthProgress;
use crate::delivery::traffic::visit::ErrorPage;
use crate::push::inputs::Inputs;
use crate::push::report::Report;
use crate::types::ServiceName;

impl HealthProgress {
    pub fn addresses(&self, inputs: &Inputs<'_>, report: &Report) -> Vec<String> {
        let routes = self.proven_routes.iter();
        routes
            .filter_map(|(name, expiry)| {
                describe_address(inputs, report, name, expiry.as_deref(), &self.error_pages)
            })
            .collect()
    }
}

/// `None` if a machine of the route `name`, of its service or of its parent has failed.
fn describe_address(
    inputs: &Inputs<'_>,
    report: &Report,
    name: &ServiceName,
    expiry: Option<&str>,
    error_pages: &BTreeMap<ServiceName, Vec<ErrorPage>>,
) -> Option<String> {
    let route = inputs.mesh.route(name)?;
    let services = [name, &route.service, &route.origin().service]
        .into_iter()
        .filter_map(|name| inputs.mesh.services.get(name));
    let has_failed = services
        .flat_map(|service| &service.nodes)
        .any(|node| report.failed.contains_key(node));
    let is_assigned = !inputs.mesh.services.get(&route.service)?.nodes.is_empty();
    let mut line = format!("{} is at {}", route.service, route.urls().join(" "));
    line.extend(expiry.map(|text| format!(" ({text})")));
    for ErrorPage { path, status } in error_pages.get(&route.service).into_iter().flatten() {
        line += &format!("; {path} answers with status {status}");
    }
    (is_assigned && !has_failed).then_some(line)
}
