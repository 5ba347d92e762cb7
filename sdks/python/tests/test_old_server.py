"""What the shared case of an old server does not cover: workers, and the lookup that concurrent calls share."""

import asyncio
import itertools
import threading
from typing import Any

import pytest
from fake_server import INFO, FakeServer, accept
from watching import until

import corvo
from corvo.v1 import worker_pb2 as pb


async def test_an_old_server_is_rejected_until_it_is_upgraded() -> None:
    methods: list[str] = []
    info = pb.GetServerInfoResponse(server_version="0.3.1")

    def answer(method: str, request: Any) -> Any:
        methods.append(method)
        return info if method == "GetServerInfo" else accept(method, request)

    too_old = r"needs Corvo 0\.5 or newer, but the server is version 0\.3\.1"
    with FakeServer(answer, passes_info=True) as url:
        with corvo.connect_sync(url) as sync, pytest.raises(corvo.CorvoError, match=too_old):
            sync.commit("j", add=[corvo.add("q", 1)])
        assert methods == ["GetServerInfo"]
        async with corvo.connect(url) as client:
            scheduled = corvo.job("q", schedule=corvo.Cron("@daily"))(lambda: None)
            with pytest.raises(corvo.CorvoError, match=too_old):
                await corvo.Worker(client, [scheduled], schedule_set="app", shutdown_signals=False).run()
            methods.clear()
            info = INFO
            await asyncio.gather(*(client.with_options(tries=2).enqueue("q", i) for i in range(20)))
            await client.enqueue("q", 1)
        assert methods.count("GetServerInfo") == 1


async def test_calls_that_share_a_lookup_time_out_and_are_cancelled_alone() -> None:
    methods: list[str] = []
    answers = threading.Event()

    def answer(method: str, request: Any) -> Any:
        methods.append(method)
        return answers.wait(60) and INFO if method == "GetServerInfo" else accept(method, request)

    with FakeServer(answer, passes_info=True) as url:
        async with corvo.connect(url, request_timeout=60) as client:
            first, second = (asyncio.create_task(client.enqueue("q", i)) for i in range(2))
            await until(lambda: bool(methods))
            with pytest.raises(corvo.CallTimeoutError):
                await client.with_options(request_timeout=0.01).enqueue("q", 2)
            first.cancel()
            await asyncio.wait([first])
            answers.set()
            await second
        assert methods.count("Enqueue") == 1


async def test_the_first_enqueues_keep_their_order_while_more_arrive() -> None:
    with FakeServer(accept) as url:
        async with corvo.connect(url) as client:
            passed: list[int] = []

            async def check(i: int) -> None:
                await client._connection.reject_old_server()
                passed.append(i)

            async with asyncio.TaskGroup() as tasks:
                for started in itertools.count():
                    tasks.create_task(check(started))
                    await asyncio.sleep(0)
                    if passed:
                        break
    assert passed == list(range(started + 1))


@pytest.mark.parametrize("cut_off", ["GetServerInfo", "Enqueue"])
async def test_an_empty_response_passes_neither_for_an_old_server_nor_for_a_job(cut_off: str) -> None:
    methods: list[str] = []

    def answer(method: str, request: Any) -> Any:
        methods.append(method)
        if method == cut_off and methods.count(method) == 1:
            return pb.EnqueueResponse()  # An empty message fits every method.
        return INFO if method == "GetServerInfo" else accept(method, request)

    with FakeServer(answer, passes_info=True) as url:
        async with corvo.connect(url) as client:
            assert (await client.enqueue("q", 1)).id == "1"
