//! Warns about a process that reads `$PORT` in a private network, where grid does not set it.

use crate::init::dockerfile;
use crate::mesh::Loaded;
use crate::mesh::Service;
use crate::mesh::image::ImageSource;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let mut warnings = Vec::new();
    for (service, declared) in &loaded.mesh.services {
        let Some(port) = declared.application.container_port() else {
            continue;
        };
        for (name, process) in &declared.application.run {
            let mut words = process.command.words().iter();
            if words.any(|word| reads_port(word)) && !sets_port(declared) {
                warnings.push(format!(
                    "`run.{name}` of {service} reads $PORT, which grid does not set with `image.port`: \
                     add `env.PORT = {port}`"
                ));
            }
        }
    }
    warnings
}

fn reads_port(word: &str) -> bool {
    let continues_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let mut endings = word.split("$PORT").skip(1);
    word.contains("${PORT}") || endings.any(|rest| !rest.starts_with(continues_name))
}

fn sets_port(declared: &Service) -> bool {
    let stage = match &declared.image_source {
        Some(ImageSource::Build(context)) => dockerfile::last_stage(&context.instructions).ok(),
        _ => None,
    };
    declared.application.env.contains_key("PORT")
        || stage.is_some_and(|stage| stage.variables.contains_key("PORT"))
}
