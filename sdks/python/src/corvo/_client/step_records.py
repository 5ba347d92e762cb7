"""A copy of a job's step records, which the client reads page by page and a worker also keeps up to date."""

from corvo.v1 import step_pb2 as pb

from .._transport.connection import Connection

_OVERHEAD_BYTES = 256
"""Roughly what Python needs for a record or a job beyond the serialized data."""


class Records:
    """The records of one job as of `cursor`.

    They are kept serialized, because a message would keep its whole response in memory, including other jobs' results.
    """

    def __init__(self) -> None:
        self.by_name: dict[str, bytes] = {}
        self.cursor = ""
        self.size = _OVERHEAD_BYTES

    def get(self, name: str) -> pb.StepRecord:
        """Returns a step's record, or an empty message if the step has none."""
        return pb.StepRecord.FromString(self.by_name.get(name, b""))

    def all(self) -> list[pb.StepRecord]:
        """Returns the records in the order in which their steps started."""
        return sorted(map(self.get, self.by_name), key=lambda record: record.created_version)

    def apply(self, changes: pb.StepUpdateResult | pb.ListStepsResponse) -> None:
        """Takes over the records that have changed since `cursor`."""
        for record in changes.steps:
            data, earlier = record.SerializeToString(), self.by_name.get(record.name)
            self.size += len(data) + (_OVERHEAD_BYTES if earlier is None else -len(earlier))
            self.by_name[record.name] = data
        self.cursor = changes.cursor

    async def read_page(self, connection: Connection, job_id: str) -> pb.ListStepsResponse:
        """Reads and applies the next changes. Call it again while the response has `has_more`."""
        page = await connection.call(pb.ListStepsRequest(job_id=job_id, cursor=self.cursor), pb.ListStepsResponse)
        if page.restarted:
            self.by_name, self.size = {}, _OVERHEAD_BYTES
        self.apply(page)
        return page
