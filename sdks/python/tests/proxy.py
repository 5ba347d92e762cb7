"""A TCP proxy whose connections can go silent without ending, as when a firewall forgets them."""

import asyncio
from contextlib import suppress
from typing import Self
from urllib.parse import urlsplit


class Proxy:
    """As a context manager it gives itself; `url` leads to the server."""

    def __init__(self, url: str) -> None:
        self._port = urlsplit(url).port
        self._silent = asyncio.Event()
        self.connections = 0

    async def __aenter__(self) -> Self:
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self._server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_: object) -> None:
        self._server.close()

    def silence(self) -> None:
        """From now on the connections that are open carry nothing. New ones work."""
        self._silent.set()
        self._silent = asyncio.Event()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        there, back = await asyncio.open_connection("127.0.0.1", self._port)
        silent = self._silent
        with suppress(asyncio.CancelledError):  # the event loop ends
            await asyncio.gather(_copy(reader, back, silent), _copy(there, writer, silent), return_exceptions=True)


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, silent: asyncio.Event) -> None:
    while data := await reader.read(65_536):
        if not silent.is_set():
            writer.write(data)
    writer.close()
