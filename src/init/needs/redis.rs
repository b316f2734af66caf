//! Declares Redis for a project that uses it.

use crate::init::draft::Draft;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;
use crate::init::variables::Role;
use crate::types::{Digest, MeshName};

const JOB_LIBRARIES: &[&str] = &[
    "arq",
    "bee-queue",
    "bull",
    "bullmq",
    "celery",
    "django-rq",
    "dramatiq",
    "huey",
    "resque",
    "rq",
    "sidekiq",
];

/// A port that gives the project a server of its own. It lies below those of `web` and of outgoing connections.
pub(crate) fn port_of(mesh: &MeshName) -> u16 {
    let digest = Digest::of(mesh.as_str().as_bytes());
    let number = u16::from_str_radix(&format!("{:.4}", digest.to_string()), 16);
    16_400 + number.unwrap_or_default() % 1_600
}

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    if draft.is_redis_decided {
        return;
    }
    if draft.image_has_redis {
        return draft.found("a Redis server inside the image");
    }
    let has_client = survey.libraries.iter().any(|name| {
        name.has_match("redis|valkey|^(?:sidekiq|bull|bullmq|rq|django-rq|resque)$")
            && !name.contains("upstash")
    }) || survey
        .requirements
        .libraries
        .values()
        .any(|extras| extras.contains("redis"));
    let has_server = survey
        .hosting
        .servers
        .iter()
        .any(|name| name.has_match("redis|valkey"));
    let has_example = survey
        .with_role(Role::Redis("uri"))
        .any(|(_, variable)| variable.is_read && variable.example.is_some());
    // Workers on the new database must not take the jobs of the running deployment.
    let is_in_kamal = survey
        .kamal
        .iter()
        .flat_map(|kamal| kamal.variables())
        .any(|(name, _)| name.has_match("^(?:REDIS|VALKEY)__?(?:URL|HOST)$"));
    if !has_client && !has_server && !has_example && !is_in_kamal {
        return;
    }
    for switch in ["REDIS_ENABLED", "USE_REDIS", "ENABLE_REDIS"] {
        let value = survey
            .variables
            .get(switch)
            .and_then(|variable| variable.values().next());
        if value.is_some_and(|value| value.has_match("(?i)^(?:false|0|no|off)$")) {
            return draft.assume(format!("Redis is not needed, since {switch} is off"));
        }
    }
    // Celery and Sidekiq need more than keys. Other applications know nothing of grid's prefix.
    let client = ["celery", "sidekiq"]
        .into_iter()
        .find(|library| survey.uses(library));
    draft.redis = Some(client.map_or(("prefix", ""), |client| ("client", client)));
    draft.has_job_queue = JOB_LIBRARIES.iter().any(|library| survey.uses(library));
    if !survey.has_role(Role::Redis("uri")) && !survey.has_role(Role::Redis("username")) {
        return draft.task(
            "the project names Redis, but no variable for its URL or user name was found: \
             make sure that the application logs in as REDIS_URL says",
        );
    }
    for (name, variable) in survey
        .variables
        .iter()
        .filter(|(name, _)| *name != "REDIS_URL")
    {
        if let Role::Redis(entry) = variable.role {
            draft.set_template(name, &format!("{{{{ bindings.redis.{entry} }}}}"));
        }
    }
}
