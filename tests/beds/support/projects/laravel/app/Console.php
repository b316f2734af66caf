<?php
namespace App;

use Illuminate\Console\Scheduling\Schedule;

class Console extends \Illuminate\Foundation\Console\Kernel
{
    protected function schedule(Schedule $schedule): void
    {
        $schedule->command('notes:sweep')->everyMinute();
        $schedule->command('notes:hold')->everyMinute()->withoutOverlapping()->runInBackground();
    }

    protected function commands(): void
    {
        $this->command('notes:hold', function () {
            file_put_contents(storage_path('holds'), 'x', FILE_APPEND);
            sleep(3600);
        });
        $this->command('notes:sweep', function () {
            logger()->info('the schedule ran');
            app('db')->table('notes')->update(['swept' => 'swept']);
        });
    }
}
