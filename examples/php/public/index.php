<?php
function binding(string $entry): string
{
    return file_get_contents($_SERVER['BINDINGS'] . "/db/$entry");
}

$db = new mysqli(binding('host'), binding('username'), binding('password'), binding('database'), (int) binding('port'));
$db->query('CREATE TABLE IF NOT EXISTS visits (id SERIAL)');
$db->query('INSERT INTO visits VALUES ()');
echo "Hello, visit {$db->insert_id}\n";
