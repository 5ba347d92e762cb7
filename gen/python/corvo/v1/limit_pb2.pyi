import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LimitKeyState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LIMIT_KEY_STATE_UNSPECIFIED: _ClassVar[LimitKeyState]
    LIMIT_KEY_STATE_OPEN: _ClassVar[LimitKeyState]
    LIMIT_KEY_STATE_FULL: _ClassVar[LimitKeyState]
    LIMIT_KEY_STATE_RATE_LIMITED: _ClassVar[LimitKeyState]
    LIMIT_KEY_STATE_PAUSED: _ClassVar[LimitKeyState]
    LIMIT_KEY_STATE_TRIPPED: _ClassVar[LimitKeyState]
LIMIT_KEY_STATE_UNSPECIFIED: LimitKeyState
LIMIT_KEY_STATE_OPEN: LimitKeyState
LIMIT_KEY_STATE_FULL: LimitKeyState
LIMIT_KEY_STATE_RATE_LIMITED: LimitKeyState
LIMIT_KEY_STATE_PAUSED: LimitKeyState
LIMIT_KEY_STATE_TRIPPED: LimitKeyState

class Limit(_message.Message):
    __slots__ = ("name", "queues", "concurrency", "rate", "period_ms", "burst", "units_used", "pending", "open_keys", "full_keys", "paused_keys", "starts", "burst_is_set", "patterns", "breaker", "breaker_failures", "breaker_give_up_ms", "tripped_keys", "version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    UNITS_USED_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    OPEN_KEYS_FIELD_NUMBER: _ClassVar[int]
    FULL_KEYS_FIELD_NUMBER: _ClassVar[int]
    PAUSED_KEYS_FIELD_NUMBER: _ClassVar[int]
    STARTS_FIELD_NUMBER: _ClassVar[int]
    BURST_IS_SET_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FAILURES_FIELD_NUMBER: _ClassVar[int]
    BREAKER_GIVE_UP_MS_FIELD_NUMBER: _ClassVar[int]
    TRIPPED_KEYS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    queues: _containers.RepeatedScalarFieldContainer[str]
    concurrency: int
    rate: int
    period_ms: int
    burst: int
    units_used: int
    pending: int
    open_keys: int
    full_keys: int
    paused_keys: int
    starts: int
    burst_is_set: bool
    patterns: _containers.RepeatedScalarFieldContainer[str]
    breaker: bool
    breaker_failures: int
    breaker_give_up_ms: int
    tripped_keys: int
    version: str
    def __init__(self, name: _Optional[str] = ..., queues: _Optional[_Iterable[str]] = ..., concurrency: _Optional[int] = ..., rate: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ..., units_used: _Optional[int] = ..., pending: _Optional[int] = ..., open_keys: _Optional[int] = ..., full_keys: _Optional[int] = ..., paused_keys: _Optional[int] = ..., starts: _Optional[int] = ..., burst_is_set: _Optional[bool] = ..., patterns: _Optional[_Iterable[str]] = ..., breaker: _Optional[bool] = ..., breaker_failures: _Optional[int] = ..., breaker_give_up_ms: _Optional[int] = ..., tripped_keys: _Optional[int] = ..., version: _Optional[str] = ...) -> None: ...

class LimitKey(_message.Message):
    __slots__ = ("key", "state", "concurrency", "rate", "period_ms", "burst", "overridden", "units_used", "pending", "opens_at", "holders", "own", "breaker", "version", "pause_id", "paused_by", "paused_at")
    KEY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    OVERRIDDEN_FIELD_NUMBER: _ClassVar[int]
    UNITS_USED_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    OPENS_AT_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    PAUSED_BY_FIELD_NUMBER: _ClassVar[int]
    PAUSED_AT_FIELD_NUMBER: _ClassVar[int]
    key: str
    state: LimitKeyState
    concurrency: int
    rate: int
    period_ms: int
    burst: int
    overridden: bool
    units_used: int
    pending: int
    opens_at: _timestamp_pb2.Timestamp
    holders: _containers.RepeatedCompositeFieldContainer[LimitHolder]
    own: LimitOverride
    breaker: BreakerStatus
    version: str
    pause_id: str
    paused_by: str
    paused_at: _timestamp_pb2.Timestamp
    def __init__(self, key: _Optional[str] = ..., state: _Optional[_Union[LimitKeyState, str]] = ..., concurrency: _Optional[int] = ..., rate: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ..., overridden: _Optional[bool] = ..., units_used: _Optional[int] = ..., pending: _Optional[int] = ..., opens_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., holders: _Optional[_Iterable[_Union[LimitHolder, _Mapping]]] = ..., own: _Optional[_Union[LimitOverride, _Mapping]] = ..., breaker: _Optional[_Union[BreakerStatus, _Mapping]] = ..., version: _Optional[str] = ..., pause_id: _Optional[str] = ..., paused_by: _Optional[str] = ..., paused_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class BreakerStatus(_message.Message):
    __slots__ = ("failures", "tripped_at", "error", "next_probe_at", "probes", "gives_up_at", "recovery_units")
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    TRIPPED_AT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    NEXT_PROBE_AT_FIELD_NUMBER: _ClassVar[int]
    PROBES_FIELD_NUMBER: _ClassVar[int]
    GIVES_UP_AT_FIELD_NUMBER: _ClassVar[int]
    RECOVERY_UNITS_FIELD_NUMBER: _ClassVar[int]
    failures: int
    tripped_at: _timestamp_pb2.Timestamp
    error: str
    next_probe_at: _timestamp_pb2.Timestamp
    probes: int
    gives_up_at: _timestamp_pb2.Timestamp
    recovery_units: int
    def __init__(self, failures: _Optional[int] = ..., tripped_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[str] = ..., next_probe_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., probes: _Optional[int] = ..., gives_up_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., recovery_units: _Optional[int] = ...) -> None: ...

class LimitOverride(_message.Message):
    __slots__ = ("concurrency", "rate", "period_ms", "burst")
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    concurrency: int
    rate: int
    period_ms: int
    burst: int
    def __init__(self, concurrency: _Optional[int] = ..., rate: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ...) -> None: ...

class LimitHolder(_message.Message):
    __slots__ = ("job_id", "queue", "worker_id", "cost")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    queue: str
    worker_id: str
    cost: int
    def __init__(self, job_id: _Optional[str] = ..., queue: _Optional[str] = ..., worker_id: _Optional[str] = ..., cost: _Optional[int] = ...) -> None: ...

class PutLimitRequest(_message.Message):
    __slots__ = ("name", "queues", "concurrency", "rate", "period_ms", "burst", "request_id", "validate_only", "patterns", "breaker", "breaker_failures", "breaker_give_up_ms", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FAILURES_FIELD_NUMBER: _ClassVar[int]
    BREAKER_GIVE_UP_MS_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    queues: _containers.RepeatedScalarFieldContainer[str]
    concurrency: int
    rate: int
    period_ms: int
    burst: int
    request_id: str
    validate_only: bool
    patterns: _containers.RepeatedScalarFieldContainer[str]
    breaker: bool
    breaker_failures: int
    breaker_give_up_ms: int
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., queues: _Optional[_Iterable[str]] = ..., concurrency: _Optional[int] = ..., rate: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., patterns: _Optional[_Iterable[str]] = ..., breaker: _Optional[bool] = ..., breaker_failures: _Optional[int] = ..., breaker_give_up_ms: _Optional[int] = ..., expected_version: _Optional[str] = ...) -> None: ...

class PutLimitResponse(_message.Message):
    __slots__ = ("limit",)
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    limit: Limit
    def __init__(self, limit: _Optional[_Union[Limit, _Mapping]] = ...) -> None: ...

class GetLimitRequest(_message.Message):
    __slots__ = ("name", "min_index")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    name: str
    min_index: int
    def __init__(self, name: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class GetLimitResponse(_message.Message):
    __slots__ = ("limit", "log_index")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    limit: Limit
    log_index: int
    def __init__(self, limit: _Optional[_Union[Limit, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...

class ListLimitsRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class ListLimitsResponse(_message.Message):
    __slots__ = ("limits", "log_index")
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    limits: _containers.RepeatedCompositeFieldContainer[Limit]
    log_index: int
    def __init__(self, limits: _Optional[_Iterable[_Union[Limit, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class DeleteLimitRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DeleteLimitResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetLimitKeyRequest(_message.Message):
    __slots__ = ("name", "key", "concurrency", "rate", "period_ms", "burst", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    concurrency: int
    rate: int
    period_ms: int
    burst: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., concurrency: _Optional[int] = ..., rate: _Optional[int] = ..., period_ms: _Optional[int] = ..., burst: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetLimitKeyResponse(_message.Message):
    __slots__ = ("key",)
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: LimitKey
    def __init__(self, key: _Optional[_Union[LimitKey, _Mapping]] = ...) -> None: ...

class PauseLimitKeyRequest(_message.Message):
    __slots__ = ("name", "key", "duration_ms", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    duration_ms: int
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., duration_ms: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class PauseLimitKeyResponse(_message.Message):
    __slots__ = ("key",)
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: LimitKey
    def __init__(self, key: _Optional[_Union[LimitKey, _Mapping]] = ...) -> None: ...

class ResumeLimitKeyRequest(_message.Message):
    __slots__ = ("name", "key", "request_id", "validate_only", "pause_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    request_id: str
    validate_only: bool
    pause_id: str
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., pause_id: _Optional[str] = ...) -> None: ...

class ResumeLimitKeyResponse(_message.Message):
    __slots__ = ("key",)
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: LimitKey
    def __init__(self, key: _Optional[_Union[LimitKey, _Mapping]] = ...) -> None: ...

class ProbeLimitKeyRequest(_message.Message):
    __slots__ = ("name", "key", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ProbeLimitKeyResponse(_message.Message):
    __slots__ = ("key",)
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: LimitKey
    def __init__(self, key: _Optional[_Union[LimitKey, _Mapping]] = ...) -> None: ...

class ResetLimitKeyRequest(_message.Message):
    __slots__ = ("name", "key", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ResetLimitKeyResponse(_message.Message):
    __slots__ = ("key",)
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: LimitKey
    def __init__(self, key: _Optional[_Union[LimitKey, _Mapping]] = ...) -> None: ...

class ListLimitKeysRequest(_message.Message):
    __slots__ = ("name", "key", "limit", "min_index")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    limit: int
    min_index: int
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., limit: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListLimitKeysResponse(_message.Message):
    __slots__ = ("keys", "sampled", "log_index")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    SAMPLED_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedCompositeFieldContainer[LimitKey]
    sampled: bool
    log_index: int
    def __init__(self, keys: _Optional[_Iterable[_Union[LimitKey, _Mapping]]] = ..., sampled: _Optional[bool] = ..., log_index: _Optional[int] = ...) -> None: ...
