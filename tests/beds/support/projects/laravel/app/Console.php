<?php
namespace App;

use Illuminate\Console\Scheduling\Schedule;

class Console extends \Illuminate\Foundation\Console\Kernel
{
    protected function schedule(Schedule $schedule): void
    {
        $schedule->command('notes:sweep')->everyMinute();
    }

    protected function commands(): void
    {
        $this->command('notes:sweep', function () {
            logger()->info('the schedule ran');
            app('db')->table('notes')->update(['swept' => 'swept']);
        });
    }
}
