from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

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

class RegroupErrorsCommand(_message.Message):
    __slots__ = ("groups",)
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[StoredErrors]
    def __init__(self, groups: _Optional[_Iterable[_Union[StoredErrors, _Mapping]]] = ...) -> None: ...

class StoredErrors(_message.Message):
    __slots__ = ("id", "queue", "kind", "jobs", "dead", "first_ms", "last_ms", "last_seq", "last_created_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    FIRST_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    LAST_CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    id: str
    queue: str
    kind: int
    jobs: float
    dead: float
    first_ms: float
    last_ms: float
    last_seq: float
    last_created_ms: float
    def __init__(self, id: _Optional[str] = ..., queue: _Optional[str] = ..., kind: _Optional[int] = ..., jobs: _Optional[float] = ..., dead: _Optional[float] = ..., first_ms: _Optional[float] = ..., last_ms: _Optional[float] = ..., last_seq: _Optional[float] = ..., last_created_ms: _Optional[float] = ...) -> None: ...
