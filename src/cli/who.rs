//! Identifies the operator for the journal, the lock and machine logs. The values are not authenticated.

/// The user name from `$USER`, `$LOGNAME` or `/etc/passwd`, falling back to the uid.
pub fn user() -> String {
    let from_env = ["USER", "LOGNAME"]
        .into_iter()
        .filter_map(|name| std::env::var(name).ok())
        .find(|user| !user.is_empty());
    from_env.unwrap_or_else(|| {
        let uid = rustix::process::getuid().as_raw();
        let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
        name_in(&users, uid).map_or_else(|| format!("uid-{uid}"), str::to_owned)
    })
}

/// Looks up a uid in passwd(5) text.
fn name_in(users: &str, uid: u32) -> Option<&str> {
    let uid = uid.to_string();
    users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next().filter(|name| !name.is_empty())?;
        (fields.nth(1)? == uid).then_some(name)
    })
}

/// The CI job's URL, `CI` for an unrecognized CI system, or `None` outside CI.
pub fn ci_job() -> Option<String> {
    ci_job_from(&|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

fn ci_job_from(variable: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let github = || {
        let server = variable("GITHUB_SERVER_URL")?;
        let repository = variable("GITHUB_REPOSITORY")?;
        let run = variable("GITHUB_RUN_ID")?;
        Some(format!("{server}/{repository}/actions/runs/{run}"))
    };
    let named = || {
        ["CI_JOB_URL", "BUILDKITE_BUILD_URL", "BUILD_URL"]
            .into_iter()
            .find_map(variable)
    };
    let generic = || {
        variable("CI")
            .filter(|value| value != "false")
            .map(|_| "CI".to_owned())
    };
    github().or_else(named).or_else(generic)
}

#[cfg(test)]
mod tests {
    use super::{ci_job_from, name_in};

    #[test]
    fn user_name_is_looked_up_in_passwd_by_uid() {
        let users =
            "root:x:0:0:root:/root:/bin/sh\n:x:7::\nmaria:x:1000:1000::/home/maria:/bin/sh\n";
        assert_eq!(name_in(users, 0), Some("root"));
        assert_eq!(name_in(users, 1000), Some("maria"));
        assert_eq!(name_in(users, 7), None);
        assert_eq!(name_in("garbage", 0), None);
    }

    #[test]
    fn ci_job_url_is_read_from_environment() {
        let job = |set: &[(&str, &str)]| {
            ci_job_from(&|name| {
                set.iter()
                    .find(|(key, _)| *key == name)
                    .map(|(_, value)| (*value).to_owned())
            })
        };
        assert_eq!(job(&[]), None);
        assert_eq!(job(&[("CI", "true")]).as_deref(), Some("CI"));
        assert_eq!(
            job(&[("CI", "true"), ("CI_JOB_URL", "https://ci/1")]).as_deref(),
            Some("https://ci/1")
        );
        let github = [
            ("CI", "true"),
            ("GITHUB_SERVER_URL", "https://github.com"),
            ("GITHUB_REPOSITORY", "a/b"),
            ("GITHUB_RUN_ID", "7"),
        ];
        assert_eq!(
            job(&github).as_deref(),
            Some("https://github.com/a/b/actions/runs/7")
        );
    }
}
