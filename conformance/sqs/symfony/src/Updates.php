<?php

// Joins the Symfony example for the test of a killed leader, which clients.system.test.ts describes.

namespace App;

use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsFifoStamp;
use Symfony\Component\Messenger\MessageBusInterface;

#[AsCommand('app:send-updates')]
final class Updates
{
    /** @var array<int, true> */
    private array $failed = [];

    public function __construct(private readonly MessageBusInterface $bus)
    {
    }

    #[AsMessageHandler]
    public function handle(Update $update): void
    {
        if ($update->failsOnce && !isset($this->failed[$update->number])) {
            $this->failed[$update->number] = true;
            echo "failed {$update->number}\n";
            throw new \RuntimeException('This update fails once.');
        }
        echo "handled {$update->number}\n";
    }

    /** Sends an update for each line of standard input. */
    public function __invoke(): int
    {
        while ($line = fgets(\STDIN)) {
            [$number, $group, $failsOnce] = sscanf($line, '%d %s %s');
            $this->bus->dispatch(new Update($number, 'true' === $failsOnce), [new AmazonSqsFifoStamp($group)]);
        }

        return Command::SUCCESS;
    }
}
