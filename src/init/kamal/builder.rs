//! Declares the secrets and platform of Kamal's build, and the image's assets.

use camino::Utf8Path;

use super::report_all;
use crate::init::draft::{Draft, Secret, string_table};
use crate::init::formats::document::Document as _;
use crate::init::formats::dotenv::is_variable_name;
use crate::init::formats::kamal::Kamal;
use crate::init::pattern::Search as _;
use crate::mesh::corrections::string;

pub(super) fn declare(kamal: &Kamal, draft: &mut Draft) {
    let has_image = !draft.image.is_empty();
    let names: std::collections::BTreeSet<_> = kamal
        .document
        .texts("/builder/secrets")
        .into_iter()
        .collect();
    let (names, others): (Vec<_>, Vec<_>) = names
        .iter()
        .partition(|name| has_image && is_variable_name(name));
    report_all(
        draft,
        "these build secrets of Kamal are not declared",
        others,
    );
    let secrets: Vec<_> = names
        .into_iter()
        .map(|name| {
            (
                name.as_str(),
                draft.add_secret(name, Secret::Variable(name.clone())),
            )
        })
        .collect();
    if !secrets.is_empty() {
        draft.image.push(("secrets", string_table(&secrets)));
    }
    if !has_image {
        return draft.task(
            "Kamal's image is not used, so confirm `run.web`, and the paths in `env` and `run`",
        );
    }
    if let [architecture] = kamal.document.texts("/builder/arch").as_slice()
        && architecture.has_match(r"\A\w+\z")
    {
        draft.image.retain(|(key, _)| *key != "platform");
        draft
            .image
            .push(("platform", string(&format!("linux/{architecture}"))));
    }
    if let Some(path) = kamal
        .web
        .table
        .text("/asset_path")
        .or(kamal.document.text("/asset_path"))
    {
        declare_assets(&path, draft);
    }
}

fn declare_assets(entry: &str, draft: &mut Draft) {
    let is_apart = |path: &&str| {
        let mut kept = draft.persist.iter().map(Utf8Path::new);
        !kept.any(|kept| kept.starts_with(path) || Utf8Path::new(path).starts_with(kept))
    };
    match entry.capture(r"\A((?:/\.?\w[\w.-]*)+)/?(?::|\z)").filter(is_apart) {
        Some(path) => draft.assets.push(format!("{path}/")),
        None => draft.task(format!("Kamal's `asset_path`, {entry}, is not declared: put the directory of the hashed files in `assets`")),
    }
}
