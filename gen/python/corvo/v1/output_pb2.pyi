import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import worker_pb2 as _worker_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OutputKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTPUT_KIND_UNSPECIFIED: _ClassVar[OutputKind]
    OUTPUT_KIND_LOG: _ClassVar[OutputKind]
    OUTPUT_KIND_TEXT: _ClassVar[OutputKind]
    OUTPUT_KIND_DATA: _ClassVar[OutputKind]
    OUTPUT_KIND_PROGRESS: _ClassVar[OutputKind]
    OUTPUT_KIND_QUESTION: _ClassVar[OutputKind]
    OUTPUT_KIND_END: _ClassVar[OutputKind]
    OUTPUT_KIND_GAP: _ClassVar[OutputKind]
OUTPUT_KIND_UNSPECIFIED: OutputKind
OUTPUT_KIND_LOG: OutputKind
OUTPUT_KIND_TEXT: OutputKind
OUTPUT_KIND_DATA: OutputKind
OUTPUT_KIND_PROGRESS: OutputKind
OUTPUT_KIND_QUESTION: OutputKind
OUTPUT_KIND_END: OutputKind
OUTPUT_KIND_GAP: OutputKind

class OutputEntry(_message.Message):
    __slots__ = ("seq", "kind", "at", "attempt", "step", "text", "data_json", "level", "reset", "state", "hold_id")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    DATA_JSON_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    RESET_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    HOLD_ID_FIELD_NUMBER: _ClassVar[int]
    seq: int
    kind: OutputKind
    at: _timestamp_pb2.Timestamp
    attempt: int
    step: str
    text: str
    data_json: str
    level: str
    reset: bool
    state: str
    hold_id: str
    def __init__(self, seq: _Optional[int] = ..., kind: _Optional[_Union[OutputKind, str]] = ..., at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempt: _Optional[int] = ..., step: _Optional[str] = ..., text: _Optional[str] = ..., data_json: _Optional[str] = ..., level: _Optional[str] = ..., reset: _Optional[bool] = ..., state: _Optional[str] = ..., hold_id: _Optional[str] = ...) -> None: ...

class OutputChunk(_message.Message):
    __slots__ = ("job_id", "fence", "offset", "entries")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    fence: int
    offset: int
    entries: _containers.RepeatedCompositeFieldContainer[OutputEntry]
    def __init__(self, job_id: _Optional[str] = ..., fence: _Optional[int] = ..., offset: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[OutputEntry, _Mapping]]] = ...) -> None: ...

class AppendOutputRequest(_message.Message):
    __slots__ = ("chunks", "validate_only")
    CHUNKS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    chunks: _containers.RepeatedCompositeFieldContainer[OutputChunk]
    validate_only: bool
    def __init__(self, chunks: _Optional[_Iterable[_Union[OutputChunk, _Mapping]]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class OutputChunkResult(_message.Message):
    __slots__ = ("error",)
    ERROR_FIELD_NUMBER: _ClassVar[int]
    error: _worker_pb2.FrameError
    def __init__(self, error: _Optional[_Union[_worker_pb2.FrameError, _Mapping]] = ...) -> None: ...

class AppendOutputResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[OutputChunkResult]
    def __init__(self, results: _Optional[_Iterable[_Union[OutputChunkResult, _Mapping]]] = ...) -> None: ...

class ReadOutputRequest(_message.Message):
    __slots__ = ("job_id", "after", "follow")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    after: int
    follow: bool
    def __init__(self, job_id: _Optional[str] = ..., after: _Optional[int] = ..., follow: _Optional[bool] = ...) -> None: ...

class ReadOutputResponse(_message.Message):
    __slots__ = ("entries",)
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[OutputEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[OutputEntry, _Mapping]]] = ...) -> None: ...

class CreateJobTokenRequest(_message.Message):
    __slots__ = ("job_id", "ttl_ms", "logs", "questions", "signals", "min_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    LOGS_FIELD_NUMBER: _ClassVar[int]
    QUESTIONS_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    ttl_ms: int
    logs: bool
    questions: bool
    signals: _containers.RepeatedScalarFieldContainer[str]
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., ttl_ms: _Optional[int] = ..., logs: _Optional[bool] = ..., questions: _Optional[bool] = ..., signals: _Optional[_Iterable[str]] = ..., min_index: _Optional[int] = ...) -> None: ...

class CreateJobTokenResponse(_message.Message):
    __slots__ = ("token", "expires_at", "log_index")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    token: str
    expires_at: _timestamp_pb2.Timestamp
    log_index: int
    def __init__(self, token: _Optional[str] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...
