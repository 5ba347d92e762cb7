<?php

namespace App;

final readonly class Update
{
    public function __construct(public int $number, public bool $failsOnce)
    {
    }
}
