<?php
// Creates the schema.
use App\Storage;

require __DIR__ . '/../vendor/autoload.php';

Storage::database()->query('CREATE TABLE IF NOT EXISTS uploads (name CHAR(32) PRIMARY KEY, checksum CHAR(64))');
