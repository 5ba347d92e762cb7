"""A leased job."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, TypeVar

from .payload import parsed
from .views import AgentPosition, position

In = TypeVar("In")


class FetchedJob(Generic[In]):
    """A leased job, as a worker gets it."""

    __slots__ = ("_message", "_read", "_value")

    def __init__(self, message: Any, read: Callable[[str], In]) -> None:
        self._message = message
        self._read = read
        self._value: list[In] = []

    @property
    def payload(self) -> In:
        """The payload. Raises `ValueError` if it does not fit the declared type."""
        if not self._value:
            self._value.append(self._read(self._message.payload_json or "{}"))
        return self._value[0]

    @property
    def id(self) -> str:
        """ID of the job."""
        return str(self._message.job_id)

    @property
    def queue(self) -> str:
        """Name of its queue."""
        return str(self._message.queue)

    @property
    def attempt(self) -> int:
        """This attempt, from 1."""
        return int(self._message.attempt)

    @property
    def max_attempts(self) -> int:
        """How many attempts there can be."""
        return int(self._message.max_retries)

    @property
    def lease(self) -> int:
        """Length of the lease in seconds."""
        return int(self._message.lease_duration)

    @property
    def fence(self) -> int:
        """Rises with every delivery of any job: `UPDATE ... WHERE id = $1 AND fence < $2`."""
        return int(self._message.fence)

    @property
    def last_checkpoint(self) -> Any:
        """What an earlier attempt stored last. None: nothing."""
        return parsed(self._message.checkpoint_json)

    @property
    def tags(self) -> dict[str, Any]:
        """Labels of the job."""
        tags: dict[str, Any] = parsed(self._message.tags_json, {})
        return tags

    @property
    def releases(self) -> int:
        """How often the job was snoozed or released, which does not count as an attempt."""
        return int(self._message.releases)

    @property
    def agent(self) -> AgentPosition | None:
        """Where an agent job is. None: it is no agent job."""
        return position(self._message)

    @property
    def revision_note(self) -> str | None:
        """What a person said when the job was sent back. None: nothing."""
        return self._message.revision_note or None

    @property
    def traceparent(self) -> str | None:
        """W3C trace context of the producer. None: none."""
        return self._message.traceparent or None

    def __repr__(self) -> str:
        return f"<job {self.id} of {self.queue!r}, attempt {self.attempt}>"
