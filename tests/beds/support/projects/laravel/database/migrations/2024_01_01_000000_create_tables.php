<?php
use Illuminate\Support\Facades\Schema;

return new class extends Illuminate\Database\Migrations\Migration {
    public function up(): void
    {
        Schema::create('users', function ($table) {
            $table->id();
            $table->string('name');
            $table->string('password');
            $table->rememberToken();
        });
        Schema::create('notes', function ($table) {
            $table->string('path');
            $table->string('size')->nullable();
            $table->string('swept')->nullable();
        });
        Schema::create('jobs', function ($table) {
            $table->id();
            $table->string('queue');
            $table->text('payload');
            foreach (['attempts', 'reserved_at', 'available_at', 'created_at'] as $column) {
                $table->integer($column)->nullable();
            }
        });
    }
};
