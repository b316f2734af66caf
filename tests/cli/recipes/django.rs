//! Django's settings, and Django in an image.

use super::{File, MANAGE, init};

const IMAGE: File = (
    "Dockerfile",
    "FROM python\nWORKDIR /code\nCMD gunicorn shop.wsgi",
);
const SETTINGS: File = ("shop/settings.py", "URL = os.environ['DATABASE_URL']");

#[test]
fn an_image_needs_a_start_command_and_trusts_the_balancer() {
    let bare = ("Dockerfile", "FROM python");
    init(
        &[MANAGE, SETTINGS, bare],
        &["it has no start command", "grid_settings", "!FORWARDED"],
    );
    let expected = ["env.FORWARDED_ALLOW_IPS = \"*\"", "migrate = [\"python\""];
    init(&[MANAGE, SETTINGS, IMAGE], &expected);
    let compose = (
        "compose.yml",
        "services:\n  web: { build: ., command: uvicorn shop.asgi }",
    );
    init(&[MANAGE, SETTINGS, bare, compose], &expected);
}

#[test]
fn the_usual_migration_needs_the_usual_path() {
    let image = ("Dockerfile", "FROM python\nCMD poetry run gunicorn");
    init(
        &[MANAGE, SETTINGS, image],
        &["!migrate =", "to do  no migration was found"],
    );
}

#[test]
fn settings_are_chosen_by_evidence_or_confirmed() {
    let names = |module| format!("os.environ['DJANGO_SETTINGS_MODULE'] = '{module}'\n");
    let both = names("shop.test_settings") + MANAGE.1;
    init(
        &[("manage.py", &both)],
        &["the settings shop.settings\n", "!to do"],
    );
    init(
        &[MANAGE, ("shop/wsgi.py", &names("shop.live"))],
        &["also has the settings shop.settings: confirm shop.live"],
    );
    init(
        &[("manage.py", &names("shop.settings.local"))],
        &["to do  shop.settings.local seems"],
    );
    let image = format!("{}\nENV DJANGO_SETTINGS_MODULE=shop.docker", IMAGE.1);
    let docker = (
        "shop/docker.py",
        "MEDIA_ROOT = '/files'\nos.environ['DATABASE_URL'].startswith('postgres://')",
    );
    init(
        &[MANAGE, SETTINGS, docker, ("Dockerfile", &image)],
        &["[\"/files/\"]", "scheme = \"postgres\""],
    );
}

#[test]
fn the_directory_of_uploads_is_evaluated_or_asked_for() {
    for (code, directory) in [
        (
            "PROJECT_DIR = dirname(abspath(__file__))\nMEDIA_ROOT = join(PROJECT_DIR, 'media')",
            Some("/code/shop/media"),
        ),
        (
            "A = Path(__file__).resolve().parents[1]\nMEDIA_ROOT = str(\n  A / 'var' / 'up',\n)",
            Some("/code/var/up"),
        ),
        (
            "MEDIA_ROOT = os.path.dirname(__file__) + '/../files/'",
            Some("/code/files"),
        ),
        ("MEDIA_ROOT = place('media')", None),
        ("MEDIA_ROOT = BASE_DIR.parent / 'media'", None),
        ("MEDIA_ROOT = '/a'\nif LIVE:\n    MEDIA_ROOT = '/b'", None),
        ("A = A / A\nMEDIA_ROOT = A", None),
    ] {
        let files = [
            MANAGE,
            IMAGE,
            (SETTINGS.0, &format!("{}\n{code}", SETTINGS.1)),
        ];
        match directory {
            Some(path) => init(&files, &[&format!("persist = [\"{path}/\"]")]),
            None => init(
                &files,
                &["to do  MEDIA_ROOT cannot be evaluated", "!persist ="],
            ),
        };
    }
}

#[test]
fn replaced_commands_and_a_mail_backend_for_development_are_named() {
    init(
        &[
            MANAGE,
            ("Procfile", "web: warm && gunicorn shop.wsgi"),
            (
                SETTINGS.0,
                "EMAIL_BACKEND = 'django.core.mail.backends.dummy.EmailBackend'",
            ),
        ],
        &["replaces the project's `warm &&", "to do  EMAIL_BACKEND"],
    );
}

#[test]
fn uploads_are_private_without_a_media_url() {
    let settings = init(&[MANAGE], &["persist = [\"media/\"]"]).read("grid_settings.py");
    assert!(
        settings.contains("\nMEDIA_URL = _project.get(\"MEDIA_URL\", \"\")\n"),
        "{settings}"
    );
}
