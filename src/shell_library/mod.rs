//! The shell fragments that scripts in several directories share. Each file's header says what it needs and provides.
//!
//! A fragment only defines functions and variables. Add it to a script with
//! [`ShellScript::include`](crate::types::shell::ShellScript::include), after the fragments that it needs.

#[cfg(test)]
#[path = "../../tests/shell/mod.rs"]
mod tests;

// These enter units, launchers, builds or `setup`. Any edit other than to comment lines and indentation restarts services.
pub(crate) const BECOME: &str = include_str!("become.sh");
pub(crate) const CONTAINER_IMAGE: &str = include_str!("container_image.sh");
pub(crate) const CONTAINER_USER: &str = include_str!("container_user.sh");
pub(crate) const PACKAGES: &str = concat!(
    include_str!("packages.sh"),
    include_str!("package_records.sh")
);
pub(crate) const PRELUDE: &str = include_str!("prelude.sh");
pub(crate) const TEXT_FILES: &str = include_str!("text_files.sh");

// These enter only scripts whose change restarts nothing.
pub(crate) const CONTAINER_KEEP: &str = include_str!("container_keep.sh");
pub(crate) const CONTAINER_VOLUMES: &str = include_str!("container_volumes.sh");
pub(crate) const JOURNAL: &str = include_str!("journal.sh");
pub(crate) const LOCK_HOLDER: &str = include_str!("lock_holder.sh");
pub(crate) const PAGE: &str = include_str!("page.sh");
pub(crate) const PORTS: &str = include_str!("ports.sh");
pub(crate) const REDIS_INSTANCE: &str = include_str!("redis_instance.sh");
pub(crate) const STOPS: &str = include_str!("stops.sh");
pub(crate) const STREAMS: &str = include_str!("streams.sh");
pub(crate) const UNIT_FILES: &str = include_str!("unit_files.sh");
pub(crate) const VERDICTS: &str = include_str!("verdicts.sh");

// The controller sends these with each use.
pub(crate) const ADDRESSES: &str = include_str!("addresses.sh");
pub(crate) const ADVICE: &str = include_str!("advice.sh");
pub(crate) const BASICS: &str = include_str!("basics.sh");
pub(crate) const BOOT_PORTS: &str = include_str!("boot_ports.sh");
pub(crate) const CACHES: &str = include_str!("caches.sh");
pub(crate) const COMMAND_FILES: &str = include_str!("command_files.sh");
pub(crate) const DISKS: &str = include_str!("disks.sh");
pub(crate) const ENTER: &str = include_str!("enter.sh");
pub(crate) const SERVICE_DIRECTORY: &str = include_str!("service_directory.sh");
pub(crate) const SQLITE: &str = include_str!("sqlite.sh");
pub(crate) const SYSTEM: &str = include_str!("system.sh");
pub(crate) const UNIT_STATES: &str = include_str!("unit_states.sh");
pub(crate) const UNSAVED_FILES: &str = include_str!("unsaved_files.sh");
pub(crate) const VOLUME_RECORD: &str = include_str!("volume_record.sh");
pub(crate) const WRITTEN_FILES: &str = include_str!("written_files.sh");

/// Finds a service's unsaved files, and words the remedies: [`ADVICE`] with all that it needs.
pub(crate) const FILE_REVIEW: [&str; 8] = [
    BASICS,
    CACHES,
    COMMAND_FILES,
    SERVICE_DIRECTORY,
    SQLITE,
    WRITTEN_FILES,
    UNSAVED_FILES,
    ADVICE,
];
