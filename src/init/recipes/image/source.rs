//! Chooses the Dockerfile and its build context.

use std::collections::BTreeMap;

use camino::Utf8Path;

use crate::init::draft::Draft;
use crate::init::formats::compose::{Build, Compose, Service};
use crate::init::formats::dockerfile::Dockerfile;
use crate::init::formats::document::Document as _;
use crate::init::needs::listed;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, is_auxiliary, join, parent};
use crate::init::stack;
use crate::init::survey::Survey;
use crate::mesh::corrections::string;
use crate::mesh::{DockerIgnore, IgnoredFile};

/// More lines for a `.gitignore` are not printed.
const MAX_EXEMPTIONS: usize = 50;

/// The project's images. The first is the likeliest to be the application.
pub(crate) fn candidates(root: &Project, survey: &Survey) -> Vec<Build> {
    let stated = survey.kamal.as_ref().and_then(|kamal| kamal.build());
    if let Some(build) = stated.filter(|build| root.shares(&build.file)) {
        return vec![build];
    }
    let at_root = |file| Build {
        context: String::new(),
        file,
        target: None,
    };
    let mut builds: Vec<_> = root
        .document("fly.toml")
        .text("/build/dockerfile")
        .and_then(|file| join("", file.trim_start_matches('/')))
        .map(at_root)
        .into_iter()
        .collect();
    let web = stack::web_candidates(root, &survey.compose);
    let mut services: Vec<_> = web
        .iter()
        .copied()
        .chain(&survey.compose.services)
        .collect();
    services.retain(|service| !service.has_profile && !service.is_for_development(root));
    let composed = services.iter().filter_map(|service| service.build.clone());
    builds.extend(composed.clone().filter(|build| build.file.contains("prod")));
    builds.extend(
        root.shared("Dockerfile.prod Dockerfile.production")
            .next()
            .map(at_root),
    );
    builds.extend(composed);
    builds.extend(root.shared("Containerfile Dockerfile").next().map(at_root));
    builds.extend(
        root.shared("*/Containerfile */Dockerfile")
            .map(|file| nested(root, file)),
    );
    let mut directories = std::collections::BTreeSet::new();
    builds.retain(|build| {
        is_for_production(&build.file)
            && root.shares(&build.file)
            && directories.insert(parent(&build.file).to_owned())
    });
    builds.sort_by_key(|build| {
        (
            build.file.contains('/'),
            !build.file.has_match(stack::SERVER_DIRECTORY),
        )
    });
    if let Some(web) = web.first() {
        put_web_first(root, &survey.compose, web, &mut builds);
    }
    builds
}

/// Replaces the first of `builds` if the operator has chosen `web`, or if Compose builds it for other services.
fn put_web_first(root: &Project, compose: &Compose, web: &Service, builds: &mut Vec<Build>) {
    let own = stack::build_of(web, compose);
    let is_foreign = |build: &Build| {
        let is_user = |service: &&Service| service.build.as_ref() == Some(build);
        let users: Vec<_> = compose.services.iter().filter(is_user).collect();
        // If each of them has a command, the image's own may start the server.
        let may_serve = !build.file.contains('/')
            && users.iter().all(|user| !user.command_line().is_empty())
            && root.code(&build.file).has_match(r"(?i)^EXPOSE ");
        !users.is_empty() && own != Some(build) && !may_serve
    };
    if compose.web_service.is_none() && !(own.is_some() && builds.first().is_some_and(is_foreign)) {
        return;
    }
    match own.filter(|own| is_for_production(&own.file) && root.shares(&own.file)) {
        Some(own) => {
            let mut server = own.clone();
            server.target.take_if(|_| own.is_for_development());
            builds.retain(|build| build.file != own.file);
            builds.insert(0, server);
        }
        None => {
            let directory = own.map_or("", |own| parent(&own.file));
            builds.retain(|build| parent(&build.file) == directory && !is_foreign(build));
        }
    }
}

fn is_for_production(file: &str) -> bool {
    !is_auxiliary(file) && !file.has_match(r"[.-](?:dev|development|local|test)$")
}

/// The context is the Dockerfile's own directory, unless more of the copied paths are in the project's.
fn nested(root: &Project, file: String) -> Build {
    let paths = Dockerfile::parse(&root.read(&file)).context_paths();
    let found = |context| {
        paths
            .iter()
            .filter_map(|path| join(context, path))
            .filter(|path| root.has(path))
            .count()
    };
    let directory = parent(&file);
    let is_own = match found(directory).cmp(&found("")) {
        std::cmp::Ordering::Equal => !directory.has_match("^(?:docker|deploy|build|ops)"),
        order => order.is_gt(),
    };
    Build {
        context: if is_own { directory } else { "" }.to_owned(),
        file,
        target: None,
    }
}

