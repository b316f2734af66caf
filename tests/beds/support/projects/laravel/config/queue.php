<?php
return [
    'default' => env('QUEUE_CONNECTION', 'sync'),
    'connections' => [
        'database' => ['driver' => 'database', 'table' => 'jobs', 'queue' => 'default'],
        'redis' => ['driver' => 'redis', 'connection' => 'default', 'queue' => 'default'],
    ],
    'failed' => ['driver' => 'null'],
];
