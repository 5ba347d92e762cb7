from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class OutputTail(_message.Message):
    __slots__ = ("sealed_seq", "last_seq", "block_bytes", "fence", "received", "entries")
    SEALED_SEQ_FIELD_NUMBER: _ClassVar[int]
    LAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    BLOCK_BYTES_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    sealed_seq: int
    last_seq: int
    block_bytes: int
    fence: int
    received: int
    entries: bytes
    def __init__(self, sealed_seq: _Optional[int] = ..., last_seq: _Optional[int] = ..., block_bytes: _Optional[int] = ..., fence: _Optional[int] = ..., received: _Optional[int] = ..., entries: _Optional[bytes] = ...) -> None: ...

class OutputBlock(_message.Message):
    __slots__ = ("last_seq", "entries")
    LAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    last_seq: int
    entries: bytes
    def __init__(self, last_seq: _Optional[int] = ..., entries: _Optional[bytes] = ...) -> None: ...
