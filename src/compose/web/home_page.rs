//! The script that compares home pages before and after a new version. It belongs to one send, and not to a release.

use std::collections::BTreeMap;

use super::WebService;
use crate::mesh::Mesh;
use crate::shell_library;
use crate::types::ServiceName;
use crate::types::shell::ShellScript;

/// `former_ports` has the services, each with the port of its running version. `$GRID_SERVICE` selects one.
pub(crate) fn home_page_script(mesh: &Mesh, former_ports: &BTreeMap<ServiceName, u16>) -> String {
    let mut script = ShellScript::default();
    script.line("case $GRID_SERVICE in");
    for route in mesh.routes() {
        let service = &route.service;
        let web = mesh.application(service).web.as_ref();
        let Some((web, former_port)) = web.zip(former_ports.get(service)) else {
            continue;
        };
        let paths = match &route.under {
            Some(under) if !under.strips => under.prefixes.join(" "),
            _ => "/".to_owned(),
        };
        script
            .line(format!("('{service}')"))
            .set("former_port", &former_port.to_string())
            .set("port", &web.port.to_string())
            .set("paths", &paths)
            .set("domains", &route.hosts().join(" "))
            .set("scheme", route.scheme());
        WebService { mesh, service, web }.set_prefixes(&mut script);
        script.line(";;");
    }
    script
        .line("esac")
        .include(shell_library::PAGE)
        .include(include_str!("pages.sh"))
        .include(include_str!("home_page.sh"))
        .with_prelude()
}
