//! Reads a secret from the store, an age file, an environment variable or a command. One trailing LF or CRLF is removed.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;

use super::FsSources;
use crate::compose::sources::SourceError;
use crate::mesh::SecretSource;
use crate::store::{IdentityError, open_age_file};
use crate::types::child;
use crate::types::{Secret, SecretName};

const MAX_OUTPUT_BYTES: u64 = 64 * 1024;
const MAX_AGE_FILE_BYTES: u64 = 2 * 1024 * 1024;
const EMPTY_VALUE_HINT: &str =
    "(secrets cannot be empty; write an empty value directly in the template)";
/// With more keys, hints suggest a recipients file instead.
const MAX_HINT_KEYS: usize = 5;
/// The binary and armored age headers.
const AGE_HEADERS: [&[u8]; 2] = [b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE"];
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

impl FsSources {
    /// The distinct public keys of the store's recipients and the current operator.
    pub(super) fn keys<'a>(&'a self, own: Option<&'a str>) -> Vec<&'a str> {
        let mut keys: Vec<&str> = Vec::new();
        for key in self.sealed_for.iter().map(String::as_str).chain(own) {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        keys
    }

    /// A hint that starts with `lead` and gives the `age` command for all recipients. The input is the file `plain` or
    /// the output of `pipeline`.
    fn encrypt_hint(
        &self,
        lead: &str,
        pipeline: &str,
        plain: Option<&Utf8Path>,
        own: Option<&str>,
    ) -> String {
        let keys = self.keys(own);
        let (to, explanation) = if keys.is_empty() {
            let explanation = " (with one `-r` for each operator of this mesh)".to_owned();
            ("-r age1…".to_owned(), explanation)
        } else if keys.len() > MAX_HINT_KEYS {
            let own = own.map_or_else(String::new, |own| format!("yours, {own}, "));
            let explanation = format!(
                " (KEYS is a file that lists the store's {} public keys, one per line: {own}those of `recipients` in \
                 mesh.toml, and the store creator's)",
                keys.len()
            );
            ("-R KEYS".to_owned(), explanation)
        } else {
            let to: Vec<String> = keys.iter().map(|key| format!("-r {key}")).collect();
            (to.join(" "), String::new())
        };
        let plain = plain.map_or_else(String::new, |plain| format!(" {plain}"));
        format!(
            "{lead} `{pipeline}age {to} -o NEW{plain}`{explanation} and replace the file with NEW"
        )
    }

    pub(super) fn reencrypt_hint(&self, path: &Utf8Path, own: Option<&str>) -> String {
        self.encrypt_hint(
            "ask one of the file's recipients to run",
            &format!("age -d -i THEIR_KEY {path} | "),
            None,
            own,
        )
    }

    /// The error and hint for a file that has no age header.
    pub(super) fn not_encrypted(
        &self,
        path: &Utf8Path,
        bytes: &[u8],
        own: Option<&str>,
    ) -> Option<(String, String)> {
        if bytes.is_empty() {
            let lead = "write the secret to a file PLAIN, encrypt it with";
            let remedy = self.encrypt_hint(lead, "", Some("PLAIN".into()), own);
            return Some((format!("{path} is empty"), remedy));
        }
        if AGE_HEADERS.iter().any(|begin| bytes.starts_with(begin)) {
            return None;
        }
        let remedy = self.encrypt_hint("encrypt it with", "", Some(path), own);
        Some((format!("{path} is not encrypted with age"), remedy))
    }

    pub(super) fn read_secret(
        &self,
        name: &SecretName,
        source: Option<&SecretSource>,
    ) -> Result<Secret, SourceError> {
        let failed = |why: String, remedy: String| SourceError {
            what: format!("secret {name}"),
            why,
            remedy: Some(remedy),
        };
        let table = format!("[secrets.{name}]");
        let Some(source) = source else {
            let why = "not declared".to_owned();
            return Err(failed(why, format!("declare {table}")));
        };
        match source {
            SecretSource::Generated(_) => Err(failed(
                "its value is in the store".to_owned(),
                "compose with the stored state".to_owned(),
            )),
            SecretSource::Stored => match (self.stored_secret)(name) {
                Ok(Some(value)) => Ok(value),
                Ok(None) => Err(failed(
                    "no value is set in the store".to_owned(),
                    format!("run `grid secret set {name}`"),
                )),
                Err(cause) => Err(failed(
                    format!("failed to read the store: {cause}"),
                    "run `grid secret list` to test your access to the store".to_owned(),
                )),
            },
            SecretSource::AgeFile(path) | SecretSource::AgeCopy { path, .. } => {
                let error = |why: String| failed(why, format!("fix {path}, or `file` of {table}"));
                let bytes = match source {
                    SecretSource::AgeCopy { bytes, .. } => bytes.clone().into(),
                    _ => self
                        .read_at_most(path, MAX_AGE_FILE_BYTES)
                        .map_err(|e| error(e.to_string()))?,
                };
                let identity = (self.identity)().map_err(|cause| {
                    let remedy = match &cause {
                        IdentityError::Missing { .. } => None,
                        _ => (self.identity_hint)(&cause),
                    };
                    let usual = || "restore your identity file, or set $GRID_IDENTITY".to_owned();
                    failed(cause.to_string(), remedy.unwrap_or_else(usual))
                })?;
                let own = identity.public();
                if let Some((why, remedy)) = self.not_encrypted(path, &bytes, Some(&own)) {
                    return Err(failed(why, remedy));
                }
                let decrypt_error = |cause: IdentityError| {
                    let mut remedy = match &cause {
                        IdentityError::NotForUs { .. } => self.reencrypt_hint(path, Some(&own)),
                        IdentityError::Passphrase => {
                            self.encrypt_hint("run", &format!("age -d {path} | "), None, Some(&own))
                        }
                        _ => return error(format!("{path}: {cause}")),
                    };
                    // Without a store the other operators are unknown, but at least one encrypted this file.
                    if self.sealed_for.is_empty() {
                        remedy
                            .push_str(", with one more `-r` for each other operator of this mesh");
                    }
                    failed(format!("{path}: {cause}"), remedy)
                };
                let secret = open_age_file(&bytes, &identity).map_err(decrypt_error)?;
                let secret = without_line_end(secret.expose());
                if secret.expose().is_empty() {
                    return Err(failed(
                        format!("{path} contains an empty secret"),
                        format!("encrypt a value into {path} {EMPTY_VALUE_HINT}"),
                    ));
                }
                Ok(secret)
            }
            SecretSource::Environment(variable) => {
                let error =
                    |what: &str| failed(format!("${variable} {what}"), format!("set ${variable}"));
                match std::env::var(variable).map(|value| without_line_end(&value)) {
                    Ok(value) if value.expose().is_empty() => Err(failed(
                        format!("${variable} is empty"),
                        format!("set ${variable} {EMPTY_VALUE_HINT}"),
                    )),
                    Ok(value) => Ok(value),
                    Err(std::env::VarError::NotPresent) => Err(error("is not set")),
                    Err(std::env::VarError::NotUnicode(_)) => Err(error("is not valid UTF-8")),
                }
            }
            SecretSource::Command(command) => {
                let mut words = command.words().iter();
                let program = words.next().map_or("", String::as_str);
                let error = |why: String| {
                    failed(
                        why,
                        format!(
                            "run `{program}` manually to check its output, or fix `command` of {table}"
                        ),
                    )
                };
                let mut run = Command::new(program);
                run.args(words).current_dir(&self.directory);
                let (on_stderr, secret) = (Arc::clone(&self.on_stderr), name.clone());
                let on_stderr = move |line: String| on_stderr(&secret, &line);
                let bytes = child::output(&mut run, COMMAND_TIMEOUT, MAX_OUTPUT_BYTES, on_stderr)
                    .map_err(|e| error(format!("`{program}` {e}")))?;
                let secret = std::str::from_utf8(&bytes)
                    .map(without_line_end)
                    .map_err(|_| error(format!("`{program}` printed invalid UTF-8")))?;
                if secret.expose().is_empty() {
                    return Err(failed(
                        format!("`{program}` printed nothing"),
                        format!(
                            "run `{program}` manually to check its output, or fix `command` of {table} \
                             {EMPTY_VALUE_HINT}"
                        ),
                    ));
                }
                Ok(secret)
            }
        }
    }
}

pub(crate) fn without_line_end(text: &str) -> Secret {
    let line = text
        .strip_suffix("\r\n")
        .or_else(|| text.strip_suffix('\n'));
    Secret::new(line.unwrap_or(text).to_owned())
}

#[cfg(test)]
mod tests {
    use camino::Utf8PathBuf;

    use super::*;
    use crate::compose::sources::Sources as _;
    use crate::ops::sources::tests::sources;
    use crate::store::Identity;
    use crate::types::crypto::AgeRecipient;

    #[test]
    fn file_secret_strips_trailing_newline() {
        let dir = tempfile::tempdir().unwrap();
        let directory = Utf8PathBuf::from_path_buf(dir.path().to_owned()).unwrap();
        let at = dir.path().join("identity.txt");
        let identity = Identity::generate();
        identity
            .write_new(&at, jiff::Timestamp::UNIX_EPOCH)
            .unwrap();
        let recipient: AgeRecipient = identity.public().parse().unwrap();
        let mut secrets = std::collections::BTreeMap::new();
        for (name, plain) in [("line", "hunter2 \n"), ("two", "a\nb\n\n"), ("bare", "pw")] {
            let file = format!("{name}.age");
            let sealed = age::encrypt(&recipient, plain.as_bytes()).unwrap();
            std::fs::write(dir.path().join(&file), sealed).unwrap();
            let name = SecretName::new(name).unwrap();
            secrets.insert(name, SecretSource::AgeFile(file.into()));
        }
        let sources = FsSources::new(directory, secrets, Box::new(move || Identity::read(&at)));
        let secret = |name| sources.secret(&SecretName::new(name).unwrap()).unwrap();
        assert_eq!(secret("line").expose(), "hunter2 ");
        assert_eq!(secret("two").expose(), "a\nb\n");
        assert_eq!(secret("bare").expose(), "pw");
    }

    #[test]
    fn command_secret_strips_trailing_newline_and_failures_are_reported() {
        let command = |words: &[&str]| {
            let words = words.iter().map(|&word| word.to_owned()).collect();
            SecretSource::Command(crate::types::Command::new(words).unwrap())
        };
        let dir = tempfile::tempdir().unwrap();
        let sources = sources(
            dir.path(),
            &[
                ("good", command(&["printf", "hunter2 \\n\\n"])),
                ("bad", command(&["sh", "-c", "echo hunter2; exit 9"])),
                (
                    "unset",
                    SecretSource::Environment("GRID_TEST_NOT_SET".to_owned()),
                ),
                ("silent", command(&["echo"])),
                ("no-file", SecretSource::AgeFile("secrets/none.age".into())),
                (
                    "identity",
                    command(&["sh", "-c", "echo ${GRID_IDENTITY-none}"]),
                ),
            ],
        );
        let secret = |name| sources.secret(&SecretName::new(name).unwrap());
        assert_eq!(secret("good").unwrap().expose(), "hunter2 \n");
        assert_eq!(secret("identity").unwrap().expose(), "none");
        let remedy = |name| secret(name).unwrap_err().remedy();
        insta::assert_snapshot!(remedy("bad"), @"run `sh` manually to check its output, or fix `command` of [secrets.bad]");
        insta::assert_snapshot!(remedy("unset"), @"set $GRID_TEST_NOT_SET");
        insta::assert_snapshot!(remedy("no-file"), @"fix secrets/none.age, or `file` of [secrets.no-file]");
        insta::assert_snapshot!(remedy("absent"), @"declare [secrets.absent]");
        insta::assert_snapshot!(remedy("silent"), @"run `echo` manually to check its output, or fix `command` of [secrets.silent] (secrets cannot be empty; write an empty value directly in the template)");
        insta::assert_snapshot!(secret("silent").unwrap_err(), @"secret silent: `echo` printed nothing");
        insta::assert_snapshot!(secret("bad").unwrap_err(), @"secret bad: `sh` failed (exit status: 9)");
        insta::assert_snapshot!(secret("unset").unwrap_err(), @"secret unset: $GRID_TEST_NOT_SET is not set");
        insta::assert_snapshot!(secret("absent").unwrap_err(), @"secret absent: not declared");
    }

    #[test]
    fn secret_file_must_be_encrypted_and_non_empty() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity::generate();
        let to: AgeRecipient = identity.public().parse().unwrap();
        let file = identity.public();
        std::fs::write(
            dir.path().join("empty.age"),
            age::encrypt(&to, b"").unwrap(),
        )
        .unwrap();
        std::fs::write(
            dir.path().join("good.age"),
            age::encrypt(&to, b"7").unwrap(),
        )
        .unwrap();
        let armored = age::encrypt_and_armor(&to, b"8").unwrap();
        std::fs::write(dir.path().join("text.age"), armored).unwrap();
        std::fs::write(dir.path().join("plain.age"), "hunter2\n").unwrap();
        std::fs::write(dir.path().join("nothing.age"), "").unwrap();
        let key = dir.path().join("identity.txt");
        identity
            .write_new(&key, jiff::Timestamp::UNIX_EPOCH)
            .unwrap();
        let find = move || Identity::read(&key);
        let names = ["empty", "good", "text", "plain", "nothing"];
        let secrets = names.map(|name| {
            let source = SecretSource::AgeFile(format!("{name}.age").into());
            (SecretName::new(name).unwrap(), source)
        });
        let directory = Utf8PathBuf::from_path_buf(dir.path().to_owned()).unwrap();
        let sources = FsSources::new(directory, secrets.into(), Box::new(find));
        let message = |name: &str| match sources.secret(&SecretName::new(name).unwrap()) {
            Ok(secret) => secret.expose().to_owned(),
            Err(error) => format!("{error}; {}", error.remedy()).replace(&file, "age1…"),
        };
        let message = names.map(message).join("\n");
        assert!(!message.contains("hunter2"), "{message}");
        insta::assert_snapshot!(message, @"
        secret empty: empty.age contains an empty secret; encrypt a value into empty.age (secrets cannot be empty; write an empty value directly in the template)
        7
        8
        secret plain: plain.age is not encrypted with age; encrypt it with `age -r age1… -o NEW plain.age` and replace the file with NEW
        secret nothing: nothing.age is empty; write the secret to a file PLAIN, encrypt it with `age -r age1… -o NEW PLAIN` and replace the file with NEW
        ");
    }

    #[test]
    fn encryption_hints_include_every_store_recipient() {
        let dir = tempfile::tempdir().unwrap();
        let own = Identity::generate();
        let others: Vec<String> = (0..6).map(|_| Identity::generate().public()).collect();
        let to: AgeRecipient = others[0].parse().unwrap();
        let other = age::encrypt(&to, b"hunter2").unwrap();
        std::fs::write(dir.path().join("other.age"), other).unwrap();
        let mut recipient = age::scrypt::Recipient::new("hunter2".to_owned().into());
        recipient.set_work_factor(2);
        let phrase = age::encrypt(&recipient, b"hunter2").unwrap();
        std::fs::write(dir.path().join("phrase.age"), phrase).unwrap();
        std::fs::write(dir.path().join("plain.age"), "hunter2\n").unwrap();
        let key = dir.path().join("identity.txt");
        own.write_new(&key, jiff::Timestamp::UNIX_EPOCH).unwrap();
        let message = |name: &str, keys: &[&str]| {
            let key = key.clone();
            let secret = SecretName::new("api").unwrap();
            let source = SecretSource::AgeFile(format!("{name}.age").into());
            let directory = Utf8PathBuf::from_path_buf(dir.path().to_owned()).unwrap();
            let find = Box::new(move || Identity::read(&key));
            let sources = FsSources::new(directory, [(secret.clone(), source)].into(), find)
                .sealed_for(keys.iter().map(|key| (*key).to_owned()).collect());
            let error = sources.secret(&secret).unwrap_err();
            let mut message = format!("{error}; {}", error.remedy());
            for (at, other) in others.iter().enumerate() {
                message = message.replace(other, &format!("age1other{at}"));
            }
            message.replace(&own.public(), "age1own")
        };
        let public = own.public();
        let few = [others[0].as_str(), public.as_str(), others[1].as_str()];
        let many: Vec<&str> = others.iter().map(String::as_str).collect();
        let message = [
            message("plain", &few),
            message("plain", &few[2..]),
            message("plain", &many),
            message("other", &few),
            message("phrase", &few),
        ]
        .join("\n");
        assert!(!message.contains("hunter2"), "{message}");
        insta::assert_snapshot!(message, @"
        secret api: plain.age is not encrypted with age; encrypt it with `age -r age1other0 -r age1own -r age1other1 -o NEW plain.age` and replace the file with NEW
        secret api: plain.age is not encrypted with age; encrypt it with `age -r age1other1 -r age1own -o NEW plain.age` and replace the file with NEW
        secret api: plain.age is not encrypted with age; encrypt it with `age -R KEYS -o NEW plain.age` (KEYS is a file that lists the store's 7 public keys, one per line: yours, age1own, those of `recipients` in mesh.toml, and the store creator's) and replace the file with NEW
        secret api: other.age: not encrypted for your identity age1own; ask one of the file's recipients to run `age -d -i THEIR_KEY other.age | age -r age1other0 -r age1own -r age1other1 -o NEW` and replace the file with NEW
        secret api: phrase.age: passphrase-encrypted secret files are not supported; run `age -d phrase.age | age -r age1other0 -r age1own -r age1other1 -o NEW` and replace the file with NEW
        ");
    }
}
