"""The result of enqueuing a job, which an error also carries if it has interrupted a long list of jobs."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Enqueued:
    """The result of enqueuing a job.

    Attributes:
        id: The new job's ID. For a duplicate or a merged request, it is the ID of the existing job.
        status: Whether the job can run now (`pending`), runs later (`scheduled`), already existed (`duplicate`), or
            was merged into the latest job of its sequence (`merged`).
    """

    id: str
    status: str

    @property
    def duplicate(self) -> bool:
        """Whether another job already has the same unique key or idempotency key, so that no job was created."""
        return self.status == "duplicate"

    @property
    def merged(self) -> bool:
        """Whether the payload went into the latest job of its sequence, so that no job was created."""
        return self.status == "merged"
