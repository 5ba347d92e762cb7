"""The worker, which fetches jobs, keeps their leases and runs their handlers. Start with `worker`."""
