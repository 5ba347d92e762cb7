import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import explain_pb2 as _explain_pb2
from corvo.v1 import flow_pb2 as _flow_pb2
from corvo.v1 import hold_pb2 as _hold_pb2
from corvo.v1 import job_pb2 as _job_pb2
from corvo.v1 import queue_pb2 as _queue_pb2
from corvo.v1 import worker_pb2 as _worker_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SearchFilter(_message.Message):
    __slots__ = ("queue", "state", "priority", "tags", "payload_contains", "payload_jq", "created_after", "created_before", "scheduled_after", "scheduled_before", "started_after", "started_before", "completed_after", "completed_before", "expire_after", "expire_before", "attempt_min", "attempt_max", "unique_key", "idempotency_key", "batch_id", "worker_id", "parent_id", "chain_id", "has_errors", "error_contains", "job_id_prefix", "error_group", "error_message", "queue_prefix", "agent", "group", "sequence", "limit_name", "limit_key", "hold_kind", "waiting_step", "waiting_for", "waiting_since_after", "waiting_since_before")
    class TagsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_CONTAINS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JQ_FIELD_NUMBER: _ClassVar[int]
    CREATED_AFTER_FIELD_NUMBER: _ClassVar[int]
    CREATED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AFTER_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    STARTED_AFTER_FIELD_NUMBER: _ClassVar[int]
    STARTED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_AFTER_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_MIN_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_MAX_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    HAS_ERRORS_FIELD_NUMBER: _ClassVar[int]
    ERROR_CONTAINS_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_PREFIX_FIELD_NUMBER: _ClassVar[int]
    ERROR_GROUP_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_PREFIX_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_NAME_FIELD_NUMBER: _ClassVar[int]
    LIMIT_KEY_FIELD_NUMBER: _ClassVar[int]
    HOLD_KIND_FIELD_NUMBER: _ClassVar[int]
    WAITING_STEP_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_AFTER_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    state: _containers.RepeatedScalarFieldContainer[str]
    priority: str
    tags: _containers.ScalarMap[str, str]
    payload_contains: str
    payload_jq: str
    created_after: _timestamp_pb2.Timestamp
    created_before: _timestamp_pb2.Timestamp
    scheduled_after: _timestamp_pb2.Timestamp
    scheduled_before: _timestamp_pb2.Timestamp
    started_after: _timestamp_pb2.Timestamp
    started_before: _timestamp_pb2.Timestamp
    completed_after: _timestamp_pb2.Timestamp
    completed_before: _timestamp_pb2.Timestamp
    expire_after: _timestamp_pb2.Timestamp
    expire_before: _timestamp_pb2.Timestamp
    attempt_min: int
    attempt_max: int
    unique_key: str
    idempotency_key: str
    batch_id: str
    worker_id: str
    parent_id: str
    chain_id: str
    has_errors: bool
    error_contains: str
    job_id_prefix: str
    error_group: str
    error_message: str
    queue_prefix: str
    agent: bool
    group: str
    sequence: str
    limit_name: str
    limit_key: str
    hold_kind: _containers.RepeatedScalarFieldContainer[str]
    waiting_step: str
    waiting_for: _containers.RepeatedScalarFieldContainer[str]
    waiting_since_after: _timestamp_pb2.Timestamp
    waiting_since_before: _timestamp_pb2.Timestamp
    def __init__(self, queue: _Optional[str] = ..., state: _Optional[_Iterable[str]] = ..., priority: _Optional[str] = ..., tags: _Optional[_Mapping[str, str]] = ..., payload_contains: _Optional[str] = ..., payload_jq: _Optional[str] = ..., created_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., created_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., scheduled_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., scheduled_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., completed_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., completed_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempt_min: _Optional[int] = ..., attempt_max: _Optional[int] = ..., unique_key: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., batch_id: _Optional[str] = ..., worker_id: _Optional[str] = ..., parent_id: _Optional[str] = ..., chain_id: _Optional[str] = ..., has_errors: _Optional[bool] = ..., error_contains: _Optional[str] = ..., job_id_prefix: _Optional[str] = ..., error_group: _Optional[str] = ..., error_message: _Optional[str] = ..., queue_prefix: _Optional[str] = ..., agent: _Optional[bool] = ..., group: _Optional[str] = ..., sequence: _Optional[str] = ..., limit_name: _Optional[str] = ..., limit_key: _Optional[str] = ..., hold_kind: _Optional[_Iterable[str]] = ..., waiting_step: _Optional[str] = ..., waiting_for: _Optional[_Iterable[str]] = ..., waiting_since_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., waiting_since_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SearchJobsRequest(_message.Message):
    __slots__ = ("queue", "state", "priority", "tags", "payload_contains", "payload_jq", "created_after", "created_before", "scheduled_after", "scheduled_before", "started_after", "started_before", "completed_after", "completed_before", "expire_after", "expire_before", "attempt_min", "attempt_max", "unique_key", "idempotency_key", "batch_id", "worker_id", "parent_id", "chain_id", "has_errors", "error_contains", "job_id_prefix", "error_group", "error_message", "queue_prefix", "agent", "group", "sequence", "limit_name", "limit_key", "hold_kind", "waiting_step", "waiting_for", "waiting_since_after", "waiting_since_before", "sort", "order", "limit", "cursor", "min_index", "why", "allow_partial")
    class TagsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_CONTAINS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JQ_FIELD_NUMBER: _ClassVar[int]
    CREATED_AFTER_FIELD_NUMBER: _ClassVar[int]
    CREATED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AFTER_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    STARTED_AFTER_FIELD_NUMBER: _ClassVar[int]
    STARTED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_AFTER_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_MIN_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_MAX_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    HAS_ERRORS_FIELD_NUMBER: _ClassVar[int]
    ERROR_CONTAINS_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_PREFIX_FIELD_NUMBER: _ClassVar[int]
    ERROR_GROUP_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_PREFIX_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_NAME_FIELD_NUMBER: _ClassVar[int]
    LIMIT_KEY_FIELD_NUMBER: _ClassVar[int]
    HOLD_KIND_FIELD_NUMBER: _ClassVar[int]
    WAITING_STEP_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_AFTER_FIELD_NUMBER: _ClassVar[int]
    WAITING_SINCE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    SORT_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    WHY_FIELD_NUMBER: _ClassVar[int]
    ALLOW_PARTIAL_FIELD_NUMBER: _ClassVar[int]
    queue: str
    state: _containers.RepeatedScalarFieldContainer[str]
    priority: str
    tags: _containers.ScalarMap[str, str]
    payload_contains: str
    payload_jq: str
    created_after: _timestamp_pb2.Timestamp
    created_before: _timestamp_pb2.Timestamp
    scheduled_after: _timestamp_pb2.Timestamp
    scheduled_before: _timestamp_pb2.Timestamp
    started_after: _timestamp_pb2.Timestamp
    started_before: _timestamp_pb2.Timestamp
    completed_after: _timestamp_pb2.Timestamp
    completed_before: _timestamp_pb2.Timestamp
    expire_after: _timestamp_pb2.Timestamp
    expire_before: _timestamp_pb2.Timestamp
    attempt_min: int
    attempt_max: int
    unique_key: str
    idempotency_key: str
    batch_id: str
    worker_id: str
    parent_id: str
    chain_id: str
    has_errors: bool
    error_contains: str
    job_id_prefix: str
    error_group: str
    error_message: str
    queue_prefix: str
    agent: bool
    group: str
    sequence: str
    limit_name: str
    limit_key: str
    hold_kind: _containers.RepeatedScalarFieldContainer[str]
    waiting_step: str
    waiting_for: _containers.RepeatedScalarFieldContainer[str]
    waiting_since_after: _timestamp_pb2.Timestamp
    waiting_since_before: _timestamp_pb2.Timestamp
    sort: str
    order: str
    limit: int
    cursor: str
    min_index: int
    why: bool
    allow_partial: bool
    def __init__(self, queue: _Optional[str] = ..., state: _Optional[_Iterable[str]] = ..., priority: _Optional[str] = ..., tags: _Optional[_Mapping[str, str]] = ..., payload_contains: _Optional[str] = ..., payload_jq: _Optional[str] = ..., created_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., created_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., scheduled_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., scheduled_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., completed_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., completed_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempt_min: _Optional[int] = ..., attempt_max: _Optional[int] = ..., unique_key: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., batch_id: _Optional[str] = ..., worker_id: _Optional[str] = ..., parent_id: _Optional[str] = ..., chain_id: _Optional[str] = ..., has_errors: _Optional[bool] = ..., error_contains: _Optional[str] = ..., job_id_prefix: _Optional[str] = ..., error_group: _Optional[str] = ..., error_message: _Optional[str] = ..., queue_prefix: _Optional[str] = ..., agent: _Optional[bool] = ..., group: _Optional[str] = ..., sequence: _Optional[str] = ..., limit_name: _Optional[str] = ..., limit_key: _Optional[str] = ..., hold_kind: _Optional[_Iterable[str]] = ..., waiting_step: _Optional[str] = ..., waiting_for: _Optional[_Iterable[str]] = ..., waiting_since_after: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., waiting_since_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., sort: _Optional[str] = ..., order: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., min_index: _Optional[int] = ..., why: _Optional[bool] = ..., allow_partial: _Optional[bool] = ...) -> None: ...

class SearchJobsResponse(_message.Message):
    __slots__ = ("jobs", "total", "cursor", "has_more", "duration_ms", "total_at_least", "partial", "log_index", "damaged_job_ids", "skipped_encoded")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_ENCODED_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[JobSummary]
    total: int
    cursor: str
    has_more: bool
    duration_ms: int
    total_at_least: bool
    partial: bool
    log_index: int
    damaged_job_ids: _containers.RepeatedScalarFieldContainer[str]
    skipped_encoded: bool
    def __init__(self, jobs: _Optional[_Iterable[_Union[JobSummary, _Mapping]]] = ..., total: _Optional[int] = ..., cursor: _Optional[str] = ..., has_more: _Optional[bool] = ..., duration_ms: _Optional[int] = ..., total_at_least: _Optional[bool] = ..., partial: _Optional[bool] = ..., log_index: _Optional[int] = ..., damaged_job_ids: _Optional[_Iterable[str]] = ..., skipped_encoded: _Optional[bool] = ...) -> None: ...

class JobSummary(_message.Message):
    __slots__ = ("id", "queue", "state", "payload_json", "priority", "attempt", "max_retries", "unique_key", "batch_id", "worker_id", "tags_json", "parent_id", "chain_id", "chain_step", "scheduled_at", "created_at", "started_at", "completed_at", "failed_at", "error_group", "lease_expires_at", "last_error", "hold_reason", "held_at", "cost_usd", "why", "agent", "flow", "holds", "awaited", "undo_count", "undone_count", "payload_omitted", "options", "hidden_fields")
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_STEP_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_AT_FIELD_NUMBER: _ClassVar[int]
    FAILED_AT_FIELD_NUMBER: _ClassVar[int]
    ERROR_GROUP_FIELD_NUMBER: _ClassVar[int]
    LEASE_EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    HELD_AT_FIELD_NUMBER: _ClassVar[int]
    COST_USD_FIELD_NUMBER: _ClassVar[int]
    WHY_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    AWAITED_FIELD_NUMBER: _ClassVar[int]
    UNDO_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNDONE_COUNT_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_OMITTED_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELDS_FIELD_NUMBER: _ClassVar[int]
    id: str
    queue: str
    state: _job_pb2.JobState
    payload_json: str
    priority: int
    attempt: int
    max_retries: int
    unique_key: str
    batch_id: str
    worker_id: str
    tags_json: str
    parent_id: str
    chain_id: str
    chain_step: int
    scheduled_at: _timestamp_pb2.Timestamp
    created_at: _timestamp_pb2.Timestamp
    started_at: _timestamp_pb2.Timestamp
    completed_at: _timestamp_pb2.Timestamp
    failed_at: _timestamp_pb2.Timestamp
    error_group: str
    lease_expires_at: _timestamp_pb2.Timestamp
    last_error: str
    hold_reason: str
    held_at: _timestamp_pb2.Timestamp
    cost_usd: float
    why: _explain_pb2.ExplainReason
    agent: _worker_pb2.AgentState
    flow: _flow_pb2.Flow
    holds: _containers.RepeatedCompositeFieldContainer[_hold_pb2.Hold]
    awaited: _queue_pb2.AwaitedStep
    undo_count: int
    undone_count: int
    payload_omitted: bool
    options: _worker_pb2.EnqueueRequest
    hidden_fields: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[_job_pb2.JobState, str]] = ..., payload_json: _Optional[str] = ..., priority: _Optional[int] = ..., attempt: _Optional[int] = ..., max_retries: _Optional[int] = ..., unique_key: _Optional[str] = ..., batch_id: _Optional[str] = ..., worker_id: _Optional[str] = ..., tags_json: _Optional[str] = ..., parent_id: _Optional[str] = ..., chain_id: _Optional[str] = ..., chain_step: _Optional[int] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., completed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., failed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error_group: _Optional[str] = ..., lease_expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_error: _Optional[str] = ..., hold_reason: _Optional[str] = ..., held_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cost_usd: _Optional[float] = ..., why: _Optional[_Union[_explain_pb2.ExplainReason, _Mapping]] = ..., agent: _Optional[_Union[_worker_pb2.AgentState, _Mapping]] = ..., flow: _Optional[_Union[_flow_pb2.Flow, _Mapping]] = ..., holds: _Optional[_Iterable[_Union[_hold_pb2.Hold, _Mapping]]] = ..., awaited: _Optional[_Union[_queue_pb2.AwaitedStep, _Mapping]] = ..., undo_count: _Optional[int] = ..., undone_count: _Optional[int] = ..., payload_omitted: _Optional[bool] = ..., options: _Optional[_Union[_worker_pb2.EnqueueRequest, _Mapping]] = ..., hidden_fields: _Optional[_Iterable[str]] = ...) -> None: ...

