//! Finds the hand-written engine commands whose containers grid cannot stop.

use super::declared_commands::{DeclaredCommand, program};

/// Stopping an engine's client, as a restart or a timeout does, leaves its container running.
pub(super) fn run(commands: &[DeclaredCommand<'_>]) -> Vec<String> {
    let stopped = commands
        .iter()
        .filter(|(key, ..)| ["run", "migrate", "test", "build"].contains(key));
    let notes = stopped.filter_map(|(key, owner, command)| {
        let words = command.words().iter().flat_map(|word| word.split_whitespace());
        let mut words = words.skip_while(|word| !["docker", "podman", "docker-compose", "podman-compose", "nerdctl"].contains(&program(word)));
        let engine = program(words.next()?);
        words.any(|word| ["run", "up", "start"].contains(&word)).then(|| format!("`{key}` of {owner} starts a container with {engine}, which grid cannot stop: use `image` instead"))
    });
    notes.collect()
}
