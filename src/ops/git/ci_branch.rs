//! Reads the branch of a CI job, whose checkout often has a detached HEAD.

/// The variables that name a branch. A pull request's source comes before the merge ref of the same system.
const BRANCH_VARIABLES: [&str; 14] = [
    "GITHUB_HEAD_REF",
    "GITHUB_REF_NAME",
    "GITHUB_REF",
    "CI_COMMIT_BRANCH",
    "CI_MERGE_REQUEST_SOURCE_BRANCH_NAME",
    "CI_COMMIT_REF_NAME",
    "BUILDKITE_BRANCH",
    "CIRCLE_BRANCH",
    "BITBUCKET_BRANCH",
    "SYSTEM_PULLREQUEST_SOURCEBRANCH",
    "BUILD_SOURCEBRANCH",
    "CHANGE_BRANCH",
    "BRANCH_NAME",
    "GIT_BRANCH",
];
/// With one of these, the variables above may name a tag.
const TAG_VARIABLES: [&str; 3] = ["CI_COMMIT_TAG", "BUILDKITE_TAG", "TAG_NAME"];

pub(super) fn from_environment() -> Option<String> {
    branch(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

fn branch(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let is_tag = variable("GITHUB_REF_TYPE").is_some_and(|kind| kind == "tag")
        || TAG_VARIABLES.into_iter().find_map(&variable).is_some()
        || variable("GITHUB_REF").is_some_and(|name| name.starts_with("refs/tags/"));
    if is_tag {
        return None;
    }
    let reference = BRANCH_VARIABLES.into_iter().find_map(&variable)?;
    let name = ["refs/heads/", "refs/remotes/origin/", "origin/"]
        .into_iter()
        .find_map(|prefix| reference.strip_prefix(prefix))
        .unwrap_or(&reference);
    (!name.starts_with("refs/")).then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::branch;

    #[test]
    fn a_branch_is_read_from_each_system_and_a_tag_is_none() {
        for (variables, expected) in [
            ("", None),
            ("GITHUB_REF_NAME=fix/a", Some("fix/a")),
            ("GITHUB_REF_NAME=7/merge GITHUB_HEAD_REF=fix", Some("fix")),
            ("GITHUB_REF_NAME=v1 GITHUB_REF_TYPE=tag", None),
            ("CI_COMMIT_REF_NAME=main", Some("main")),
            ("CI_COMMIT_REF_NAME=v1 CI_COMMIT_TAG=v1", None),
            ("BUILD_SOURCEBRANCH=refs/heads/main", Some("main")),
            ("BUILD_SOURCEBRANCH=refs/tags/v1", None),
            ("GIT_BRANCH=origin/main", Some("main")),
        ] {
            let found = branch(|name| {
                let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
                Some(pairs.find(|(key, _)| *key == name)?.1.to_owned())
            });
            assert_eq!(found.as_deref(), expected, "{variables}");
        }
    }
}
