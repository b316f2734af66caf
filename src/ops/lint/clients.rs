//! Reports the isolation or verification that a consumer gives up for its `client`.

use crate::kinds::Wants;
use crate::mesh::Mesh;
use crate::types::ServiceName;

pub(super) fn run(mesh: &Mesh) -> Vec<String> {
    let notes = mesh.services.values().flat_map(|service| {
        let consumes = service.consumes.iter();
        consumes.filter_map(|(provider, consumption)| {
            note(mesh, &service.name, provider, &consumption.wants)
        })
    });
    notes.collect()
}

fn note(
    mesh: &Mesh,
    consumer: &ServiceName,
    provider: &ServiceName,
    wants: &Wants,
) -> Option<String> {
    match wants {
        Wants::Redis(wants) => Some(format!(
            "`client` gives {consumer} access to {} on {provider}, which other consumers may also use",
            wants.shared(&mesh.name)?
        )),
        Wants::Mysql(wants) if wants.needs_host_name() => {
            let provides = mesh.services.get(provider)?.provides.as_ref()?;
            let address: std::net::IpAddr = mesh.endpoint(provider)?.host.parse().ok()?;
            provides.tls.then(|| {
                format!(
                    "the `client` of {consumer} cannot match a certificate to the address {address}: \
                     set `host` of {provider} to a DNS name"
                )
            })
        }
        _ => None,
    }
}
