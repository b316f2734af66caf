<?php
// Writes the number of uploads to the journal, which `grid logs site` shows.
use App\Storage;

require __DIR__ . '/../vendor/autoload.php';

echo 'stored uploads: ', Storage::database()->query('SELECT COUNT(*) FROM uploads')->fetch_column(), "\n";
