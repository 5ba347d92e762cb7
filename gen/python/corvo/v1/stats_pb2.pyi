import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import job_pb2 as _job_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetThroughputRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class GetThroughputResponse(_message.Message):
    __slots__ = ("minutes", "log_index")
    MINUTES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    minutes: _containers.RepeatedCompositeFieldContainer[ThroughputMinute]
    log_index: int
    def __init__(self, minutes: _Optional[_Iterable[_Union[ThroughputMinute, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class ThroughputMinute(_message.Message):
    __slots__ = ("minute", "enqueued", "completed", "failed")
    MINUTE_FIELD_NUMBER: _ClassVar[int]
    ENQUEUED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    minute: str
    enqueued: int
    completed: int
    failed: int
    def __init__(self, minute: _Optional[str] = ..., enqueued: _Optional[int] = ..., completed: _Optional[int] = ..., failed: _Optional[int] = ...) -> None: ...

class GetStatsRequest(_message.Message):
    __slots__ = ("queue", "to", "run_times", "min_index")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMES_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    queue: str
    to: _timestamp_pb2.Timestamp
    run_times: bool
    min_index: int
    def __init__(self, queue: _Optional[str] = ..., to: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., run_times: _Optional[bool] = ..., min_index: _Optional[int] = ..., **kwargs) -> None: ...

class GetStatsResponse(_message.Message):
    __slots__ = ("points", "bounds_ms", "oldest_pending_ms", "run_times", "log_index")
    POINTS_FIELD_NUMBER: _ClassVar[int]
    BOUNDS_MS_FIELD_NUMBER: _ClassVar[int]
    OLDEST_PENDING_MS_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    points: _containers.RepeatedCompositeFieldContainer[StatsPoint]
    bounds_ms: _containers.RepeatedScalarFieldContainer[int]
    oldest_pending_ms: int
    run_times: RunTimes
    log_index: int
    def __init__(self, points: _Optional[_Iterable[_Union[StatsPoint, _Mapping]]] = ..., bounds_ms: _Optional[_Iterable[int]] = ..., oldest_pending_ms: _Optional[int] = ..., run_times: _Optional[_Union[RunTimes, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...

class RunTimes(_message.Message):
    __slots__ = ("jobs", "median_ms", "p95_ms")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    MEDIAN_MS_FIELD_NUMBER: _ClassVar[int]
    P95_MS_FIELD_NUMBER: _ClassVar[int]
    jobs: int
    median_ms: int
    p95_ms: int
    def __init__(self, jobs: _Optional[int] = ..., median_ms: _Optional[int] = ..., p95_ms: _Optional[int] = ...) -> None: ...

class StatsPoint(_message.Message):
    __slots__ = ("at", "seconds", "enqueued", "started", "completed", "failed", "dead", "cancelled", "pending", "active", "held", "retrying", "scheduled", "waiting", "rolling_back", "parked", "wait", "run")
    AT_FIELD_NUMBER: _ClassVar[int]
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    ENQUEUED_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    ROLLING_BACK_FIELD_NUMBER: _ClassVar[int]
    PARKED_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    at: _timestamp_pb2.Timestamp
    seconds: int
    enqueued: int
    started: int
    completed: int
    failed: int
    dead: int
    cancelled: int
    pending: int
    active: int
    held: int
    retrying: int
    scheduled: int
    waiting: int
    rolling_back: int
    parked: int
    wait: _containers.RepeatedScalarFieldContainer[int]
    run: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., seconds: _Optional[int] = ..., enqueued: _Optional[int] = ..., started: _Optional[int] = ..., completed: _Optional[int] = ..., failed: _Optional[int] = ..., dead: _Optional[int] = ..., cancelled: _Optional[int] = ..., pending: _Optional[int] = ..., active: _Optional[int] = ..., held: _Optional[int] = ..., retrying: _Optional[int] = ..., scheduled: _Optional[int] = ..., waiting: _Optional[int] = ..., rolling_back: _Optional[int] = ..., parked: _Optional[int] = ..., wait: _Optional[_Iterable[int]] = ..., run: _Optional[_Iterable[int]] = ...) -> None: ...

class ListErrorGroupsRequest(_message.Message):
    __slots__ = ("queue", "limit", "offset", "ids", "min_index")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    queue: str
    limit: int
    offset: int
    ids: _containers.RepeatedScalarFieldContainer[str]
    min_index: int
    def __init__(self, queue: _Optional[str] = ..., limit: _Optional[int] = ..., offset: _Optional[int] = ..., ids: _Optional[_Iterable[str]] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListErrorGroupsResponse(_message.Message):
    __slots__ = ("groups", "total", "log_index")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[ErrorGroup]
    total: int
    log_index: int
    def __init__(self, groups: _Optional[_Iterable[_Union[ErrorGroup, _Mapping]]] = ..., total: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...

class ErrorGroup(_message.Message):
    __slots__ = ("id", "queue", "words", "sample", "failures", "dead", "first_at", "last_at", "last_job_id", "trend", "state", "note", "kind", "step", "error_type")
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    SAMPLE_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    FIRST_AT_FIELD_NUMBER: _ClassVar[int]
    LAST_AT_FIELD_NUMBER: _ClassVar[int]
    LAST_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    TREND_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
    id: str
    queue: str
    words: str
    sample: str
    failures: int
    dead: int
    first_at: _timestamp_pb2.Timestamp
    last_at: _timestamp_pb2.Timestamp
    last_job_id: str
    trend: _containers.RepeatedScalarFieldContainer[int]
    state: str
    note: str
    kind: _job_pb2.FailureKind
    step: str
    error_type: str
    def __init__(self, id: _Optional[str] = ..., queue: _Optional[str] = ..., words: _Optional[str] = ..., sample: _Optional[str] = ..., failures: _Optional[int] = ..., dead: _Optional[int] = ..., first_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_job_id: _Optional[str] = ..., trend: _Optional[_Iterable[int]] = ..., state: _Optional[str] = ..., note: _Optional[str] = ..., kind: _Optional[_Union[_job_pb2.FailureKind, str]] = ..., step: _Optional[str] = ..., error_type: _Optional[str] = ...) -> None: ...

class CompareErrorGroupRequest(_message.Message):
    __slots__ = ("id", "min_index")
    ID_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    id: str
    min_index: int
    def __init__(self, id: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class CompareErrorGroupResponse(_message.Message):
    __slots__ = ("facts", "failed", "completed", "log_index")
    FACTS_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    facts: _containers.RepeatedCompositeFieldContainer[ErrorFact]
    failed: int
    completed: int
    log_index: int
    def __init__(self, facts: _Optional[_Iterable[_Union[ErrorFact, _Mapping]]] = ..., failed: _Optional[int] = ..., completed: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...

class ErrorFact(_message.Message):
    __slots__ = ("name", "value", "failed", "completed")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    failed: float
    completed: float
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ..., failed: _Optional[float] = ..., completed: _Optional[float] = ...) -> None: ...

class SetErrorGroupRequest(_message.Message):
    __slots__ = ("id", "state", "note", "request_id", "validate_only")
    ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    id: str
    state: str
    note: str
    request_id: str
    validate_only: bool
    def __init__(self, id: _Optional[str] = ..., state: _Optional[str] = ..., note: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetErrorGroupResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...
