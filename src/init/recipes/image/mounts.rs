//! Keeps each mount of the application's Compose services, or names it.

use crate::init::draft::Draft;
use crate::init::formats::compose::Mount;
use crate::init::needs::storage;
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::survey::Survey;

const TEMPORARY: &str = r"^/(?:tmp$|(?:run|var/run|dev|proc|sys)(?:/|$))";
const BUILT: &str = r"/(?:node_modules|\.next|\.?venv|bundle|static|static_?files|static_root|public|public/assets)$";

pub(super) fn declare(root: &Project, survey: &Survey, draft: &mut Draft) {
    for mount in survey.stack.followed().flat_map(|service| &service.mounts) {
        let Mount { source, target, .. } = mount;
        if mount.is_tmpfs {
            draft.assume_with_risk(format!(
                "{target} has no lasting data, since it is a tmpfs in Compose"
            ));
        } else if is_file(root, mount) {
            draft.task(format!(
                "Compose mounts the file {target}, which is not declared: \
                 deliver it with `files` if it is needed, or move it into `persist` if it has data"
            ));
        } else if !mount.is_writable {
            draft.task(format!("Compose mounts {source} read-only at {target}: deliver any files that it needs with `files`"));
        } else if target.has_match(TEMPORARY) || target.has_match(BUILT) || mount.has_code(root) {
            draft.task(format!(
                "{target} is not kept, since a volume would hide files of the image or the system: \
                 add any directory with data in it to `persist`"
            ));
        } else {
            // A volume may hold a database.
            draft.is_exclusive = true;
            storage::keep(target, survey, draft);
            if mount
                .local_path()
                .is_some_and(|path| root.files_in(&path).any(|file| !file.starts_with('.')))
            {
                draft.task(format!("{target} does not get the files in {source}: copy any that it needs into the image"));
            }
        }
    }
}

/// The name decides if the source is not in the project.
fn is_file(root: &Project, mount: &Mount) -> bool {
    match mount.local_path().filter(|path| root.exists(path)) {
        Some(path) => root.is_file(&path),
        None => {
            mount.source.has_match(r"^[./~$]")
                && mount
                    .target
                    .has_match(r"\w\.[a-z]\w+$|/\.env$|^/etc/(?:localtime|timezone)$")
        }
    }
}
