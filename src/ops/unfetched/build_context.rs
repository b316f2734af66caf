//! Finds the gaps in a build context that the deployed image did not have. grid cannot see into a build, so a gap with
//! which the image has been built before counts as harmless.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};

use super::deletions::disable_sparse_command;
use super::{Loss, Unfetched, shown};
use crate::mesh::image::ImageSource;
use crate::mesh::{fetch_submodule_command, lfs};
use crate::state::images::marked;
use crate::store::State;
use crate::types::{Digest, ServiceName};

impl Unfetched<'_> {
    pub(super) fn new_gap_in_context(&self, name: &ServiceName, state: &State) -> Option<Loss> {
        let service = self.loaded.mesh.services.get(name)?;
        let Some(ImageSource::Build(context)) = &service.image_source else {
            return None;
        };
        let key = service.application.image.as_ref()?.key;
        let deployed = state
            .fleet
            .values()
            .filter_map(|machine| marked(name, machine.holds(name)?)?.parse::<Digest>().ok());
        let deployed: Vec<_> = deployed.collect();
        let records = state.deployments.images.of(name).iter();
        let mut records = records.filter(|record| deployed.contains(&record.id));
        let record = records.next_back().filter(|record| record.key != key)?;
        let known = record.gaps.as_ref()?;
        let first_new = |paths| first_new(paths, known);
        let (path, kind, command) = if let Some(path) = first_new(&context.empty_submodules) {
            (
                path,
                "is an empty submodule",
                fetch_submodule_command(self.directory, path),
            )
        } else if let Some(path) = first_new(&context.lfs_pointers) {
            (
                path,
                "is a Git LFS pointer",
                lfs::fetch_command(self.directory, path).to_owned(),
            )
        } else {
            let path = first_new(&context.skipped_paths)?;
            (
                path,
                "lies outside the sparse checkout",
                disable_sparse_command(&context.directory),
            )
        };
        let cause = format!("{} in its build context {kind}", shown(path));
        Some(Loss::new(cause, &command))
    }
}

fn first_new<'a>(paths: &'a [Utf8PathBuf], known: &BTreeSet<Utf8PathBuf>) -> Option<&'a Utf8Path> {
    let new = paths.iter().find(|path| !known.contains(*path));
    new.map(Utf8PathBuf::as_path)
}
