from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class ErrorGroupText(_message.Message):
    __slots__ = ("queue", "words", "sample", "note", "kind")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    SAMPLE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    queue: str
    words: str
    sample: str
    note: str
    kind: int
    def __init__(self, queue: _Optional[str] = ..., words: _Optional[str] = ..., sample: _Optional[str] = ..., note: _Optional[str] = ..., kind: _Optional[int] = ...) -> None: ...
