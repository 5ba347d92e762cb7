"""Makes sure that the server supports a job's options, because an older server would accept the job and ignore them."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import TYPE_CHECKING

from corvo.v1 import worker_pb2 as pb

from .errors import error_of
from .threads import PerLoop
from .wire import Awaiting

if TYPE_CHECKING:
    from .connection import Connection

_FIELDS = {"flow": "flow", "time_limit": "time_limit_ms"}
"""For each feature, the field of a job that needs it."""


def features_of(jobs: Iterable[pb.EnqueueRequest | pb.JobOptions]) -> set[str]:
    """Returns the features that these jobs and the steps of their chains need."""
    needed: set[str] = set()
    for job in jobs:
        if job.HasField("flow"):
            needed.add("flow")
        if job.time_limit_ms:
            needed.add("time_limit")
        if type(job) is pb.EnqueueRequest and job.HasField("chain"):
            needed |= features_of(step.options for step in (*job.chain.steps, job.chain.on_failure, job.chain.on_exit))
    return needed


class Features:
    """The features that a client has seen the server list. A missing feature is looked up again for each request."""

    def __init__(self) -> None:
        self._known: set[str] = set()
        self._lookup = PerLoop(asyncio.Lock)

    async def require(self, connection: Connection, needed: set[str]) -> None:
        """Raises `CorvoError` with the reason `UNSUPPORTED` unless the server has all these features."""
        if needed <= self._known:
            return
        if not isinstance(connection.wire, Awaiting):
            await self._look_up(connection, needed)
            return
        lock = self._lookup.get()  # lets a burst of enqueues share one request
        try:
            async with asyncio.timeout(connection.timeout), lock:
                if not needed <= self._known:
                    await self._look_up(connection, needed)
        except TimeoutError as error:
            message = "the server did not say in time which features it supports, so nothing was sent"
            raise error_of(message, reason="TIMEOUT", code="deadline_exceeded") from error

    async def _look_up(self, connection: Connection, needed: set[str]) -> None:
        info = await connection.call(pb.GetServerInfoRequest(), pb.GetServerInfoResponse)
        self._known.update(info.features)
        for feature in sorted(needed - self._known):
            problem = f"{feature}; upgrade the server"
            if feature in _FIELDS:
                problem = f"the option {feature} and would ignore it; upgrade the server, or remove the option"
            raise error_of(
                f"the server (version {info.server_version or 'unknown'}) does not support {problem}",
                reason="UNSUPPORTED",
                code="unimplemented",
                field=_FIELDS.get(feature),
            )
