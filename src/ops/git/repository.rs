//! Reads the history and file versions that the stale-checkout check compares.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ring::digest;

use super::run;
use crate::push::{History, Repository};
use crate::store::{CheckoutRecord, FileVersion, FileVersions};

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_OUTPUT: u64 = 8 * 1024 * 1024;
const MAX_COMMITS: &str = "--max-count=1000";
const MAX_VERSIONS: &str = "--max-count=200";
const MAX_FILES: usize = 5000;
/// Larger files are compared by blob id only, as are those beyond `MAX_TOTAL_BYTES`.
const MAX_FILE_BYTES: usize = 2 * 1024 * 1024;
const MAX_TOTAL_BYTES: usize = 8 * 1024 * 1024;
/// The number of files from directory sources that are compared by content. Each new commit reads them all.
const MAX_DIRECTORY_FILES: usize = 200;

/// The git repository that contains a declaration.
pub(crate) struct GitRepository {
    top: Utf8PathBuf,
    /// The declaration's directory from `top`.
    prefix: String,
}

impl GitRepository {
    pub fn containing(directory: &Utf8Path) -> Option<Self> {
        let output = run(
            directory,
            &["rev-parse", "--show-toplevel", "--show-prefix"],
            TIMEOUT,
            MAX_OUTPUT,
        )?;
        let mut lines = std::str::from_utf8(&output).ok()?.lines();
        Some(Self {
            top: lines.next()?.into(),
            prefix: lines.next()?.to_owned(),
        })
    }

    /// Summarizes `commit`. `inputs` are the files that the declaration reads, relative to its directory.
    pub fn record(&self, commit: &str, inputs: &BTreeSet<&Utf8Path>) -> Option<CheckoutRecord> {
        let history = self.history(commit)?;
        let directory = self.top.join(&self.prefix);
        let resolved: Vec<_> = inputs
            .iter()
            .filter_map(|path| directory.join(path).canonicalize_utf8().ok())
            .collect();
        let inside = resolved
            .iter()
            .filter_map(|path| path.strip_prefix(&self.top).ok())
            .map(|path| self.tracked_path(path));
        let declaration = ["mesh.toml", "mesh.d"].map(|name| format!("{}{name}", self.prefix));
        let paths = declaration
            .iter()
            .map(String::as_str)
            .chain(inside.map(Utf8Path::as_str));
        let paths: Vec<&str> = paths.take(MAX_FILES).collect();

        let mut record = CheckoutRecord::new(commit, history.time);
        record.ancestors.extend(history.commits);
        record.prefix.clone_from(&self.prefix);
        record.files = self.files(commit, &paths)?;
        record.replaced = self.earlier_blobs(commit, &paths).unwrap_or_default();
        Some(record)
    }

    /// The submodule that contains `path`, because a commit records only the submodule's own commit; otherwise `path`.
    fn tracked_path<'a>(&self, path: &'a Utf8Path) -> &'a Utf8Path {
        let is_submodule = |directory: &&Utf8Path| {
            *directory != "" && self.top.join(directory).join(".git").exists()
        };
        path.ancestors().filter(is_submodule).last().unwrap_or(path)
    }

    fn earlier_blobs(
        &self,
        commit: &str,
        paths: &[&str],
    ) -> Option<BTreeMap<String, BTreeSet<String>>> {
        let log = [
            "log",
            "--format=",
            "--raw",
            "-z",
            "--no-abbrev",
            "--no-renames",
            "--no-show-signature",
            MAX_VERSIONS,
            commit,
            "--",
        ];
        let output = self.text(&[&log, paths].concat())?;
        let mut fields = output.split('\0');
        let mut blobs = BTreeMap::<String, BTreeSet<String>>::new();
        while let (Some(change), Some(path)) = (fields.next(), fields.next()) {
            let old = change.split(' ').nth(2)?;
            blobs
                .entry(path.to_owned())
                .or_default()
                .insert(old.to_owned());
        }
        Some(blobs)
    }

    fn text(&self, arguments: &[&str]) -> Option<String> {
        let output = run(&self.top, arguments, TIMEOUT, MAX_OUTPUT)?;
        Some(String::from_utf8_lossy(&output).trim_end().to_owned())
    }
}

impl Repository for GitRepository {
    fn history(&self, commit: &str) -> Option<History> {
        // Only the raw format names the parents that a shallow clone cut off.
        let log = self.text(&[
            "rev-list",
            "--pretty=raw",
            "--date-order",
            MAX_COMMITS,
            commit,
            "--",
        ])?;
        let headers =
            |name: &'static str| log.lines().filter_map(move |line| line.strip_prefix(name));
        Some(History {
            time: headers("committer ")
                .next()?
                .rsplit(' ')
                .nth(1)?
                .parse()
                .ok()?,
            commits: headers("commit ")
                .chain(headers("parent "))
                .map(str::to_owned)
                .collect(),
        })
    }

