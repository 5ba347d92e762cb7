"""The server as a whole: its status, backups and restores."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import IO, Literal

from corvo.v1 import admin_pb2 as admin
from corvo.v1 import cluster_pb2 as cluster
from corvo.v1 import worker_pb2

from .connection import Calls
from .views import view

_PART_BYTES = 1024 * 1024


@dataclass(frozen=True, slots=True)
class NodeInfo:
    """A member of a cluster.

    Attributes:
        role: `Rejoining`: its data were damaged or lost, and it gets them from the others. None: it does not answer.
        reachable: The node that answers has heard it within the last 2 s.
        url, version: Where clients reach it, and the version of its program. None: not known yet.
        lag: Log entries that it lacks. Only the leader knows; other nodes say 0.
        disk_free_bytes: Free space of the disk with its data. None: unknown.
    """

    id: str
    role: Literal["Leader", "Follower", "Candidate", "Rejoining"] | None
    voter: bool
    reachable: bool
    url: str | None
    version: str | None
    lag: int
    disk_free_bytes: int | None


@dataclass(frozen=True, slots=True)
class ClusterStatus:
    """A cluster as the node that answers sees it. A single server is a cluster of one.

    Attributes:
        status: `degraded`: everything works, but a node does not answer. `read_only`: new jobs are refused, because
            the disk or the memory for jobs is full. `copying`: the node gets its data from the leader.
        node_id, state: Name and role of the node that answers.
        leader_id, leader_since: None: no leader is known.
        term: Rises with each election.
        commit_index, applied_index: The last log index that is committed, and the last that this node has applied.
            With several shards: their sums.
        durable: False with `--durable=false`: the server answers before data is on disk.
        shards: 1 or more.
        live_jobs: Jobs in memory.
        state_bytes: Memory of jobs and queues.
        backup_at: When the last complete backup was made. None: none since the nodes started.
    """

    status: Literal["healthy", "degraded", "read_only", "no_leader", "copying", "starting"]
    node_id: str
    state: Literal["Leader", "Follower", "Candidate", "Shutdown"]
    leader_id: str | None
    leader_since: datetime | None
    term: int
    commit_index: int
    applied_index: int
    durable: bool
    shards: int
    live_jobs: int
    state_bytes: int
    backup_at: datetime | None
    nodes: list[NodeInfo]


@dataclass(frozen=True, slots=True)
class ServerInfo:
    """Versions of the server, for example `0.4.0`, and of its API."""

    server_version: str
    api_version: str


@dataclass(frozen=True, slots=True)
class Restored:
    """What was restored.

    Attributes:
        content_digest: Hash over the state: the same as the server had at the backup.
        cluster_id: The cluster that the archive was taken from.
        warnings: They name the API keys that become valid through the restore, such as those revoked since the backup.
    """

    content_digest: str
    live_jobs: int
    finished_jobs: int
    queues: int
    cluster_id: str
    warnings: list[str]


class AdminCalls(Calls):
    """Calls about the server."""

    async def status(self) -> ClusterStatus:
        """Health, leader and members of the cluster, as the node that answers sees them."""
        request = cluster.GetClusterStatusRequest()
        said = await self._connection.call("ClusterService/GetClusterStatus", request, cluster.GetClusterStatusResponse)
        return view(
            ClusterStatus,
            said,
            commit_index=int(said.commit_index or 0),
            applied_index=int(said.applied_index or 0),
            durable=not said.raft_nosync,
            shards=said.shards or 1,
            nodes=[view(NodeInfo, one, url=one.client_url or None) for one in said.nodes],
        )

    async def server_info(self) -> ServerInfo:
        """Versions of the server and of its API."""
        request = worker_pb2.GetServerInfoRequest()
        said = await self._connection.call("WorkerService/GetServerInfo", request, worker_pb2.GetServerInfoResponse)
        return view(ServerInfo, said)

    async def server_version(self) -> str:
        """Version of the server, for example `0.4.0`."""
        return (await self.server_info()).server_version

    async def backup(self) -> AsyncIterator[bytes]:
        """All that the server holds as one archive, made while it works. Write the parts to a file, in their order.

        A part has at most 1 MiB. The call has no time limit and is not repeated. The server ends it if nothing is read
        for a minute.

        Raises:
            PermissionDeniedError: The key is not an admin's.
            UnavailableError: The connection broke, and the archive is incomplete.
        """
        stream = self._connection.stream("AdminService/Backup", admin.BackupRequest(), admin.BackupResponse)
        try:
            async for part in stream:
                yield part.data
        finally:
            await stream.aclose()

    async def restore(self, archive: bytes | IO[bytes] | Iterable[bytes], *, cluster_id: str = "") -> Restored:
        """Replaces all that the server holds with an archive of `backup`. Other calls wait while it starts again.

        The call has no time limit and is not repeated. `validate_only().restore(...)` says what is in an archive.

        Args:
            archive: Its bytes, a file that is open with `rb`, or parts of any size. Another thread reads them; what
                they raise is raised here, and nothing changes.
            cluster_id: Refuses an archive of another cluster: 32 hexadecimal digits. Default: any.

        Raises:
            InvalidRequestError: `BACKUP_DAMAGED`: it is damaged, incomplete, or of another cluster. Nothing changes.
            OutOfSpaceError: The disk has no room for it. Nothing changes.
            PermissionDeniedError: The key is not an admin's.
        """
        checking = self._connection.validate_only
        requests = (
            admin.RestoreRequest(data=part, cluster_id=cluster_id, validate_only=checking) for part in _parts(archive)
        )
        return view(Restored, await self._connection.upload("AdminService/Restore", requests, admin.RestoreResponse))


def _parts(archive: bytes | IO[bytes] | Iterable[bytes]) -> Iterator[bytes]:
    """Each fits into a message."""
    if isinstance(archive, bytes):
        archive = [archive]
    elif hasattr(archive, "read"):
        archive = iter(partial(archive.read, _PART_BYTES), b"")
    for part in archive:
        for at in range(0, len(part), _PART_BYTES):
            yield part[at : at + _PART_BYTES]
