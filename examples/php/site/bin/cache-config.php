<?php
// Writes the settings to config.php, because php-fpm does not get the service's environment.
function binding(string $entry): string
{
    return file_get_contents(getenv('SERVICE_BINDING_ROOT') . "/db/$entry");
}

$config = [
    'hostname' => binding('host'),
    'port' => (int) binding('port'),
    'username' => binding('username'),
    'password' => binding('password'),
    'database' => binding('database'),
];
umask(0077);
exit(file_put_contents(__DIR__ . '/../config.php', '<?php return ' . var_export($config, true) . ';') ? 0 : 1);
