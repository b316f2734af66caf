<?php
$server = [
    'host' => env('DB_HOST'),
    'port' => env('DB_PORT'),
    'database' => env('DB_DATABASE'),
    'username' => env('DB_USERNAME'),
    'password' => env('DB_PASSWORD'),
];

return [
    'default' => env('DB_CONNECTION'),
    'connections' => [
        'sqlite' => ['driver' => 'sqlite', 'database' => env('DB_DATABASE', database_path('database.sqlite'))],
        'mysql' => ['driver' => 'mysql', 'url' => env('DATABASE_URL'), ...$server],
        'pgsql' => ['driver' => 'pgsql', ...$server],
    ],
    'migrations' => 'migrations',
    'redis' => [
        'client' => 'phpredis',
        'default' => ['url' => env('REDIS_URL'), 'database' => env('REDIS_DB', '0')],
        'cache' => ['url' => env('REDIS_URL'), 'database' => env('REDIS_CACHE_DB', '1')],
    ],
];
