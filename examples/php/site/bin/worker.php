<?php
// Computes the checksum of each new upload.
use App\Storage;

require __DIR__ . '/../vendor/autoload.php';

$db = Storage::database();
while (true) {
    foreach ($db->query('SELECT name FROM uploads WHERE checksum IS NULL')->fetch_all() as [$name]) {
        $checksum = hash_file('sha256', Storage::path($name)) ?: null;
        $db->execute_query('UPDATE uploads SET checksum = ? WHERE name = ?', [$checksum, $name]);
    }
    sleep(1);
}
