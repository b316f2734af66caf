//! The version of PHP, and the Debian packages of its extensions.

use std::collections::BTreeSet;

use crate::init::draft::Draft;
use crate::init::formats::composer::Composer;
use crate::init::needs::listed;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

const SYSTEMS: [(&str, &str); 3] = [
    ("Debian 12", "8.2"),
    ("Ubuntu 24.04", "8.3"),
    ("Debian 13", "8.4"),
];
/// The framework's own needs. Composer unpacks with unzip, and clones with git.
const PACKAGES: [&str; 9] = [
    "nginx",
    "php-fpm",
    "php-cli",
    "composer",
    "git",
    "unzip",
    "php-curl",
    "php-mbstring",
    "php-xml",
];
/// The extensions that `PACKAGES` include.
const INCLUDED: &str = r"(?x) ^(?:calendar|ctype|curl|date|dom|exif|ffi|fileinfo|filter|ftp|gettext|hash|iconv|json|libxml
    |mbstring|openssl|pcntl|pcre|pdo|phar|posix|random|readline|reflection|session|shmop|simplexml|sockets|sodium|spl|standard
    |sysv(?:msg|sem|shm)|tokenizer|xml|xmlreader|xmlwriter|xsl|zend-opcache|zlib)$";
/// Each has the extension of its name.
const EXTENSION_PACKAGES: [&str; 25] = [
    "php-amqp",
    "php-apcu",
    "php-bcmath",
    "php-bz2",
    "php-gd",
    "php-gmp",
    "php-gnupg",
    "php-igbinary",
    "php-imagick",
    "php-intl",
    "php-ldap",
    "php-mailparse",
    "php-memcached",
    "php-mongodb",
    "php-msgpack",
    "php-pgsql",
    "php-redis",
    "php-snmp",
    "php-soap",
    "php-sqlite3",
    "php-ssh2",
    "php-tidy",
    "php-uuid",
    "php-yaml",
    "php-zip",
];
/// These need one of several extensions, so they require none.
const IMAGE_LIBRARIES: [&str; 2] = ["intervention/image", "spatie/image"];

pub(super) fn declare(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    report_version(composer, draft);
    install_extensions(composer, draft);
    if !composer.has_lock {
        draft.task("no composer.lock is delivered, so each build selects the newest packages: run `composer install`, and commit that file");
    }
    if survey.project.exists("auth.json") && !survey.project.has("auth.json") {
        draft.task("git ignores auth.json: if Composer needs its logins, pass its content as the secret `env.COMPOSER_AUTH`");
    }
}

/// The build tests the machine's actual version.
fn report_version(composer: &Composer, draft: &mut Draft) {
    let objection = |series: &str| {
        composer
            .php
            .iter()
            .find(|constraint| !constraint.admits(series))
    };
    let fitting = SYSTEMS
        .iter()
        .filter(|(_, series)| objection(series).is_none());
    let fitting: Vec<_> = fitting.map(|(system, _)| *system).collect();
    let Some(constraint) = SYSTEMS
        .iter()
        .rev()
        .find_map(|(_, series)| objection(series))
    else {
        return draft
            .assume("the project runs on the PHP of the machine's system, which each build tests");
    };
    let need = format!(
        "{} needs PHP {}",
        constraint.source,
        constraint.text.replace(char::is_control, " ")
    );
    if fitting.is_empty() {
        let offers = SYSTEMS.map(|(system, series)| format!("{system} has {series}"));
        draft.task(format!(
            "{need} ({}): unless the machine's fits all packages, add a Dockerfile, delete mesh.toml and repeat the command",
            offers.join(", ")
        ));
    } else {
        draft.assume_with_risk(format!(
            "the machine runs {}, since {need}",
            fitting.join(" or ")
        ));
    }
}

fn install_extensions(composer: &Composer, draft: &mut Draft) {
    let (mut packages, mut unknown) = (BTreeSet::new(), Vec::new());
    let extensions = composer
        .required
        .iter()
        .filter_map(|name| name.strip_prefix("ext-"));
    for extension in extensions.filter(|name| !name.has_match(INCLUDED)) {
        match package(extension) {
            Some(package) => packages.extend([package]),
            None => unknown.push(extension),
        }
    }
    if IMAGE_LIBRARIES.iter().any(|name| composer.requires(name)) {
        packages.insert("php-gd");
    }
    draft.packages.extend(PACKAGES.into_iter().chain(packages));
    if !unknown.is_empty() {
        draft.task(format!(
            "no package is known for the PHP extensions {}: install them with `packages` or `setup`",
            listed(unknown)
        ));
    }
}

fn package(extension: &str) -> Option<&'static str> {
    match extension {
        "mysqli" | "mysqlnd" | "pdo_mysql" => Some("php-mysql"),
        "pdo_pgsql" => Some("php-pgsql"),
        "pdo_sqlite" => Some("php-sqlite3"),
        _ => EXTENSION_PACKAGES
            .into_iter()
            .find(|package| package.strip_prefix("php-") == Some(extension)),
    }
}
