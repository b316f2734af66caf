<?php
namespace App;

use Illuminate\Support\Facades\{DB, Storage};

class Measure implements \Illuminate\Contracts\Queue\ShouldQueue
{
    public function __construct(private string $path)
    {
    }

    public function handle(): void
    {
        $size = bcadd((string) Storage::size($this->path), '0');
        DB::table('notes')->where('path', $this->path)->update(['size' => $size]);
    }
}