pub(super) fn declare(root: &Project, build: &Build, draft: &mut Draft) {
    let context = build.context.as_str();
    draft.image.push((
        "build",
        string(if context.is_empty() { "." } else { context }),
    ));
    let file = match build.file.strip_prefix(&format!("{context}/")) {
        Some(file) => file.to_owned(),
        None => "../".repeat(context.split_terminator('/').count()) + &build.file,
    };
    if root
        .below(context)
        .first("Containerfile Dockerfile")
        .as_ref()
        != Some(&file)
    {
        draft.image.push(("file", string(&file)));
    }
    draft.image.extend(
        build
            .target
            .as_ref()
            .map(|target| ("target", string(target))),
    );
    if std::env::consts::ARCH != "x86_64" {
        draft.assume("the machine's platform is linux/amd64");
        draft.image.push(("platform", string("linux/amd64")));
    }
}

/// Names the private files that would enter the image, and the files that the build lacks.
pub(super) fn inspect_context(
    root: &Project,
    build: &Build,
    dockerfile: &Dockerfile,
    uses_gitignore: bool,
    draft: &mut Draft,
) {
    let Build { context, file, .. } = build;
    let name = build.ignore_file(root);
    let ignored = match DockerIgnore::parse(&root.read_on_disk(name.as_str())) {
        Ok(ignored) => ignored,
        Err(cause) => return root.fail(name.as_str(), cause),
    };
    if uses_gitignore {
        report_committed_files(root, context, &ignored, draft);
    }
    let context = root.below(context);
    let is_sent = |path: &str| context.exists(path) && (!uses_gitignore || context.shares(path));
    let copied: Vec<_> = dockerfile
        .context_paths()
        .iter()
        .filter_map(|path| join("", path.trim_start_matches('/')))
        .collect();
    let mut private = context.on_disk(".env .env.local .env.production .env.*.local */.env");
    private.retain(|path| !ignored.skips(path, false) && is_sent(path));
    if !private.is_empty() {
        draft.task(format!(
            "the build context has {}: list private files in {name}, to keep them out of the image",
            listed(private)
        ));
    }
    let missing: Vec<_> = copied
        .iter()
        .filter(|path| !path.is_empty() && (!is_sent(path) || ignored.skips(path, true)))
        .collect();
    if !missing.is_empty() {
        draft.task(format!(
            "{file} copies {}, which the build context lacks: create it before each push",
            listed(missing)
        ));
    }
}

/// Names the files of a clean clone that `image.gitignore` leaves out, and the lines that bring them back.
fn report_committed_files(
    root: &Project,
    context: &str,
    excluded: &DockerIgnore,
    draft: &mut Draft,
) {
    let is_missed = |file: &IgnoredFile<'_>| {
        let path = file.path.strip_prefix(context);
        path.is_ok_and(|path| {
            !excluded.skips(path.as_str(), false) && !IgnoredFile::belongs_to_editor(path)
        })
    };
    let mut groups = BTreeMap::<&Utf8Path, Vec<IgnoredFile<'_>>>::new();
    for file in root.shared_but_ignored().into_iter().filter(is_missed) {
        // The deepest `.gitignore` decides.
        let mut above = file.skipped.ancestors().skip(1);
        if let Some(base) = above.find(|base| root.is_file(base.join(".gitignore").as_str()))
            && let Ok(path) = file.path.strip_prefix(base)
            && let Ok(skipped) = file.skipped.strip_prefix(base)
        {
            groups
                .entry(base)
                .or_default()
                .push(IgnoredFile { path, skipped });
        }
    }
    for (base, files) in groups {
        let (name, lines) = (base.join(".gitignore"), IgnoredFile::exemptions(&files));
        let remedy = if lines.len() <= MAX_EXEMPTIONS {
            format!("end {name} with these lines: {}", lines.join(", "))
        } else {
            let paths = listed(files.iter().map(|file| base.join(file.path)));
            format!("change {name} so that it does not match {paths}")
        };
        draft.task(format!(
            "`image.gitignore` leaves out committed files that Kamal's build has; if the image needs them, {remedy}"
        ));
    }
}
