"""The hook that encodes what an application stores, and the two codecs that come with the SDK.

The TypeScript and Go SDKs have the same formats. conformance/sdks/CODECS.md describes them.
"""

import asyncio
import base64
import hashlib
import hmac
import importlib
import inspect
import os
import re
from annotationlib import Format
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar, copy_context
from dataclasses import dataclass
from functools import cache
from typing import Any, NamedTuple

_KEY_BYTES = 32
_IV_BYTES = 12
_KEY_ID_BYTES_MAX = 255

_calling_loop: ContextVar[asyncio.AbstractEventLoop | None] = ContextVar("corvo_calling_loop", default=None)
"""The event loop for which a codec runs in a thread."""


class NoUsableKeyError(ValueError):
    """A value's key is missing or invalid. Unlike a failure of a store or a vault, this does not pass with time."""


@dataclass(frozen=True, slots=True)
class CodecContext:
    """What a codec knows about the job that a value belongs to.

    Attributes:
        tags: The job's tags, including those that a child inherits.
        seed: Is set if the server may compare this value with an earlier one, as for a repeated request or a schedule.
            The same text with the same seed must then give the same result.
    """

    queue: str
    tags: Mapping[str, Any]
    seed: str | None = None


class Encoded(NamedTuple):
    """A text after a codec has encoded it. `key_id` stays readable, and the CLI and the dashboard show it."""

    data: str
    key_id: str = ""


@dataclass(frozen=True, slots=True)
class Codec:
    """Encodes payloads, results, checkpoints, the results of steps and signals before they leave the process.

    Attributes:
        name: Is stored with each value, and selects the codec that decodes it.
        encode: Gets a value as JSON text, or the `data` of the codec before it. It returns None to leave the text as
            it is. Like `decode`, it may be `async`.
        blocks: An asynchronous client runs the codec in a thread, unless this is False. Neither function may then be
            `async` or wait for anything.
    """

    name: str
    encode: Callable[[str, CodecContext], Encoded | Awaitable[Encoded | None] | None]
    decode: Callable[[Encoded], str | Awaitable[str]]
    blocks: bool = True


@cache
def _threads_of(_process_id: int) -> ThreadPoolExecutor:
    """In the loop's own threads, codecs would wait for `async` functions that need those threads, such as for DNS."""
    return ThreadPoolExecutor(32, "corvo-codec")


async def in_thread(work: Callable[[], Any]) -> Any:
    """Runs codecs in a thread, and their `async` functions on this event loop."""
    context = copy_context()
    context.run(_calling_loop.set, loop := asyncio.get_running_loop())
    return await loop.run_in_executor(_threads_of(os.getpid()), context.run, work)


def resolved(value: Any) -> Any:
    """Waits for the result of an application's function if that is `async`."""
    if not inspect.isawaitable(value):
        return value

    async def wait() -> Any:
        return await value

    loop = _calling_loop.get()
    return asyncio.run_coroutine_threadsafe(wait(), loop).result() if loop else asyncio.run(wait())


def encryption(
    *,
    key_id: str | Callable[[CodecContext], str],
    key: Mapping[str, bytes] | Callable[[str], bytes | Awaitable[bytes | None] | None],
) -> Codec:
    """Returns a codec that encrypts every value with AES-256-GCM. It needs `pip install 'corvo-sdk[encryption]'`.

    Args:
        key_id: The ID of the key for new values, or a function that chooses it, for example by a tag. It is stored in
            plain text.
        key: The keys of 32 bytes by their IDs, or a function that returns one or None. A function is called for each
            value, so cache slow lookups.
    """
    try:
        aes_gcm = importlib.import_module("cryptography.hazmat.primitives.ciphers.aead").AESGCM
    except ImportError as error:
        raise ImportError("corvo.encryption needs a package: pip install 'corvo-sdk[encryption]'") from error

    def find(name: str) -> bytes:
        found = resolved(key(name)) if callable(key) else key.get(name)
        if found is None:
            raise NoUsableKeyError(f'there is no key "{name}"')
        if not isinstance(found, bytes) or len(found) != _KEY_BYTES:
            raise NoUsableKeyError(f'the key "{name}" must be {_KEY_BYTES} bytes')
        return found

    def encode(text: str, context: CodecContext) -> Encoded:
        try:
            name = key_id(context) if callable(key_id) else key_id
        except Exception as error:
            raise NoUsableKeyError(f"key_id has raised {error!r}") from error
        if not isinstance(name, str) or not 0 < len(name.encode()) <= _KEY_ID_BYTES_MAX:
            raise NoUsableKeyError(f"invalid key ID {name!r}: use 1 to {_KEY_ID_BYTES_MAX} bytes of text")
        secret, plain = find(name), text.encode()
        iv = _derived_iv(secret, context.seed, plain) if context.seed else os.urandom(_IV_BYTES)
        return Encoded(base64.b64encode(iv + aes_gcm(secret).encrypt(iv, plain, None)).decode(), name)

    def decode(encoded: Encoded) -> str:
        cipher = aes_gcm(find(encoded.key_id))
        try:
            sealed = base64.b64decode(encoded.data)
            plain: bytes = cipher.decrypt(sealed[:_IV_BYTES], sealed[_IV_BYTES:], None)
        except Exception as error:
            raise ValueError("the key is wrong, or the value was changed") from error
        return plain.decode()

    return Codec("encryption", encode, decode, blocks=callable(key))


def _derived_iv(key: bytes, seed: str, plain: bytes) -> bytes:
    """The IV depends on the whole text, so two different texts never share one."""
    key_of_seed = hmac.digest(key, f"corvo-iv:{seed}".encode(), "sha256")
    return hmac.digest(key_of_seed, plain, "sha256")[:_IV_BYTES]


def offload(
    *,
    put: Callable[[str, bytes], object] | Callable[[str, bytes, CodecContext], object],
    get: Callable[[str], bytes | Awaitable[bytes]],
    above_bytes: int = 128 * 1024,
) -> Codec:
    """Returns a codec that keeps large values in your own store, such as S3. Put it after `encryption` in a list.

    Args:
        put: Stores an object. Its name is the SHA-256 hash of the bytes in hexadecimal, so a repeated call is harmless.
            It gets the `CodecContext` too if it needs a third argument.
        get: Returns the bytes of an object. Like `put`, it may be `async`.
        above_bytes: Only values of more than this many bytes go to the store.
    """
    if above_bytes < 0:
        raise ValueError(f"above_bytes must be 0 or more, not {above_bytes}")

    store: Callable[..., object] = put
    try:
        inspect.signature(put, annotation_format=Format.FORWARDREF).bind("name", b"")
        takes_context = False
    except TypeError, ValueError:
        takes_context = True

    def encode(text: str, context: CodecContext) -> Encoded | None:
        content = text.encode()
        if len(content) <= above_bytes:
            return None
        name = hashlib.sha256(content).hexdigest()
        try:
            resolved(store(name, content, context) if takes_context else store(name, content))
        except Exception as error:
            raise OSError(f"the store could not write the object {name}: {error}") from error
        return Encoded(name)

    def decode(encoded: Encoded) -> str:
        name = encoded.data
        if not re.fullmatch("[0-9a-f]{64}", name):  # Whoever can enqueue chooses it, and a store may use it as a path.
            raise ValueError("the name of its object is not a SHA-256 hash")
        try:
            content = bytes(resolved(get(name)))
        except Exception as error:
            raise OSError(f"the store could not read the object {name}: {error}") from error
        if hashlib.sha256(content).hexdigest() != name:
            raise ValueError(f"the object {name} was changed in the store")
        return content.decode()

    return Codec("offload", encode, decode)
