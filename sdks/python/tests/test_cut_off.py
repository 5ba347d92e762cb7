"""A proxy can cut off a response, and an empty body is a valid message."""

from typing import Any

from fake_server import FakeServer, accept

import corvo
from corvo.v1 import worker_pb2 as pb


async def test_an_empty_response_does_not_pass_for_a_stored_job() -> None:
    methods: list[str] = []

    def answer(method: str, request: Any) -> Any:
        methods.append(method)
        return pb.EnqueueResponse() if len(methods) == 1 else accept(method, request)

    with FakeServer(answer, passes_info=True) as url:
        async with corvo.connect(url) as client:
            assert (await client.enqueue("q", 1)).id == "1"
    assert methods == ["Enqueue", "Enqueue"]
