//! Reads `tls` and `ca` of `provides`.

use std::fs::File;
use std::io::Read as _;

use camino::Utf8Path;

use super::input::Table;
use super::raw;
use super::read_error::quoted;
use super::reader::read;
use crate::kinds::{self, Provider};
use crate::mesh::diagnostics::span::Problem;
use crate::mesh::validate::source_files::file_error;

/// Several times the size of a system trust store.
const MAX_CA_BYTES: u64 = 1024 * 1024;

/// Whether `table` enables TLS, and the text of its CA. `directory` contains the declaration.
pub(crate) fn read_tls(
    provider: &Provider,
    table: Table<'_>,
    directory: &Utf8Path,
    problems: &mut Vec<Problem>,
) -> (bool, Option<String>) {
    if !kinds::is_built_in(provider.name()) {
        return (false, None); // the keys were reported as unknown
    }
    let before = problems.len();
    let settings = read::<raw::ProvidesTls>(table.only(raw::TLS), problems);
    let Some(settings) = settings.filter(|_| problems.len() == before) else {
        return (false, None);
    };
    if settings.tls != Some(true) {
        problems.extend(settings.ca.map(|ca| {
            let help = "set `tls = true`, or remove `ca`";
            Problem::new(ca.span, "`ca` requires `tls = true`", help)
        }));
        return (false, None);
    }
    let bundle = settings.ca.and_then(|ca| {
        let help =
            "`ca` names a PEM file of CA certificates, relative to the directory of mesh.toml";
        read_bundle(directory, &ca.value.0)
            .map_err(|message| problems.push(Problem::new(ca.span, message, help)))
            .ok()
    });
    (true, bundle)
}

fn read_bundle(directory: &Utf8Path, path: &str) -> Result<String, String> {
    // Checked first, because opening a FIFO would block.
    if let Some(message) = file_error(directory, path) {
        return Err(message);
    }
    let shown = quoted(path);
    let mut bytes = Vec::new();
    File::open(directory.join(path))
        .and_then(|file| file.take(MAX_CA_BYTES + 1).read_to_end(&mut bytes))
        .map_err(|cause| format!("failed to read {shown}: {cause}"))?;
    if bytes.len() as u64 > MAX_CA_BYTES {
        return Err(format!("{shown} is larger than 1 MiB"));
    }
    kinds::ca_bundle(&bytes).map_err(|cause| format!("{shown} {cause}"))
}
