"""The basics that every other layer uses: errors, JSON, durations, retries and threads."""
