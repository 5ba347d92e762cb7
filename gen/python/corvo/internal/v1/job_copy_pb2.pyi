from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class JobCopy(_message.Message):
    __slots__ = ("record", "values", "due_ms", "expire_ms", "suspicion", "unmet_dependencies", "sequence_position", "workflow_jobs")
    RECORD_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_MS_FIELD_NUMBER: _ClassVar[int]
    SUSPICION_FIELD_NUMBER: _ClassVar[int]
    UNMET_DEPENDENCIES_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_POSITION_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_JOBS_FIELD_NUMBER: _ClassVar[int]
    record: bytes
    values: _containers.RepeatedScalarFieldContainer[bytes]
    due_ms: float
    expire_ms: float
    suspicion: int
    unmet_dependencies: _containers.RepeatedScalarFieldContainer[bytes]
    sequence_position: float
    workflow_jobs: int
    def __init__(self, record: _Optional[bytes] = ..., values: _Optional[_Iterable[bytes]] = ..., due_ms: _Optional[float] = ..., expire_ms: _Optional[float] = ..., suspicion: _Optional[int] = ..., unmet_dependencies: _Optional[_Iterable[bytes]] = ..., sequence_position: _Optional[float] = ..., workflow_jobs: _Optional[int] = ...) -> None: ...
