"""The calls on the client itself that are written by hand, because they stream or combine several requests."""

from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import IO, Any, get_args

from corvo.v1 import admin_pb2 as admin, job_pb2 as jobs, worker_pb2 as pb

from .._core.conversions import items, not_empty, one_of
from .._core.errors import CorvoError, error_of, is_temporary, report_damaged
from .._core.payload import MISSING, optional_json
from .._gen.calls_gen import ClientBase
from .._gen.types_gen import Event, JobInfo, Restored, decode_event, decode_job_info, decode_restored
from .._gen.words_gen import EventType
from .._transport.connection import Connection

_JOBS_PER_CALL = 100
"""Each job can take 768 KiB with its payload, result and checkpoint."""
_PART_BYTES = 1024 * 1024


class JobCalls(ClientBase):
    """Reads and revises jobs, streams events, and transfers backups."""

    _connection: Connection

    async def job(self, job_id: str) -> JobInfo:
        """Returns a job with its state, payload, result and errors. Raises `NotFoundError` if it does not exist.

        Concurrent calls share requests.
        """
        answer = await self._connection.call(jobs.GetJobRequest(job_id=job_id), jobs.GetJobResponse)
        if not answer.HasField("job"):
            raise error_of(f"job {job_id!r} not found", reason="NOT_FOUND", code="not_found")
        return decode_job_info(answer.job)

    async def jobs(self, job_ids: Iterable[str], *, on_damaged: Callable[[str], object] | None = None) -> list[JobInfo]:
        """Returns several jobs in the order of their IDs. Jobs that do not exist are left out.

        So are jobs that are damaged on the server's disk if you pass `on_damaged`, which receives their IDs. Otherwise
        they cause a `DATA_LOST` error.
        """
        names = list(job_ids)
        found: list[JobInfo] = []
        for at in range(0, len(names), _JOBS_PER_CALL):
            request = jobs.BulkGetJobsRequest(job_ids=names[at : at + _JOBS_PER_CALL])
            answer = await self._connection.call(request, jobs.BulkGetJobsResponse)
            report_damaged(answer.damaged_job_ids, on_damaged)
            found.extend(map(decode_job_info, answer.jobs))
        return found

    async def decode(self, json_text: str) -> str:
        """Returns the JSON text of an encoded value. A client without a codec returns the text unchanged.

        Lists such as searches, schedules and iterations do not decode their values, so pass their `payload_json` or
        `result_json` here.
        """
        coding = self._connection.coding
        return await coding.run(self._connection.wire, coding.coder.decode, json_text) if coding else json_text

    async def revise(
        self,
        job_id: str,
        *,
        payload: Any = MISSING,
        checkpoint: Any = MISSING,
        note: str = "",
        hold_id: str | None = None,
        request_id: str | None = None,
    ) -> None:
        """Returns a held job to its queue with changes, and resets its attempts.

        Args:
            payload, checkpoint: New values, each at most 4 MB as JSON. By default, the stored values are kept.
                The payload of a job with steps cannot be replaced.
            note: A message of at most 4 KiB, which the handler reads from `job.revision_note`.
            hold_id: The hold that you reviewed. The call raises `StaleHoldError` if it has ended. Default: the job's
                first hold.
        """
        request = jobs.RejectJobRequest(
            job_id=job_id,
            revise=True,
            payload_json=optional_json(payload, "payload"),
            checkpoint_json=optional_json(checkpoint, "checkpoint"),
            note=note,
            hold_id=None if hold_id is None else not_empty("hold_id", hold_id),
        )
        await self._change(request, jobs.RejectJobResponse, request_id)

    async def subscribe(
        self,
        *,
        queues: Sequence[str] = (),
        job_ids: Sequence[str] = (),
        types: Sequence[EventType] = (),
        after: int = 0,
        from_now: bool = False,
    ) -> AsyncIterator[Event]:
        """Streams events until you leave the loop. After a lost connection, it resumes where it left off.

        Args:
            queues, job_ids, types: Select only the events that match. By default, all events are selected.
            after: The last `seq` that you have seen. By default, the stream starts at the oldest stored event.
            from_now: True skips the events that have already happened.
        """
        queues, job_ids = items("queues", queues), items("job_ids", job_ids)
        for name in items("types", types):
            one_of("types", name, (*get_args(EventType), "gap"))
        failures = 0
        while True:
            request = pb.SubscribeRequest(
                queues=queues, job_ids=job_ids, types=types, last_event_id=after, from_now=from_now
            )
            stream = self._connection.stream(request, pb.SubscribeEvent)
            try:
                async for one in stream:
                    failures = 0
                    if one.type:  # otherwise it is a keep-alive message
                        after = one.seq
                        yield decode_event(one)
            except CorvoError as error:
                if not is_temporary(error):
                    raise
            finally:
                await stream.aclose()
            await self._connection.wire.sleep(self._connection.backoff.wait(failures))
            failures += 1

    async def server_version(self) -> str:
        """Returns the server's version, for example `0.5.0`."""
        return (await self.server_info()).server_version

    async def backup(self) -> AsyncIterator[bytes]:
        """Streams a consistent backup of all data while the server keeps running. Write the chunks to a file in order.

        A chunk has at most 1 MiB. The call has no time limit and is not retried. The server disconnects a client that
        reads nothing for a minute.

        Raises:
            PermissionDeniedError: The key is not an admin's.
            UnavailableError: The connection broke, and the archive is incomplete.
        """
        stream = self._connection.stream(admin.BackupRequest(), admin.BackupResponse)
        try:
            async for part in stream:
                yield part.data
        finally:
            await stream.aclose()

    async def restore(self, archive: bytes | IO[bytes] | Iterable[bytes], *, cluster_id: str = "") -> Restored:
        """Replaces all of the server's data with a backup. Other calls wait while the server restarts.

        The call has no time limit and is not retried. Use `validate_only().restore(...)` to only verify a backup.

        Args:
            archive: The backup as bytes, as a file that was opened with `rb`, or as chunks of any size. Another thread
                reads it. If reading raises an exception, the call raises it too, and nothing changes.
            cluster_id: The ID of the cluster that the backup must come from. By default any backup is accepted.

        Raises:
            InvalidRequestError: The backup is damaged, incomplete, or from another cluster. Nothing changes.
            OutOfSpaceError: The disk has no room for the backup. Nothing changes.
            PermissionDeniedError: The key is not an admin's.
        """
        checking = self._connection.validate_only
        requests = (
            admin.RestoreRequest(data=part, cluster_id=cluster_id, validate_only=checking) for part in _parts(archive)
        )
        return decode_restored(await self._connection.upload(requests, admin.RestoreResponse))


def _parts(archive: bytes | IO[bytes] | Iterable[bytes]) -> Iterator[bytes]:
    """Splits a backup into chunks that each fit into a message."""
    if isinstance(archive, bytes):
        archive = [archive]
    elif hasattr(archive, "read"):
        archive = iter(partial(archive.read, _PART_BYTES), b"")
    for part in archive:
        for at in range(0, len(part), _PART_BYTES):
            yield part[at : at + _PART_BYTES]
