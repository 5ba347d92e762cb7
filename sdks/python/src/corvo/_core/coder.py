"""Applies a client's codecs to the values in protobuf messages. Its methods block for as long as the codecs do."""

import json
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from corvo.v1.step_pb2 import StepRecord, StepStart
from corvo.v1.worker_pb2 import EnqueueRequest

from .codecs import Codec, CodecContext, Encoded, NoUsableKeyError, resolved
from .errors import CorvoError, error_of
from .payload import ENCODED_MARK

_VALUE_FIELDS = ("payload_json", "checkpoint_json", "result_json", "value_json")
_FINGERPRINT_FIELDS = ("fingerprint", "fingerprint_fields")


class Owner(NamedTuple):
    """The job that a value belongs to."""

    queue: str
    tags_json: str
    stable_key: str = ""


def has_values(message: Any) -> bool:
    """Whether a message has a payload, a checkpoint, a result or a signal."""
    return any(getattr(message, field, "") for field in _VALUE_FIELDS)


def may_encode_later(error: CorvoError) -> bool:
    """Whether the same value may be encoded later, for example when a store is up again."""
    return not isinstance(error.__cause__, NoUsableKeyError)


class Coder:
    """Its methods change messages in place, skip what they have already done, and raise `CorvoError`."""

    def __init__(self, codec: Codec | Sequence[Codec]) -> None:
        self._codecs = list(codec) if isinstance(codec, Sequence) else [codec]
        if not all(isinstance(one, Codec) for one in self._codecs):
            raise TypeError("codec must be a corvo.Codec, or a list of them")
        self.blocks: bool = any(one.blocks for one in self._codecs)

    def encode(self, text: str, owner: Owner, seed: str = "") -> str:
        """Returns the text unchanged if it is empty or already encoded, or if every codec declines."""
        if not text or text.startswith(ENCODED_MARK):
            return text
        context = CodecContext(owner.queue, json.loads(owner.tags_json or "{}"), seed or None)
        layers = []
        for codec in self._codecs:
            try:
                if (encoded := resolved(codec.encode(text, context))) is not None:
                    text = encoded.data
                    layers.append({"name": codec.name} | ({"key_id": encoded.key_id} if encoded.key_id else {}))
            except Exception as error:
                what = f'the codec "{codec.name}" could not encode a value for queue "{owner.queue}"'
                raise _failure(what, error) from error
        if not layers:
            return text
        return ENCODED_MARK + json.dumps({"codecs": layers, "data": text}, separators=(",", ":"), ensure_ascii=False)

    def decode(self, text: str) -> str:
        """Returns the JSON text of a value, which may be plain already."""
        if not text.startswith(ENCODED_MARK):
            return text
        try:
            envelope = json.loads(text[1:])
            data: str = envelope["data"]
            layers = [(layer["name"], layer.get("key_id", "")) for layer in envelope["codecs"]]
        except (ValueError, LookupError, TypeError) as error:
            raise _failure("the envelope of a value is invalid", error) from error
        for name, key_id in reversed(layers):
            what = f'the codec "{name}" could not decode a value' + (f' with key "{key_id}"' if key_id else "")
            codec = next((one for one in self._codecs if one.name == name), None)
            if not codec:
                raise _failure(what, "this client does not have that codec; pass it to connect()")
            try:
                data = resolved(codec.decode(Encoded(data, key_id)))
            except Exception as error:
                raise _failure(what, error) from error
        return data

    def encode_values(self, message: Any, owner: Owner, seed: str = "", fields: Sequence[str] = _VALUE_FIELDS) -> None:
        """Encodes all values of a message."""
        for field in fields:
            if text := getattr(message, field, ""):
                setattr(message, field, self.encode(text, owner, seed))

    def decode_values(self, messages: Iterable[Any]) -> None:
        """Decodes all values of jobs, step records or signals."""
        for message in messages:
            for field in _VALUE_FIELDS + (_FINGERPRINT_FIELDS if isinstance(message, StepRecord) else ()):
                if (text := getattr(message, field, "")).startswith(ENCODED_MARK):
                    setattr(message, field, self.decode(text))
            if undoing := getattr(message, "undoing", None):
                self.decode_values([undoing])

    def encode_jobs(self, jobs: Iterable[EnqueueRequest], seed: str = "", parent: Owner | None = None) -> None:
        """Encodes new jobs. They inherit the tags of `parent`."""
        for i, job in enumerate(jobs):
            tags = job.tags_json
            if parent and parent.tags_json:
                tags = json.dumps(json.loads(parent.tags_json) | json.loads(tags or "{}"))
            self.encode_values(job, Owner(job.queue, tags), job.request_id or (seed and f"{seed}/{i}"))

    def encode_callback(self, batch: Any, seed: str) -> None:
        """Encodes the payload of a batch's callback."""
        owner = Owner(batch.callback_queue, batch.callback_options.tags_json)
        self.encode_values(batch, owner, seed, ["callback_payload_json"])

    def encode_start(self, start: StepStart, owner: Owner) -> None:
        """A fingerprint would let anyone guess a short input. That of a wait comes from texts that stay readable."""
        self.encode_jobs([start.child, start.undo], parent=owner)
        if not start.HasField("wait"):
            self.encode_values(start, owner, fields=_FINGERPRINT_FIELDS)


def _failure(what: str, why: object) -> CorvoError:
    return error_of(f"{what}: {why}", reason="CODEC_FAILED", code="failed_precondition")
