<?php
$app = require __DIR__ . '/../bootstrap/app.php';
$app->make(App\Http::class)->handle(Illuminate\Http\Request::capture())->send();
