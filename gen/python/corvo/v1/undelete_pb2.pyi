from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import job_pb2 as _job_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BackedUpJob(_message.Message):
    __slots__ = ("job_id", "queue", "state", "ended_ms")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    queue: str
    state: _job_pb2.JobState
    ended_ms: int
    def __init__(self, job_id: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[_job_pb2.JobState, str]] = ..., ended_ms: _Optional[int] = ...) -> None: ...

class FindMissingJobsRequest(_message.Message):
    __slots__ = ("jobs", "min_index")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[BackedUpJob]
    min_index: int
    def __init__(self, jobs: _Optional[_Iterable[_Union[BackedUpJob, _Mapping]]] = ..., min_index: _Optional[int] = ...) -> None: ...

class FindMissingJobsResponse(_message.Message):
    __slots__ = ("missing", "expired", "cluster_id", "shard_log_indexes", "former_cluster_ids", "log_index")
    MISSING_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_LOG_INDEXES_FIELD_NUMBER: _ClassVar[int]
    FORMER_CLUSTER_IDS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    missing: _containers.RepeatedScalarFieldContainer[int]
    expired: _containers.RepeatedScalarFieldContainer[int]
    cluster_id: str
    shard_log_indexes: _containers.RepeatedScalarFieldContainer[int]
    former_cluster_ids: _containers.RepeatedScalarFieldContainer[str]
    log_index: int
    def __init__(self, missing: _Optional[_Iterable[int]] = ..., expired: _Optional[_Iterable[int]] = ..., cluster_id: _Optional[str] = ..., shard_log_indexes: _Optional[_Iterable[int]] = ..., former_cluster_ids: _Optional[_Iterable[str]] = ..., log_index: _Optional[int] = ...) -> None: ...

class UndeleteJobsRequest(_message.Message):
    __slots__ = ("copies", "request_id", "validate_only")
    COPIES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    copies: _containers.RepeatedScalarFieldContainer[bytes]
    request_id: str
    validate_only: bool
    def __init__(self, copies: _Optional[_Iterable[bytes]] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class UndeletedJob(_message.Message):
    __slots__ = ("job_id", "state", "notes")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    state: str
    notes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, job_id: _Optional[str] = ..., state: _Optional[str] = ..., notes: _Optional[_Iterable[str]] = ...) -> None: ...

class UndeleteJobsResponse(_message.Message):
    __slots__ = ("handled", "jobs")
    HANDLED_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    handled: int
    jobs: _containers.RepeatedCompositeFieldContainer[UndeletedJob]
    def __init__(self, handled: _Optional[int] = ..., jobs: _Optional[_Iterable[_Union[UndeletedJob, _Mapping]]] = ...) -> None: ...
