"""Codecs where only Python has them: in the process pool, in the blocking client and in the outbox's functions."""

import asyncio
import json
from dataclasses import replace
from unittest.mock import patch

import pytest
from handlers import shouts
from real_server import RealServer

import corvo

objects: dict[str, bytes] = {}


async def get(name: str) -> bytes:
    await asyncio.sleep(0)
    return objects[name]


codec = corvo.offload(put=lambda name, content: objects.update({name: content}), get=get, above_bytes=0)


async def test_a_handler_in_a_process_uses_the_codec_of_its_worker(server: RealServer, client: corvo.Client) -> None:
    async with corvo.connect(server.url, codec=codec) as coding, corvo.Worker(coding, [shouts], processes=1):
        added = await coding.enqueue(shouts, "secret")
        await coding.signal(added.id, "end", "!")
        assert (await coding.finished(added.id, shouts)).result == "SECRET!"
    stored = await client.job(added.id)
    assert [text[0] for text in (stored.payload_json, stored.checkpoint_json, stored.result_json)] == ["#"] * 3
    assert [step.result for step in (await client.steps(added.id)).steps] == [None, None]
    with pytest.raises(corvo.CorvoError, match="is encoded"):
        await client.finished(added.id, shouts)


def test_the_blocking_client_and_the_outbox_encode(server: RealServer, queue: str) -> None:
    with corvo.connect_sync(server.url, codec=codec) as client:
        added = client.enqueue(queue, "secret")
        assert client.job(added.id).payload == "secret"
        row = json.loads(corvo.outbox.row(queue, "secret", codec=codec).job)
        assert "payload" not in row
        assert client.decode("#" + json.dumps(row["encoded_payload"])) == '"secret"'
        with pytest.raises(TypeError, match="would be stored without it"):
            corvo.outbox.row(queue, "secret")
    assert "secret" in corvo.outbox.row(queue, "secret").job


async def test_a_hidden_result_is_no_empty_result(client: corvo.Client, queue: str) -> None:
    job = await client.job((await client.enqueue(queue, 1)).id)
    hidden = replace(job, state="completed", hidden_fields=["payload", "result"])
    with patch.object(client._job_waiters, "finished", return_value=hidden), pytest.raises(corvo.PermissionDeniedError):
        await client.finished(job.id, shouts)
