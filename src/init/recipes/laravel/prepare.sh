#!/bin/sh
# Tests the machine's PHP, and creates the directories that Laravel expects. You may edit this file.
set -eu

php <<'END'
<?php
require '/usr/share/php/Composer/Semver/autoload.php';

$read = fn ($file) => is_file($file) ? json_decode(file_get_contents($file), true) : [];
$version = PHP_MAJOR_VERSION . '.' . PHP_MINOR_VERSION . '.' . PHP_RELEASE_VERSION;
$packages = [['name' => 'composer.json'] + ($read('composer.json') ?? []), ...$read('composer.lock')['packages'] ?? []];
foreach ($packages as $package) {
    $needed = $package['require']['php'] ?? '*';
    if (!Composer\Semver\Semver::satisfies($version, $needed)) {
        file_put_contents('php://stderr', "$package[name] needs PHP $needed, but this machine has $version\n");
        exit(1);
    }
}
END

mkdir -p bootstrap/cache/views storage/app/public storage/logs \
	storage/framework/cache/data storage/framework/sessions storage/framework/views
