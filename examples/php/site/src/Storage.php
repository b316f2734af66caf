<?php
namespace App;

final class Storage
{
    public static function database(): \mysqli
    {
        return new \mysqli(...require __DIR__ . '/../config.php');
    }

    public static function path(string $name): string
    {
        return __DIR__ . "/../uploads/$name";
    }
}
