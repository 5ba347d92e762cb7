<?php

namespace App;

use Symfony\Component\Console\Attribute\Argument;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Messenger\MessageBusInterface;

#[AsCommand('app:bill')]
final readonly class BillCommand
{
    public function __construct(private MessageBusInterface $bus)
    {
    }

    public function __invoke(#[Argument] int $order): int
    {
        $this->bus->dispatch(new SendInvoice($order));

        return Command::SUCCESS;
    }
}