    fn files(&self, commit: &str, paths: &[&str]) -> Option<FileVersions> {
        let listing = self.text(&[&["ls-tree", "-rlz", commit, "--"], paths].concat())?;
        let mut files = FileVersions::new();
        let (mut small, mut budget) = (Vec::new(), MAX_TOTAL_BYTES);
        let named: BTreeSet<&str> = paths.iter().copied().collect();
        let fragments = format!("{}mesh.d/", self.prefix);
        let mut from_directories = 0;
        for (entry, path) in listing
            .split('\0')
            .filter_map(|entry| entry.split_once('\t'))
        {
            let mut fields = entry.split_whitespace().skip(2);
            let (blob, size) = (fields.next()?, fields.next()?.parse().unwrap_or(usize::MAX));
            let is_named = named.contains(path) || path.starts_with(&fragments);
            from_directories += usize::from(!is_named);
            if (is_named || from_directories <= MAX_DIRECTORY_FILES)
                && size <= budget.min(MAX_FILE_BYTES)
                && small.len() < MAX_FILES
            {
                budget -= size;
                small.push((path, blob, size));
            } else {
                files.insert(path.to_owned(), FileVersion::new(blob, &[]));
            }
        }
        let sizes: BTreeMap<&str, usize> =
            small.iter().map(|(_, blob, size)| (*blob, *size)).collect();
        if sizes.is_empty() {
            return Some(files);
        }
        // `git show` concatenates blobs without separators.
        let show: Vec<&str> = std::iter::once("show")
            .chain(sizes.keys().copied())
            .collect();
        let output = run(&self.top, &show, TIMEOUT, MAX_OUTPUT)?;
        let mut rest = output.as_slice();
        let contents = sizes
            .iter()
            .map(|(blob, size)| Some((*blob, rest.split_off(..*size)?)));
        let contents = contents.collect::<Option<BTreeMap<_, _>>>()?;
        for (path, blob, _) in small {
            files.insert(path.to_owned(), FileVersion::new(blob, contents.get(blob)?));
        }
        Some(files)
    }

    fn commits_changing(&self, base: &str, path: &str) -> Option<Vec<String>> {
        let list = self.text(&[
            "rev-list",
            MAX_VERSIONS,
            &format!("{base}..HEAD"),
            "--",
            path,
        ])?;
        Some(list.lines().map(str::to_owned).collect())
    }

    fn last_pulled(&self, deployed: &str) -> Option<String> {
        let base = self.text(&["merge-base", "HEAD", "@{upstream}"])?;
        let is_local = |commit| {
            let beyond = self.text(&["rev-list", "-1", commit, "^@{upstream}", "--"]);
            beyond.is_some_and(|commits| !commits.is_empty())
        };
        (is_local("HEAD") && !is_local(deployed)).then_some(base)
    }

    fn has_rewritten(&self, commit: &str) -> bool {
        let branch = self.text(&["symbolic-ref", "-q", "HEAD"]);
        let log = branch.and_then(|branch| {
            self.text(&[
                "log",
                "-g",
                "--no-show-signature",
                "--format=%H %gs",
                MAX_COMMITS,
                &branch,
                "--",
            ])
        });
        let log = log.unwrap_or_default();
        let keeps_work = |action: &str| {
            ["commit", "rebase", "pull", "merge", "revert", "cherry-pick"]
                .iter()
                .any(|verb| action.starts_with(verb))
        };
        log.lines()
            .filter_map(|line| line.split_once(' '))
            .find(|(hash, action)| *hash == commit || !keeps_work(action))
            .is_some_and(|(hash, _)| hash == commit)
    }

    fn has_replaced_content(&self, deployed: &CheckoutRecord) -> bool {
        has_replaced_content(&self.top.join(&self.prefix), deployed)
    }
}

/// Whether a file below `directory` is an earlier version of a deployed file. Works without git.
pub(crate) fn has_replaced_content(directory: &Utf8Path, deployed: &CheckoutRecord) -> bool {
    let algorithm = match deployed.commit.len() {
        64 => &digest::SHA256,
        _ => &digest::SHA1_FOR_LEGACY_USE_ONLY,
    };
    deployed.replaced.iter().any(|(path, earlier)| {
        let current = deployed.files.get(path).map(|file| &file.blob);
        path.strip_prefix(&deployed.prefix)
            .and_then(|path| blob_id(&directory.join(path), algorithm))
            .is_some_and(|blob| earlier.contains(&blob) && current != Some(&blob))
    })
}

fn blob_id(path: &Utf8Path, algorithm: &'static digest::Algorithm) -> Option<String> {
    path.metadata()
        .ok()
        .filter(|file| file.is_file() && file.len() <= MAX_OUTPUT)?;
    let content = std::fs::read(path).ok()?;
    let mut hash = digest::Context::new(algorithm);
    hash.update(format!("blob {}\0", content.len()).as_bytes());
    hash.update(&content);
    Some(hex::encode(hash.finish()))
}
