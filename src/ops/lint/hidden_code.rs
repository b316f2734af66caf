//! Warns about a volume over the code of an image, as Compose files have for development.
//!
//! The volume keeps the first version's files, so every later push would succeed and run the old code.

use camino::Utf8Path;

use crate::init::dockerfile;
use crate::mesh::Loaded;
use crate::mesh::image::{BuildContext, ImageSource};

const CODE_EXTENSIONS: [&str; 10] = [
    "cjs", "css", "html", "js", "mjs", "php", "pl", "py", "rb", "ts",
];

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let mut warnings = Vec::new();
    for (service, declared) in &loaded.mesh.services {
        let Some(ImageSource::Build(context)) = &declared.image_source else {
            continue;
        };
        let stage = dockerfile::last_stage(&context.instructions).unwrap_or_default();
        for volume in declared
            .persist
            .iter()
            .map(|persistent| persistent.path.as_str())
        {
            warnings.extend(code_below(context, &stage.workdir, volume).map(|file| {
                format!("the persistent /{volume}/ of {service} hides later versions of code such as {file}: persist only directories with data")
            }));
        }
    }
    warnings
}

/// A file of code that a usual `COPY` puts below `volume`.
fn code_below<'a>(context: &'a BuildContext, workdir: &str, volume: &str) -> Option<&'a Utf8Path> {
    let is_working_directory = workdir.strip_prefix('/') == Some(volume);
    // If the project has storage/app/, a volume at that path does not hide app/.
    let mut suffixes = volume
        .match_indices('/')
        .filter_map(|(index, _)| volume.get(index + 1..));
    let own = suffixes.find(|suffix| context.directory.join(suffix).is_dir());
    let is_volume = |parent: &Utf8Path| match parent.as_str() {
        "" => is_working_directory,
        _ => Utf8Path::new(volume).ends_with(parent) && own.is_none_or(|own| parent.ends_with(own)),
    };
    let is_code = |file: &&Utf8Path| {
        file.extension()
            .is_some_and(|end| CODE_EXTENSIONS.contains(&end))
    };
    let mut code = context.files.keys().map(Utf8Path::new).filter(is_code);
    code.find(|file| file.ancestors().any(is_volume))
}
