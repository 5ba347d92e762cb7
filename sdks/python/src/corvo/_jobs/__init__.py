"""What a job is, for producers and workers alike: its definition, options, flow and outcomes."""
