<?php
// POST / stores the body and answers with its name. GET /NAME returns it.
use App\Storage;

require __DIR__ . '/../vendor/autoload.php';

header('Content-Type: text/plain');
header('X-Content-Type-Options: nosniff');
$db = Storage::database();
$name = substr(strtok($_SERVER['REQUEST_URI'], '?'), 1);

if ($_SERVER['REQUEST_METHOD'] === 'POST') {
    $name = bin2hex(random_bytes(16));
    if (!copy('php://input', Storage::path($name))) {
        throw new RuntimeException("failed to store the upload $name");
    }
    $db->execute_query('INSERT INTO uploads (name) VALUES (?)', [$name]);
    echo "$name\n";
} elseif ($name === '') {
    [$all, $processed] = $db->query('SELECT COUNT(*), COUNT(checksum) FROM uploads')->fetch_row();
    echo "Hello, $processed of $all uploads are processed\n";
} elseif ($db->execute_query('SELECT 1 FROM uploads WHERE name = ?', [$name])->num_rows) {
    readfile(Storage::path($name));
} else {
    http_response_code(404);
}
