"""The codecs that a case asks for."""

from itertools import count
from typing import Any

import corvo


def codecs_of(words: dict[str, Any]) -> list[corvo.Codec]:
    """The store has one `async` function and one plain one, because the SDK takes both."""
    objects: dict[str, bytes] = {}
    puts = count()

    async def put(name: str, content: bytes, _: corvo.CodecContext) -> None:
        if next(puts) < words.get("failedPuts", 0):
            raise ConnectionError("the store is down")
        objects[name] = content

    codecs = []
    if "keys" in words:
        keys = {name: bytes([byte] * 32) for name, byte in words["keys"].items()}
        key_id = words.get("keyId") or (lambda job: job.tags[words["keyTag"]])
        codecs.append(corvo.encryption(key_id=key_id, key=keys))
    if "aboveBytes" in words:
        codecs.append(corvo.offload(put=put, get=objects.__getitem__, above_bytes=words["aboveBytes"]))
    return codecs
