import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import explain_pb2 as _explain_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WaitKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WAIT_KIND_UNSPECIFIED: _ClassVar[WaitKind]
    WAIT_KIND_SIGNAL: _ClassVar[WaitKind]
    WAIT_KIND_SLEEP: _ClassVar[WaitKind]
    WAIT_KIND_QUESTION: _ClassVar[WaitKind]
    WAIT_KIND_CHILD: _ClassVar[WaitKind]
    WAIT_KIND_RACE: _ClassVar[WaitKind]
    WAIT_KIND_ATTEMPT: _ClassVar[WaitKind]
WAIT_KIND_UNSPECIFIED: WaitKind
WAIT_KIND_SIGNAL: WaitKind
WAIT_KIND_SLEEP: WaitKind
WAIT_KIND_QUESTION: WaitKind
WAIT_KIND_CHILD: WaitKind
WAIT_KIND_RACE: WaitKind
WAIT_KIND_ATTEMPT: WaitKind

class Queue(_message.Message):
    __slots__ = ("name", "paused", "max_concurrency", "rate_limit", "rate_window_ms", "created_at", "pending", "active", "held", "completed", "dead", "scheduled", "retrying", "cancelled", "enqueued", "failed", "oldest_pending_at", "max_depth", "in_per_second", "out_per_second", "workers", "why", "trend", "max_group_depth", "ageing_ms", "retention", "text_index", "unfinished_bytes", "finished_bytes", "waiting", "rolling_back", "parked", "paused_by_pattern", "version", "pause_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    MAX_CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    RATE_WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    ENQUEUED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    OLDEST_PENDING_AT_FIELD_NUMBER: _ClassVar[int]
    MAX_DEPTH_FIELD_NUMBER: _ClassVar[int]
    IN_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    OUT_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    WHY_FIELD_NUMBER: _ClassVar[int]
    TREND_FIELD_NUMBER: _ClassVar[int]
    MAX_GROUP_DEPTH_FIELD_NUMBER: _ClassVar[int]
    AGEING_MS_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    TEXT_INDEX_FIELD_NUMBER: _ClassVar[int]
    UNFINISHED_BYTES_FIELD_NUMBER: _ClassVar[int]
    FINISHED_BYTES_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    ROLLING_BACK_FIELD_NUMBER: _ClassVar[int]
    PARKED_FIELD_NUMBER: _ClassVar[int]
    PAUSED_BY_PATTERN_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    paused: bool
    max_concurrency: int
    rate_limit: int
    rate_window_ms: int
    created_at: _timestamp_pb2.Timestamp
    pending: int
    active: int
    held: int
    completed: int
    dead: int
    scheduled: int
    retrying: int
    cancelled: int
    enqueued: int
    failed: int
    oldest_pending_at: _timestamp_pb2.Timestamp
    max_depth: int
    in_per_second: float
    out_per_second: float
    workers: int
    why: _explain_pb2.ExplainReason
    trend: _containers.RepeatedScalarFieldContainer[int]
    max_group_depth: int
    ageing_ms: int
    retention: Retention
    text_index: bool
    unfinished_bytes: int
    finished_bytes: int
    waiting: int
    rolling_back: int
    parked: int
    paused_by_pattern: str
    version: str
    pause_id: str
    def __init__(self, name: _Optional[str] = ..., paused: _Optional[bool] = ..., max_concurrency: _Optional[int] = ..., rate_limit: _Optional[int] = ..., rate_window_ms: _Optional[int] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., pending: _Optional[int] = ..., active: _Optional[int] = ..., held: _Optional[int] = ..., completed: _Optional[int] = ..., dead: _Optional[int] = ..., scheduled: _Optional[int] = ..., retrying: _Optional[int] = ..., cancelled: _Optional[int] = ..., enqueued: _Optional[int] = ..., failed: _Optional[int] = ..., oldest_pending_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., max_depth: _Optional[int] = ..., in_per_second: _Optional[float] = ..., out_per_second: _Optional[float] = ..., workers: _Optional[int] = ..., why: _Optional[_Union[_explain_pb2.ExplainReason, _Mapping]] = ..., trend: _Optional[_Iterable[int]] = ..., max_group_depth: _Optional[int] = ..., ageing_ms: _Optional[int] = ..., retention: _Optional[_Union[Retention, _Mapping]] = ..., text_index: _Optional[bool] = ..., unfinished_bytes: _Optional[int] = ..., finished_bytes: _Optional[int] = ..., waiting: _Optional[int] = ..., rolling_back: _Optional[int] = ..., parked: _Optional[int] = ..., paused_by_pattern: _Optional[str] = ..., version: _Optional[str] = ..., pause_id: _Optional[str] = ...) -> None: ...

class AwaitedStep(_message.Message):
    __slots__ = ("name", "waiting_for")
    NAME_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    name: str
    waiting_for: WaitKind
    def __init__(self, name: _Optional[str] = ..., waiting_for: _Optional[_Union[WaitKind, str]] = ...) -> None: ...

class WaitingStep(_message.Message):
    __slots__ = ("queue", "step", "waiting_for", "jobs", "longest_wait_ms", "median_wait_ms")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    LONGEST_WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    MEDIAN_WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    step: str
    waiting_for: WaitKind
    jobs: int
    longest_wait_ms: int
    median_wait_ms: int
    def __init__(self, queue: _Optional[str] = ..., step: _Optional[str] = ..., waiting_for: _Optional[_Union[WaitKind, str]] = ..., jobs: _Optional[int] = ..., longest_wait_ms: _Optional[int] = ..., median_wait_ms: _Optional[int] = ...) -> None: ...

class ListWaitingStepsRequest(_message.Message):
    __slots__ = ("queue", "limit", "min_index")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    queue: str
    limit: int
    min_index: int
    def __init__(self, queue: _Optional[str] = ..., limit: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListWaitingStepsResponse(_message.Message):
    __slots__ = ("steps", "jobs", "omitted", "log_index")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    OMITTED_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[WaitingStep]
    jobs: int
    omitted: int
    log_index: int
    def __init__(self, steps: _Optional[_Iterable[_Union[WaitingStep, _Mapping]]] = ..., jobs: _Optional[int] = ..., omitted: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...

class Retention(_message.Message):
    __slots__ = ("completed_ms", "dead_ms", "cancelled_ms", "max_bytes")
    COMPLETED_MS_FIELD_NUMBER: _ClassVar[int]
    DEAD_MS_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    completed_ms: int
    dead_ms: int
    cancelled_ms: int
    max_bytes: int
    def __init__(self, completed_ms: _Optional[int] = ..., dead_ms: _Optional[int] = ..., cancelled_ms: _Optional[int] = ..., max_bytes: _Optional[int] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ("trend", "min_index", "pattern")
    TREND_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    trend: bool
    min_index: int
    pattern: str
    def __init__(self, trend: _Optional[bool] = ..., min_index: _Optional[int] = ..., pattern: _Optional[str] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ("queues", "log_index")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[Queue]
    log_index: int
    def __init__(self, queues: _Optional[_Iterable[_Union[Queue, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class GetQueueRequest(_message.Message):
    __slots__ = ("name", "trend", "min_index")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TREND_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    name: str
    trend: bool
    min_index: int
    def __init__(self, name: _Optional[str] = ..., trend: _Optional[bool] = ..., min_index: _Optional[int] = ...) -> None: ...

class GetQueueResponse(_message.Message):
    __slots__ = ("queue", "log_index")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    queue: Queue
    log_index: int
    def __init__(self, queue: _Optional[_Union[Queue, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...

class PauseQueueRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only", "note")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    note: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., note: _Optional[str] = ...) -> None: ...

class PauseQueueResponse(_message.Message):
    __slots__ = ("status", "pause_id")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    status: str
    pause_id: str
    def __init__(self, status: _Optional[str] = ..., pause_id: _Optional[str] = ...) -> None: ...

class ResumeQueueRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only", "pause_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    pause_id: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., pause_id: _Optional[str] = ...) -> None: ...

class ResumeQueueResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class DrainQueueRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DrainQueueResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ClearQueueRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only", "include_workflows", "keep_delayed", "token")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    KEEP_DELAYED_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    include_workflows: bool
    keep_delayed: bool
    token: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., include_workflows: _Optional[bool] = ..., keep_delayed: _Optional[bool] = ..., token: _Optional[str] = ...) -> None: ...

class ClearQueueResponse(_message.Message):
    __slots__ = ("status", "kept", "would_delete", "deleted", "token")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    WOULD_DELETE_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    status: str
    kept: int
    would_delete: int
    deleted: int
    token: str
    def __init__(self, status: _Optional[str] = ..., kept: _Optional[int] = ..., would_delete: _Optional[int] = ..., deleted: _Optional[int] = ..., token: _Optional[str] = ...) -> None: ...

class DestroyQueueRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only", "token")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    token: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., token: _Optional[str] = ...) -> None: ...

class DestroyQueueResponse(_message.Message):
    __slots__ = ("status", "would_delete", "token")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    WOULD_DELETE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    status: str
    would_delete: int
    token: str
    def __init__(self, status: _Optional[str] = ..., would_delete: _Optional[int] = ..., token: _Optional[str] = ...) -> None: ...

class SetConcurrencyRequest(_message.Message):
    __slots__ = ("name", "max", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    max: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., max: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetConcurrencyResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class SetDepthLimitRequest(_message.Message):
    __slots__ = ("name", "max", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    max: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., max: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetDepthLimitResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class SetThrottleRequest(_message.Message):
    __slots__ = ("name", "rate", "window_ms", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    rate: int
    window_ms: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., rate: _Optional[int] = ..., window_ms: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetThrottleResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class RemoveThrottleRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class RemoveThrottleResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class CountQueuesRequest(_message.Message):
    __slots__ = ("pattern", "min_index")
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    pattern: str
    min_index: int
    def __init__(self, pattern: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class CountQueuesResponse(_message.Message):
    __slots__ = ("matched", "paused", "paused_patterns", "pending", "active", "held", "scheduled", "retrying", "completed", "dead", "cancelled", "waiting", "rolling_back", "parked", "log_index")
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    PAUSED_PATTERNS_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    ROLLING_BACK_FIELD_NUMBER: _ClassVar[int]
    PARKED_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    matched: int
    paused: int
    paused_patterns: _containers.RepeatedScalarFieldContainer[str]
    pending: int
    active: int
    held: int
    scheduled: int
    retrying: int
    completed: int
    dead: int
    cancelled: int
    waiting: int
    rolling_back: int
    parked: int
    log_index: int
    def __init__(self, matched: _Optional[int] = ..., paused: _Optional[int] = ..., paused_patterns: _Optional[_Iterable[str]] = ..., pending: _Optional[int] = ..., active: _Optional[int] = ..., held: _Optional[int] = ..., scheduled: _Optional[int] = ..., retrying: _Optional[int] = ..., completed: _Optional[int] = ..., dead: _Optional[int] = ..., cancelled: _Optional[int] = ..., waiting: _Optional[int] = ..., rolling_back: _Optional[int] = ..., parked: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...

class PauseQueuesRequest(_message.Message):
    __slots__ = ("pattern", "request_id", "validate_only", "note")
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    pattern: str
    request_id: str
    validate_only: bool
    note: str
    def __init__(self, pattern: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., note: _Optional[str] = ...) -> None: ...

class PauseQueuesResponse(_message.Message):
    __slots__ = ("matched", "pause_id")
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    matched: int
    pause_id: str
    def __init__(self, matched: _Optional[int] = ..., pause_id: _Optional[str] = ...) -> None: ...

class ResumeQueuesRequest(_message.Message):
    __slots__ = ("pattern", "request_id", "validate_only", "pause_id")
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    pattern: str
    request_id: str
    validate_only: bool
    pause_id: str
    def __init__(self, pattern: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., pause_id: _Optional[str] = ...) -> None: ...

class ResumeQueuesResponse(_message.Message):
    __slots__ = ("matched", "still_paused")
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    STILL_PAUSED_FIELD_NUMBER: _ClassVar[int]
    matched: int
    still_paused: int
    def __init__(self, matched: _Optional[int] = ..., still_paused: _Optional[int] = ...) -> None: ...

class ClearQueuesRequest(_message.Message):
    __slots__ = ("pattern", "confirm", "request_id", "validate_only", "include_workflows", "keep_delayed", "token")
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    KEEP_DELAYED_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    pattern: str
    confirm: str
    request_id: str
    validate_only: bool
    include_workflows: bool
    keep_delayed: bool
    token: str
    def __init__(self, pattern: _Optional[str] = ..., confirm: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., include_workflows: _Optional[bool] = ..., keep_delayed: _Optional[bool] = ..., token: _Optional[str] = ...) -> None: ...

class ClearQueuesResponse(_message.Message):
    __slots__ = ("matched", "kept", "would_delete", "deleted", "token")
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    WOULD_DELETE_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    matched: int
    kept: int
    would_delete: int
    deleted: int
    token: str
    def __init__(self, matched: _Optional[int] = ..., kept: _Optional[int] = ..., would_delete: _Optional[int] = ..., deleted: _Optional[int] = ..., token: _Optional[str] = ...) -> None: ...

class DestroyQueuesRequest(_message.Message):
    __slots__ = ("pattern", "confirm", "request_id", "validate_only")
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    pattern: str
    confirm: str
    request_id: str
    validate_only: bool
    def __init__(self, pattern: _Optional[str] = ..., confirm: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DestroyQueuesResponse(_message.Message):
    __slots__ = ("matched",)
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    matched: int
    def __init__(self, matched: _Optional[int] = ...) -> None: ...
