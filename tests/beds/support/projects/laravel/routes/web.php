<?php
use Illuminate\Http\Request;
use Illuminate\Support\Facades\{Auth, Cache, DB, Hash, Redis, Route, Storage};

Route::get('/up', fn () => 'up');
Route::any('/count', fn () => 'users=' . DB::table('users')->count());
Route::get('/visitor', fn (Request $request) => $request->ip());
Route::get('/holds', fn () => file_get_contents(storage_path('holds')));
Route::get('/flush', function () {
    Redis::set('job', 'kept');
    Cache::put('page', 'stale');
    Cache::flush();
    return Redis::get('job') . ' ' . Cache::get('page', 'flushed');
});
Route::get('/error', fn () => throw new RuntimeException('the route failed'));
Route::get('/slow', function () {
    logger()->info('the slow request began');
    // A signal would end sleep() early.
    for ($end = time() + 4; time() < $end;) {
        usleep(10000);
    }
    return 'finished';
});
Route::get('/notes/{name}', function (string $name) {
    $note = DB::table('notes')->where('path', $name)->first();
    return "$note->size $note->swept";
});

Route::middleware('web')->group(function () {
    Route::get('/', fn () => view('home'));
    Route::post('/login', function (Request $request) {
        DB::table('users')->updateOrInsert(['name' => 'ada'], ['password' => Hash::make('right')]);
        abort_unless(Auth::attempt($request->only('name', 'password')), 403);
        return redirect('/');
    });
    Route::post('/notes', function (Request $request) {
        abort_unless(Auth::check(), 403);
        $file = $request->file('file');
        $path = Storage::putFileAs('', $file, $file->getClientOriginalName());
        DB::table('notes')->insert(['path' => $path]);
        dispatch(new App\Measure($path));
        return redirect(Storage::url($path));
    });
});
