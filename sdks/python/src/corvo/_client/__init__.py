"""The client, whose calls enqueue, find, schedule and await jobs. Start with `client`."""
