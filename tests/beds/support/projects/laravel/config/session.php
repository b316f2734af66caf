<?php
return [
    'driver' => env('SESSION_DRIVER'),
    'files' => storage_path('framework/sessions'),
    'cookie' => 'session',
    'lifetime' => 120,
    'expire_on_close' => false,
    'lottery' => [2, 100],
    'path' => '/',
    'domain' => null,
    'secure' => null,
];