class SearchFulltextRequest(_message.Message):
    __slots__ = ("q", "limit", "min_index")
    Q_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    q: str
    limit: str
    min_index: int
    def __init__(self, q: _Optional[str] = ..., limit: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class SearchFulltextResponse(_message.Message):
    __slots__ = ("q", "results", "log_index", "damaged_job_ids", "skipped_encoded")
    Q_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_ENCODED_FIELD_NUMBER: _ClassVar[int]
    q: str
    results: _containers.RepeatedCompositeFieldContainer[FulltextResult]
    log_index: int
    damaged_job_ids: _containers.RepeatedScalarFieldContainer[str]
    skipped_encoded: bool
    def __init__(self, q: _Optional[str] = ..., results: _Optional[_Iterable[_Union[FulltextResult, _Mapping]]] = ..., log_index: _Optional[int] = ..., damaged_job_ids: _Optional[_Iterable[str]] = ..., skipped_encoded: _Optional[bool] = ...) -> None: ...

class FulltextResult(_message.Message):
    __slots__ = ("id", "queue", "state", "payload", "tags", "created_at")
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    id: str
    queue: str
    state: _job_pb2.JobState
    payload: str
    tags: str
    created_at: _timestamp_pb2.Timestamp
    def __init__(self, id: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[_job_pb2.JobState, str]] = ..., payload: _Optional[str] = ..., tags: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class RebuildViewRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RebuildViewResponse(_message.Message):
    __slots__ = ("status", "rebuilt", "duration_ms", "jobs", "log_index")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REBUILT_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    status: str
    rebuilt: bool
    duration_ms: int
    jobs: int
    log_index: int
    def __init__(self, status: _Optional[str] = ..., rebuilt: _Optional[bool] = ..., duration_ms: _Optional[int] = ..., jobs: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...

class CountJobsRequest(_message.Message):
    __slots__ = ("filter", "by", "prefix", "limit", "min_index")
    FILTER_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    filter: SearchFilter
    by: _containers.RepeatedScalarFieldContainer[str]
    prefix: str
    limit: int
    min_index: int
    def __init__(self, filter: _Optional[_Union[SearchFilter, _Mapping]] = ..., by: _Optional[_Iterable[str]] = ..., prefix: _Optional[str] = ..., limit: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class CountJobsResponse(_message.Message):
    __slots__ = ("total", "counts", "at_least", "log_index", "skipped_encoded")
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_ENCODED_FIELD_NUMBER: _ClassVar[int]
    total: int
    counts: _containers.RepeatedCompositeFieldContainer[JobCount]
    at_least: bool
    log_index: int
    skipped_encoded: bool
    def __init__(self, total: _Optional[int] = ..., counts: _Optional[_Iterable[_Union[JobCount, _Mapping]]] = ..., at_least: _Optional[bool] = ..., log_index: _Optional[int] = ..., skipped_encoded: _Optional[bool] = ...) -> None: ...

class JobCount(_message.Message):
    __slots__ = ("by", "value", "count")
    BY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    by: str
    value: str
    count: int
    def __init__(self, by: _Optional[str] = ..., value: _Optional[str] = ..., count: _Optional[int] = ...) -> None: ...
