"""The client for programs without an event loop. Its methods are generated from those of `Client`, into `sync_gen`."""

from collections.abc import Callable, Sequence
from typing import Self

from .._core.codecs import Codec
from .._core.conversions import Duration
from .._transport.servers import Tls
from .client import Client, Transport, connection
from .sync_gen import SyncClientCalls


class SyncClient(SyncClientCalls):
    """The synchronous client for the Corvo API. Create one with `connect_sync`, and share it between threads."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def connect_sync(
    url: str | Sequence[str] | None = None,
    *,
    api_key: str | None = None,
    namespace: str | None = None,
    bearer_token: str | Callable[[], str] | None = None,
    request_timeout: Duration = 30,
    tries: int = 30,
    tls: Tls | None = None,
    transport: Transport | None = None,
    follow_leader: bool | None = None,
    codec: Codec | Sequence[Codec] | None = None,
) -> SyncClient:
    """Returns a synchronous client, for Django, Flask and scripts. It takes the same arguments as `connect`."""
    return SyncClient(
        Client(
            connection(
                url,
                blocking=True,
                api_key=api_key,
                namespace=namespace,
                bearer_token=bearer_token,
                request_timeout=request_timeout,
                tries=tries,
                tls=tls,
                transport=transport,
                follow_leader=follow_leader,
                codec=codec,
            )
        )
    )
