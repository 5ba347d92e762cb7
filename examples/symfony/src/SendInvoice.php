<?php

namespace App;

final readonly class SendInvoice
{
    public function __construct(public int $order)
    {
    }
}
