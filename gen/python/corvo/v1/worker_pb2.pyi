import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import flow_pb2 as _flow_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class EnqueueOutcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENQUEUE_OUTCOME_UNSPECIFIED: _ClassVar[EnqueueOutcome]
    ENQUEUE_OUTCOME_PENDING: _ClassVar[EnqueueOutcome]
    ENQUEUE_OUTCOME_SCHEDULED: _ClassVar[EnqueueOutcome]
    ENQUEUE_OUTCOME_DUPLICATE: _ClassVar[EnqueueOutcome]
    ENQUEUE_OUTCOME_REFUSED: _ClassVar[EnqueueOutcome]
    ENQUEUE_OUTCOME_MERGED: _ClassVar[EnqueueOutcome]

class AckOutcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACK_OUTCOME_UNSPECIFIED: _ClassVar[AckOutcome]
    ACK_OUTCOME_ACKED: _ClassVar[AckOutcome]
    ACK_OUTCOME_NOT_FOUND: _ClassVar[AckOutcome]
    ACK_OUTCOME_NOT_ACTIVE: _ClassVar[AckOutcome]
    ACK_OUTCOME_STALE_FENCE: _ClassVar[AckOutcome]
    ACK_OUTCOME_REFUSED: _ClassVar[AckOutcome]
    ACK_OUTCOME_CONTINUED: _ClassVar[AckOutcome]
    ACK_OUTCOME_HELD: _ClassVar[AckOutcome]
    ACK_OUTCOME_BUDGET_EXCEEDED: _ClassVar[AckOutcome]

class FailureReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FAILURE_REASON_UNSPECIFIED: _ClassVar[FailureReason]
    FAILURE_REASON_DISCARDED: _ClassVar[FailureReason]
    FAILURE_REASON_REJECTED: _ClassVar[FailureReason]
    FAILURE_REASON_TIMED_OUT: _ClassVar[FailureReason]
    FAILURE_REASON_CANCELLED: _ClassVar[FailureReason]
    FAILURE_REASON_EXHAUSTED: _ClassVar[FailureReason]

class StopCause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STOP_CAUSE_UNSPECIFIED: _ClassVar[StopCause]
    STOP_CAUSE_TIME_LIMIT: _ClassVar[StopCause]
    STOP_CAUSE_CANCELLED: _ClassVar[StopCause]
    STOP_CAUSE_RETRIED: _ClassVar[StopCause]
    STOP_CAUSE_HELD: _ClassVar[StopCause]
    STOP_CAUSE_DELETED: _ClassVar[StopCause]
ENQUEUE_OUTCOME_UNSPECIFIED: EnqueueOutcome
ENQUEUE_OUTCOME_PENDING: EnqueueOutcome
ENQUEUE_OUTCOME_SCHEDULED: EnqueueOutcome
ENQUEUE_OUTCOME_DUPLICATE: EnqueueOutcome
ENQUEUE_OUTCOME_REFUSED: EnqueueOutcome
ENQUEUE_OUTCOME_MERGED: EnqueueOutcome
ACK_OUTCOME_UNSPECIFIED: AckOutcome
ACK_OUTCOME_ACKED: AckOutcome
ACK_OUTCOME_NOT_FOUND: AckOutcome
ACK_OUTCOME_NOT_ACTIVE: AckOutcome
ACK_OUTCOME_STALE_FENCE: AckOutcome
ACK_OUTCOME_REFUSED: AckOutcome
ACK_OUTCOME_CONTINUED: AckOutcome
ACK_OUTCOME_HELD: AckOutcome
ACK_OUTCOME_BUDGET_EXCEEDED: AckOutcome
FAILURE_REASON_UNSPECIFIED: FailureReason
FAILURE_REASON_DISCARDED: FailureReason
FAILURE_REASON_REJECTED: FailureReason
FAILURE_REASON_TIMED_OUT: FailureReason
FAILURE_REASON_CANCELLED: FailureReason
FAILURE_REASON_EXHAUSTED: FailureReason
STOP_CAUSE_UNSPECIFIED: StopCause
STOP_CAUSE_TIME_LIMIT: StopCause
STOP_CAUSE_CANCELLED: StopCause
STOP_CAUSE_RETRIED: StopCause
STOP_CAUSE_HELD: StopCause
STOP_CAUSE_DELETED: StopCause

class AgentConfig(_message.Message):
    __slots__ = ("max_iterations", "max_cost_usd", "iteration_timeout")
    MAX_ITERATIONS_FIELD_NUMBER: _ClassVar[int]
    MAX_COST_USD_FIELD_NUMBER: _ClassVar[int]
    ITERATION_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    max_iterations: int
    max_cost_usd: float
    iteration_timeout: str
    def __init__(self, max_iterations: _Optional[int] = ..., max_cost_usd: _Optional[float] = ..., iteration_timeout: _Optional[str] = ...) -> None: ...

class AgentState(_message.Message):
    __slots__ = ("max_iterations", "max_cost_usd", "iteration_timeout", "iteration", "total_cost_usd")
    MAX_ITERATIONS_FIELD_NUMBER: _ClassVar[int]
    MAX_COST_USD_FIELD_NUMBER: _ClassVar[int]
    ITERATION_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    TOTAL_COST_USD_FIELD_NUMBER: _ClassVar[int]
    max_iterations: int
    max_cost_usd: float
    iteration_timeout: str
    iteration: int
    total_cost_usd: float
    def __init__(self, max_iterations: _Optional[int] = ..., max_cost_usd: _Optional[float] = ..., iteration_timeout: _Optional[str] = ..., iteration: _Optional[int] = ..., total_cost_usd: _Optional[float] = ...) -> None: ...

class Chain(_message.Message):
    __slots__ = ("steps", "on_failure", "on_exit", "raw")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    ON_EXIT_FIELD_NUMBER: _ClassVar[int]
    RAW_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[ChainStep]
    on_failure: ChainStep
    on_exit: ChainStep
    raw: bool
    def __init__(self, steps: _Optional[_Iterable[_Union[ChainStep, _Mapping]]] = ..., on_failure: _Optional[_Union[ChainStep, _Mapping]] = ..., on_exit: _Optional[_Union[ChainStep, _Mapping]] = ..., raw: _Optional[bool] = ...) -> None: ...

class ChainStep(_message.Message):
    __slots__ = ("queue", "payload_json", "options")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    payload_json: str
    options: JobOptions
    def __init__(self, queue: _Optional[str] = ..., payload_json: _Optional[str] = ..., options: _Optional[_Union[JobOptions, _Mapping]] = ...) -> None: ...

class JobOptions(_message.Message):
    __slots__ = ("agent", "priority", "max_retries", "retry_backoff", "retry_base_delay", "retry_max_delay", "expire_after", "tags_json", "expire_after_ms", "retry_base_delay_ms", "retry_max_delay_ms", "delay_ms", "flow", "time_limit_ms")
    AGENT_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    RETRY_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    RETRY_BASE_DELAY_FIELD_NUMBER: _ClassVar[int]
    RETRY_MAX_DELAY_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_BASE_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_MAX_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    agent: AgentConfig
    priority: str
    max_retries: int
    retry_backoff: str
    retry_base_delay: str
    retry_max_delay: str
    expire_after: str
    tags_json: str
    expire_after_ms: int
    retry_base_delay_ms: int
    retry_max_delay_ms: int
    delay_ms: int
    flow: _flow_pb2.Flow
    time_limit_ms: int
    def __init__(self, agent: _Optional[_Union[AgentConfig, _Mapping]] = ..., priority: _Optional[str] = ..., max_retries: _Optional[int] = ..., retry_backoff: _Optional[str] = ..., retry_base_delay: _Optional[str] = ..., retry_max_delay: _Optional[str] = ..., expire_after: _Optional[str] = ..., tags_json: _Optional[str] = ..., expire_after_ms: _Optional[int] = ..., retry_base_delay_ms: _Optional[int] = ..., retry_max_delay_ms: _Optional[int] = ..., delay_ms: _Optional[int] = ..., flow: _Optional[_Union[_flow_pb2.Flow, _Mapping]] = ..., time_limit_ms: _Optional[int] = ...) -> None: ...

class EnqueueRequest(_message.Message):
    __slots__ = ("queue", "payload_json", "agent", "priority", "unique_key", "unique_period", "max_retries", "retry_backoff", "retry_base_delay", "retry_max_delay", "scheduled_at", "expire_after", "tags_json", "request_id", "traceparent", "schedule_id", "schedule_slot_ms", "imported_hold", "callback_of", "idempotency_fixed", "stable_key", "codeq_command", "codeq_trace_state", "codeq_max_attempts", "validate_only", "checkpoint_json", "parent_id", "expire_after_ms", "retry_base_delay_ms", "retry_max_delay_ms", "chain", "chain_id", "chain_step", "chain_config_json", "depends_on", "batch_id", "delay_ms", "idempotency_key", "callback_url", "creator", "ignore_missing_dependencies", "flow", "time_limit_ms", "sqs_message", "sqs_needs_queue", "sqs_deduplication_key")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_PERIOD_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    RETRY_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    RETRY_BASE_DELAY_FIELD_NUMBER: _ClassVar[int]
    RETRY_MAX_DELAY_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_SLOT_MS_FIELD_NUMBER: _ClassVar[int]
    IMPORTED_HOLD_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_OF_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_FIXED_FIELD_NUMBER: _ClassVar[int]
    STABLE_KEY_FIELD_NUMBER: _ClassVar[int]
    CODEQ_COMMAND_FIELD_NUMBER: _ClassVar[int]
    CODEQ_TRACE_STATE_FIELD_NUMBER: _ClassVar[int]
    CODEQ_MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_BASE_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_MAX_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    CHAIN_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_STEP_FIELD_NUMBER: _ClassVar[int]
    CHAIN_CONFIG_JSON_FIELD_NUMBER: _ClassVar[int]
    DEPENDS_ON_FIELD_NUMBER: _ClassVar[int]
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_URL_FIELD_NUMBER: _ClassVar[int]
    CREATOR_FIELD_NUMBER: _ClassVar[int]
    IGNORE_MISSING_DEPENDENCIES_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    SQS_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SQS_NEEDS_QUEUE_FIELD_NUMBER: _ClassVar[int]
    SQS_DEDUPLICATION_KEY_FIELD_NUMBER: _ClassVar[int]
    queue: str
    payload_json: str
    agent: AgentConfig
    priority: str
    unique_key: str
    unique_period: int
    max_retries: int
    retry_backoff: str
    retry_base_delay: str
    retry_max_delay: str
    scheduled_at: _timestamp_pb2.Timestamp
    expire_after: str
    tags_json: str
    request_id: str
    traceparent: str
    schedule_id: str
    schedule_slot_ms: int
    imported_hold: str
    callback_of: JobBatch
    idempotency_fixed: bool
    stable_key: str
    codeq_command: str
    codeq_trace_state: str
    codeq_max_attempts: int
    validate_only: bool
    checkpoint_json: str
    parent_id: str
    expire_after_ms: int
    retry_base_delay_ms: int
    retry_max_delay_ms: int
    chain: Chain
    chain_id: str
    chain_step: int
    chain_config_json: str
    depends_on: _containers.RepeatedScalarFieldContainer[str]
    batch_id: str
    delay_ms: int
    idempotency_key: str
    callback_url: str
    creator: str
    ignore_missing_dependencies: bool
    flow: _flow_pb2.Flow
    time_limit_ms: int
    sqs_message: bytes
    sqs_needs_queue: bool
    sqs_deduplication_key: str
    def __init__(self, queue: _Optional[str] = ..., payload_json: _Optional[str] = ..., agent: _Optional[_Union[AgentConfig, _Mapping]] = ..., priority: _Optional[str] = ..., unique_key: _Optional[str] = ..., unique_period: _Optional[int] = ..., max_retries: _Optional[int] = ..., retry_backoff: _Optional[str] = ..., retry_base_delay: _Optional[str] = ..., retry_max_delay: _Optional[str] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_after: _Optional[str] = ..., tags_json: _Optional[str] = ..., request_id: _Optional[str] = ..., traceparent: _Optional[str] = ..., schedule_id: _Optional[str] = ..., schedule_slot_ms: _Optional[int] = ..., imported_hold: _Optional[str] = ..., callback_of: _Optional[_Union[JobBatch, _Mapping]] = ..., idempotency_fixed: _Optional[bool] = ..., stable_key: _Optional[str] = ..., codeq_command: _Optional[str] = ..., codeq_trace_state: _Optional[str] = ..., codeq_max_attempts: _Optional[int] = ..., validate_only: _Optional[bool] = ..., checkpoint_json: _Optional[str] = ..., parent_id: _Optional[str] = ..., expire_after_ms: _Optional[int] = ..., retry_base_delay_ms: _Optional[int] = ..., retry_max_delay_ms: _Optional[int] = ..., chain: _Optional[_Union[Chain, _Mapping]] = ..., chain_id: _Optional[str] = ..., chain_step: _Optional[int] = ..., chain_config_json: _Optional[str] = ..., depends_on: _Optional[_Iterable[str]] = ..., batch_id: _Optional[str] = ..., delay_ms: _Optional[int] = ..., idempotency_key: _Optional[str] = ..., callback_url: _Optional[str] = ..., creator: _Optional[str] = ..., ignore_missing_dependencies: _Optional[bool] = ..., flow: _Optional[_Union[_flow_pb2.Flow, _Mapping]] = ..., time_limit_ms: _Optional[int] = ..., sqs_message: _Optional[bytes] = ..., sqs_needs_queue: _Optional[bool] = ..., sqs_deduplication_key: _Optional[str] = ...) -> None: ...

class EnqueueResponse(_message.Message):
    __slots__ = ("job_id", "status", "unique_existing", "log_index", "job", "unique_job_id", "merged")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_EXISTING_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    MERGED_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    status: str
    unique_existing: bool
    log_index: int
    job: EnqueuedJob
    unique_job_id: str
    merged: bool
    def __init__(self, job_id: _Optional[str] = ..., status: _Optional[str] = ..., unique_existing: _Optional[bool] = ..., log_index: _Optional[int] = ..., job: _Optional[_Union[EnqueuedJob, _Mapping]] = ..., unique_job_id: _Optional[str] = ..., merged: _Optional[bool] = ...) -> None: ...

class EnqueueBatchRequest(_message.Message):
    __slots__ = ("jobs", "batch", "request_id", "validate_only")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[EnqueueRequest]
    batch: BatchCallback
    request_id: str
    validate_only: bool
    def __init__(self, jobs: _Optional[_Iterable[_Union[EnqueueRequest, _Mapping]]] = ..., batch: _Optional[_Union[BatchCallback, _Mapping]] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class BatchCallback(_message.Message):
    __slots__ = ("callback_queue", "callback_payload_json", "callback_options")
    CALLBACK_QUEUE_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    callback_queue: str
    callback_payload_json: str
    callback_options: JobOptions
    def __init__(self, callback_queue: _Optional[str] = ..., callback_payload_json: _Optional[str] = ..., callback_options: _Optional[_Union[JobOptions, _Mapping]] = ...) -> None: ...

class EnqueueBatchResponse(_message.Message):
    __slots__ = ("job_ids", "jobs", "batch_id", "outcomes", "log_index")
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    jobs: _containers.RepeatedCompositeFieldContainer[EnqueuedJob]
    batch_id: str
    outcomes: _containers.RepeatedScalarFieldContainer[EnqueueOutcome]
    log_index: int
    def __init__(self, job_ids: _Optional[_Iterable[str]] = ..., jobs: _Optional[_Iterable[_Union[EnqueuedJob, _Mapping]]] = ..., batch_id: _Optional[str] = ..., outcomes: _Optional[_Iterable[_Union[EnqueueOutcome, str]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class EnqueuedJob(_message.Message):
    __slots__ = ("id", "queue", "state")
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    id: str
    queue: str
    state: str
    def __init__(self, id: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[str] = ...) -> None: ...

class EnqueueWebhookRequest(_message.Message):
    __slots__ = ("queue", "payload_json", "priority", "unique_key", "max_retries", "scheduled_at", "tags", "request_id", "validate_only")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    queue: str
    payload_json: str
    priority: str
    unique_key: str
    max_retries: int
    scheduled_at: _timestamp_pb2.Timestamp
    tags: str
    request_id: str
    validate_only: bool
    def __init__(self, queue: _Optional[str] = ..., payload_json: _Optional[str] = ..., priority: _Optional[str] = ..., unique_key: _Optional[str] = ..., max_retries: _Optional[int] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., tags: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class EnqueueWebhookResponse(_message.Message):
    __slots__ = ("job_id", "status", "unique_existing", "log_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_EXISTING_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    status: str
    unique_existing: bool
    log_index: int
    def __init__(self, job_id: _Optional[str] = ..., status: _Optional[str] = ..., unique_existing: _Optional[bool] = ..., log_index: _Optional[int] = ...) -> None: ...

class FetchRequest(_message.Message):
    __slots__ = ("queues", "worker_id", "hostname", "lease_duration", "request_id", "validate_only", "pattern", "stop_grace_ms", "job_defaults", "can_decode")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    STOP_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    JOB_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    CAN_DECODE_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedScalarFieldContainer[str]
    worker_id: str
    hostname: str
    lease_duration: int
    request_id: str
    validate_only: bool
    pattern: str
    stop_grace_ms: int
    job_defaults: _containers.RepeatedCompositeFieldContainer[JobDefaults]
    can_decode: bool
    def __init__(self, queues: _Optional[_Iterable[str]] = ..., worker_id: _Optional[str] = ..., hostname: _Optional[str] = ..., lease_duration: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., pattern: _Optional[str] = ..., stop_grace_ms: _Optional[int] = ..., job_defaults: _Optional[_Iterable[_Union[JobDefaults, _Mapping]]] = ..., can_decode: _Optional[bool] = ...) -> None: ...

class FetchResponse(_message.Message):
    __slots__ = ("found", "job_id", "queue", "payload_json", "attempt", "max_retries", "lease_duration", "checkpoint_json", "tags_json", "agent", "fence", "revision_note", "releases", "traceparent", "tracestate", "flow", "time_limit_ms", "steps_cursor", "attempts_before", "idempotency_key", "unique_key", "batch", "due_ms", "retried", "undoing", "stable_key", "options")
    FOUND_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    REVISION_NOTE_FIELD_NUMBER: _ClassVar[int]
    RELEASES_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    STEPS_CURSOR_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_BEFORE_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    UNDOING_FIELD_NUMBER: _ClassVar[int]
    STABLE_KEY_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    found: bool
    job_id: str
    queue: str
    payload_json: str
    attempt: int
    max_retries: int
    lease_duration: int
    checkpoint_json: str
    tags_json: str
    agent: AgentState
    fence: int
    revision_note: str
    releases: int
    traceparent: str
    tracestate: str
    flow: _flow_pb2.Flow
    time_limit_ms: int
    steps_cursor: str
    attempts_before: int
    idempotency_key: str
    unique_key: str
    batch: JobBatch
    due_ms: int
    retried: bool
    undoing: Undoing
    stable_key: str
    options: EnqueueRequest
    def __init__(self, found: _Optional[bool] = ..., job_id: _Optional[str] = ..., queue: _Optional[str] = ..., payload_json: _Optional[str] = ..., attempt: _Optional[int] = ..., max_retries: _Optional[int] = ..., lease_duration: _Optional[int] = ..., checkpoint_json: _Optional[str] = ..., tags_json: _Optional[str] = ..., agent: _Optional[_Union[AgentState, _Mapping]] = ..., fence: _Optional[int] = ..., revision_note: _Optional[str] = ..., releases: _Optional[int] = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ..., flow: _Optional[_Union[_flow_pb2.Flow, _Mapping]] = ..., time_limit_ms: _Optional[int] = ..., steps_cursor: _Optional[str] = ..., attempts_before: _Optional[int] = ..., idempotency_key: _Optional[str] = ..., unique_key: _Optional[str] = ..., batch: _Optional[_Union[JobBatch, _Mapping]] = ..., due_ms: _Optional[int] = ..., retried: _Optional[bool] = ..., undoing: _Optional[_Union[Undoing, _Mapping]] = ..., stable_key: _Optional[str] = ..., options: _Optional[_Union[EnqueueRequest, _Mapping]] = ...) -> None: ...

class FetchBatchRequest(_message.Message):
    __slots__ = ("queues", "worker_id", "hostname", "lease_duration", "count", "free_slots", "request_id", "validate_only", "pattern", "stop_grace_ms", "job_defaults", "can_decode", "sqs_visibility_timeout")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    FREE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    STOP_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    JOB_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    CAN_DECODE_FIELD_NUMBER: _ClassVar[int]
    SQS_VISIBILITY_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedScalarFieldContainer[str]
    worker_id: str
    hostname: str
    lease_duration: int
    count: int
    free_slots: int
    request_id: str
    validate_only: bool
    pattern: str
    stop_grace_ms: int
    job_defaults: _containers.RepeatedCompositeFieldContainer[JobDefaults]
    can_decode: bool
    sqs_visibility_timeout: int
    def __init__(self, queues: _Optional[_Iterable[str]] = ..., worker_id: _Optional[str] = ..., hostname: _Optional[str] = ..., lease_duration: _Optional[int] = ..., count: _Optional[int] = ..., free_slots: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., pattern: _Optional[str] = ..., stop_grace_ms: _Optional[int] = ..., job_defaults: _Optional[_Iterable[_Union[JobDefaults, _Mapping]]] = ..., can_decode: _Optional[bool] = ..., sqs_visibility_timeout: _Optional[int] = ...) -> None: ...

class FetchBatchJob(_message.Message):
    __slots__ = ("job_id", "queue", "payload_json", "attempt", "max_retries", "lease_duration", "checkpoint_json", "tags_json", "agent", "fence", "revision_note", "releases", "traceparent", "tracestate", "start_now", "flow", "time_limit_ms", "steps_cursor", "attempts_before", "idempotency_key", "unique_key", "batch", "due_ms", "retried", "undoing", "stable_key", "options", "sqs")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    REVISION_NOTE_FIELD_NUMBER: _ClassVar[int]
    RELEASES_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    START_NOW_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    STEPS_CURSOR_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_BEFORE_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    UNDOING_FIELD_NUMBER: _ClassVar[int]
    STABLE_KEY_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    SQS_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    queue: str
    payload_json: str
    attempt: int
    max_retries: int
    lease_duration: int
    checkpoint_json: str
    tags_json: str
    agent: AgentState
    fence: int
    revision_note: str
    releases: int
    traceparent: str
    tracestate: str
    start_now: bool
    flow: _flow_pb2.Flow
    time_limit_ms: int
    steps_cursor: str
    attempts_before: int
    idempotency_key: str
    unique_key: str
    batch: JobBatch
    due_ms: int
    retried: bool
    undoing: Undoing
    stable_key: str
    options: EnqueueRequest
    sqs: bytes
    def __init__(self, job_id: _Optional[str] = ..., queue: _Optional[str] = ..., payload_json: _Optional[str] = ..., attempt: _Optional[int] = ..., max_retries: _Optional[int] = ..., lease_duration: _Optional[int] = ..., checkpoint_json: _Optional[str] = ..., tags_json: _Optional[str] = ..., agent: _Optional[_Union[AgentState, _Mapping]] = ..., fence: _Optional[int] = ..., revision_note: _Optional[str] = ..., releases: _Optional[int] = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ..., start_now: _Optional[bool] = ..., flow: _Optional[_Union[_flow_pb2.Flow, _Mapping]] = ..., time_limit_ms: _Optional[int] = ..., steps_cursor: _Optional[str] = ..., attempts_before: _Optional[int] = ..., idempotency_key: _Optional[str] = ..., unique_key: _Optional[str] = ..., batch: _Optional[_Union[JobBatch, _Mapping]] = ..., due_ms: _Optional[int] = ..., retried: _Optional[bool] = ..., undoing: _Optional[_Union[Undoing, _Mapping]] = ..., stable_key: _Optional[str] = ..., options: _Optional[_Union[EnqueueRequest, _Mapping]] = ..., sqs: _Optional[bytes] = ...) -> None: ...

class FetchBatchResponse(_message.Message):
    __slots__ = ("jobs",)
    JOBS_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[FetchBatchJob]
    def __init__(self, jobs: _Optional[_Iterable[_Union[FetchBatchJob, _Mapping]]] = ...) -> None: ...

class UsageReport(_message.Message):
    __slots__ = ("input_tokens", "output_tokens", "cache_creation_tokens", "cache_read_tokens", "model", "provider", "cost_usd")
    INPUT_TOKENS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_TOKENS_FIELD_NUMBER: _ClassVar[int]
    CACHE_CREATION_TOKENS_FIELD_NUMBER: _ClassVar[int]
    CACHE_READ_TOKENS_FIELD_NUMBER: _ClassVar[int]
    MODEL_FIELD_NUMBER: _ClassVar[int]
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    COST_USD_FIELD_NUMBER: _ClassVar[int]
    input_tokens: int
    output_tokens: int
    cache_creation_tokens: int
    cache_read_tokens: int
    model: str
    provider: str
    cost_usd: float
    def __init__(self, input_tokens: _Optional[int] = ..., output_tokens: _Optional[int] = ..., cache_creation_tokens: _Optional[int] = ..., cache_read_tokens: _Optional[int] = ..., model: _Optional[str] = ..., provider: _Optional[str] = ..., cost_usd: _Optional[float] = ...) -> None: ...

class AckRequest(_message.Message):
    __slots__ = ("job_id", "result_json", "usage", "checkpoint_json", "agent_status", "hold_reason", "trace_json", "fence", "worker_id", "attempt", "request_id", "validate_only", "ack_status", "step_status", "exit_reason", "artifacts", "limits", "result_error", "codeq_error")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    AGENT_STATUS_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    TRACE_JSON_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    ACK_STATUS_FIELD_NUMBER: _ClassVar[int]
    STEP_STATUS_FIELD_NUMBER: _ClassVar[int]
    EXIT_REASON_FIELD_NUMBER: _ClassVar[int]
    ARTIFACTS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    RESULT_ERROR_FIELD_NUMBER: _ClassVar[int]
    CODEQ_ERROR_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    result_json: str
    usage: UsageReport
    checkpoint_json: str
    agent_status: str
    hold_reason: str
    trace_json: str
    fence: int
    worker_id: str
    attempt: int
    request_id: str
    validate_only: bool
    ack_status: str
    step_status: str
    exit_reason: str
    artifacts: _containers.RepeatedCompositeFieldContainer[JobArtifact]
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    result_error: str
    codeq_error: str
    def __init__(self, job_id: _Optional[str] = ..., result_json: _Optional[str] = ..., usage: _Optional[_Union[UsageReport, _Mapping]] = ..., checkpoint_json: _Optional[str] = ..., agent_status: _Optional[str] = ..., hold_reason: _Optional[str] = ..., trace_json: _Optional[str] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., attempt: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., ack_status: _Optional[str] = ..., step_status: _Optional[str] = ..., exit_reason: _Optional[str] = ..., artifacts: _Optional[_Iterable[_Union[JobArtifact, _Mapping]]] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ..., result_error: _Optional[str] = ..., codeq_error: _Optional[str] = ...) -> None: ...

class JobArtifact(_message.Message):
    __slots__ = ("name", "url")
    NAME_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    name: str
    url: str
    def __init__(self, name: _Optional[str] = ..., url: _Optional[str] = ...) -> None: ...

class AckResponse(_message.Message):
    __slots__ = ("state", "hold_reason", "iteration")
    STATE_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    state: str
    hold_reason: str
    iteration: int
    def __init__(self, state: _Optional[str] = ..., hold_reason: _Optional[str] = ..., iteration: _Optional[int] = ...) -> None: ...

class AckBatchItem(_message.Message):
    __slots__ = ("job_id", "result_json", "usage", "fence", "worker_id", "attempt", "checkpoint_json", "agent_status", "hold_reason", "step_status", "artifacts", "limits", "result_error")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    AGENT_STATUS_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    STEP_STATUS_FIELD_NUMBER: _ClassVar[int]
    ARTIFACTS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    RESULT_ERROR_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    result_json: str
    usage: UsageReport
    fence: int
    worker_id: str
    attempt: int
    checkpoint_json: str
    agent_status: str
    hold_reason: str
    step_status: str
    artifacts: _containers.RepeatedCompositeFieldContainer[JobArtifact]
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    result_error: str
    def __init__(self, job_id: _Optional[str] = ..., result_json: _Optional[str] = ..., usage: _Optional[_Union[UsageReport, _Mapping]] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., attempt: _Optional[int] = ..., checkpoint_json: _Optional[str] = ..., agent_status: _Optional[str] = ..., hold_reason: _Optional[str] = ..., step_status: _Optional[str] = ..., artifacts: _Optional[_Iterable[_Union[JobArtifact, _Mapping]]] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ..., result_error: _Optional[str] = ...) -> None: ...

class AckBatchRequest(_message.Message):
    __slots__ = ("items", "request_id", "validate_only")
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[AckBatchItem]
    request_id: str
    validate_only: bool
    def __init__(self, items: _Optional[_Iterable[_Union[AckBatchItem, _Mapping]]] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class AckBatchResponse(_message.Message):
    __slots__ = ("acked", "outcomes")
    ACKED_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    acked: int
    outcomes: _containers.RepeatedScalarFieldContainer[AckOutcome]
    def __init__(self, acked: _Optional[int] = ..., outcomes: _Optional[_Iterable[_Union[AckOutcome, str]]] = ...) -> None: ...

class LifecycleStreamRequest(_message.Message):
    __slots__ = ("request_id", "queues", "worker_id", "hostname", "lease_duration", "fetch_count", "acks", "enqueues", "wait_ms", "free_slots", "retry_id", "cancel_fetch", "watch_leases", "queue_set", "queue_set_id", "stop_grace_ms", "job_defaults", "can_decode")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    FETCH_COUNT_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    ENQUEUES_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    FREE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    RETRY_ID_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FETCH_FIELD_NUMBER: _ClassVar[int]
    WATCH_LEASES_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SET_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SET_ID_FIELD_NUMBER: _ClassVar[int]
    STOP_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    JOB_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    CAN_DECODE_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    queues: _containers.RepeatedScalarFieldContainer[str]
    worker_id: str
    hostname: str
    lease_duration: int
    fetch_count: int
    acks: _containers.RepeatedCompositeFieldContainer[AckBatchItem]
    enqueues: _containers.RepeatedCompositeFieldContainer[EnqueueRequest]
    wait_ms: int
    free_slots: int
    retry_id: str
    cancel_fetch: str
    watch_leases: int
    queue_set: QueueSet
    queue_set_id: str
    stop_grace_ms: int
    job_defaults: _containers.RepeatedCompositeFieldContainer[JobDefaults]
    can_decode: bool
    def __init__(self, request_id: _Optional[int] = ..., queues: _Optional[_Iterable[str]] = ..., worker_id: _Optional[str] = ..., hostname: _Optional[str] = ..., lease_duration: _Optional[int] = ..., fetch_count: _Optional[int] = ..., acks: _Optional[_Iterable[_Union[AckBatchItem, _Mapping]]] = ..., enqueues: _Optional[_Iterable[_Union[EnqueueRequest, _Mapping]]] = ..., wait_ms: _Optional[int] = ..., free_slots: _Optional[int] = ..., retry_id: _Optional[str] = ..., cancel_fetch: _Optional[str] = ..., watch_leases: _Optional[int] = ..., queue_set: _Optional[_Union[QueueSet, _Mapping]] = ..., queue_set_id: _Optional[str] = ..., stop_grace_ms: _Optional[int] = ..., job_defaults: _Optional[_Iterable[_Union[JobDefaults, _Mapping]]] = ..., can_decode: _Optional[bool] = ...) -> None: ...

class QueueSet(_message.Message):
    __slots__ = ("selectors", "strict")
    SELECTORS_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    selectors: _containers.RepeatedCompositeFieldContainer[QueueSelector]
    strict: bool
    def __init__(self, selectors: _Optional[_Iterable[_Union[QueueSelector, _Mapping]]] = ..., strict: _Optional[bool] = ...) -> None: ...

class QueueSelector(_message.Message):
    __slots__ = ("queue", "pattern", "weight", "exclude", "job_defaults")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    JOB_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    pattern: str
    weight: int
    exclude: bool
    job_defaults: JobDefaults
    def __init__(self, queue: _Optional[str] = ..., pattern: _Optional[str] = ..., weight: _Optional[int] = ..., exclude: _Optional[bool] = ..., job_defaults: _Optional[_Union[JobDefaults, _Mapping]] = ...) -> None: ...

class JobDefaults(_message.Message):
    __slots__ = ("max_retries", "retry_backoff", "retry_base_delay", "retry_max_delay", "time_limit_ms")
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    RETRY_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    RETRY_BASE_DELAY_FIELD_NUMBER: _ClassVar[int]
    RETRY_MAX_DELAY_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    max_retries: int
    retry_backoff: str
    retry_base_delay: str
    retry_max_delay: str
    time_limit_ms: int
    def __init__(self, max_retries: _Optional[int] = ..., retry_backoff: _Optional[str] = ..., retry_base_delay: _Optional[str] = ..., retry_max_delay: _Optional[str] = ..., time_limit_ms: _Optional[int] = ...) -> None: ...

class LifecycleStreamResponse(_message.Message):
    __slots__ = ("request_id", "jobs", "acked", "error", "enqueued_job_ids", "leader_addr", "outcomes", "enqueue_outcomes", "enqueue_errors", "ack_errors", "fetch_error", "frame_error", "log_index", "lease_revision", "queue_set_id")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    ACKED_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ENQUEUED_JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDR_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    ENQUEUE_OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    ENQUEUE_ERRORS_FIELD_NUMBER: _ClassVar[int]
    ACK_ERRORS_FIELD_NUMBER: _ClassVar[int]
    FETCH_ERROR_FIELD_NUMBER: _ClassVar[int]
    FRAME_ERROR_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    LEASE_REVISION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SET_ID_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    jobs: _containers.RepeatedCompositeFieldContainer[FetchBatchJob]
    acked: int
    error: str
    enqueued_job_ids: _containers.RepeatedScalarFieldContainer[str]
    leader_addr: str
    outcomes: _containers.RepeatedScalarFieldContainer[AckOutcome]
    enqueue_outcomes: _containers.RepeatedScalarFieldContainer[EnqueueOutcome]
    enqueue_errors: _containers.RepeatedCompositeFieldContainer[FrameError]
    ack_errors: _containers.RepeatedCompositeFieldContainer[FrameError]
    fetch_error: FrameError
    frame_error: FrameError
    log_index: int
    lease_revision: int
    queue_set_id: str
    def __init__(self, request_id: _Optional[int] = ..., jobs: _Optional[_Iterable[_Union[FetchBatchJob, _Mapping]]] = ..., acked: _Optional[int] = ..., error: _Optional[str] = ..., enqueued_job_ids: _Optional[_Iterable[str]] = ..., leader_addr: _Optional[str] = ..., outcomes: _Optional[_Iterable[_Union[AckOutcome, str]]] = ..., enqueue_outcomes: _Optional[_Iterable[_Union[EnqueueOutcome, str]]] = ..., enqueue_errors: _Optional[_Iterable[_Union[FrameError, _Mapping]]] = ..., ack_errors: _Optional[_Iterable[_Union[FrameError, _Mapping]]] = ..., fetch_error: _Optional[_Union[FrameError, _Mapping]] = ..., frame_error: _Optional[_Union[FrameError, _Mapping]] = ..., log_index: _Optional[int] = ..., lease_revision: _Optional[int] = ..., queue_set_id: _Optional[str] = ...) -> None: ...

class FrameError(_message.Message):
    __slots__ = ("code", "message", "reason", "field", "retry_after_ms")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    reason: str
    field: str
    retry_after_ms: int
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., reason: _Optional[str] = ..., field: _Optional[str] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...

class Undoing(_message.Message):
    __slots__ = ("job_id", "name", "key", "completed", "result_json")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    name: str
    key: str
    completed: bool
    result_json: str
    def __init__(self, job_id: _Optional[str] = ..., name: _Optional[str] = ..., key: _Optional[str] = ..., completed: _Optional[bool] = ..., result_json: _Optional[str] = ...) -> None: ...

class FailRequest(_message.Message):
    __slots__ = ("job_id", "error", "backtrace", "fence", "worker_id", "attempt", "request_id", "validate_only", "retry_after_ms", "final", "limits", "reason", "failed_steps", "error_type", "cancel")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    BACKTRACE_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    FINAL_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    FAILED_STEPS_FIELD_NUMBER: _ClassVar[int]
    ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    error: str
    backtrace: str
    fence: int
    worker_id: str
    attempt: int
    request_id: str
    validate_only: bool
    retry_after_ms: int
    final: bool
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    reason: FailureReason
    failed_steps: _containers.RepeatedScalarFieldContainer[str]
    error_type: str
    cancel: bool
    def __init__(self, job_id: _Optional[str] = ..., error: _Optional[str] = ..., backtrace: _Optional[str] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., attempt: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., retry_after_ms: _Optional[int] = ..., final: _Optional[bool] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ..., reason: _Optional[_Union[FailureReason, str]] = ..., failed_steps: _Optional[_Iterable[str]] = ..., error_type: _Optional[str] = ..., cancel: _Optional[bool] = ...) -> None: ...

class FailResponse(_message.Message):
    __slots__ = ("status", "next_attempt_at", "attempts_remaining")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    NEXT_ATTEMPT_AT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_REMAINING_FIELD_NUMBER: _ClassVar[int]
    status: str
    next_attempt_at: _timestamp_pb2.Timestamp
    attempts_remaining: int
    def __init__(self, status: _Optional[str] = ..., next_attempt_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempts_remaining: _Optional[int] = ...) -> None: ...

class CommitRequest(_message.Message):
    __slots__ = ("job_id", "agent_status", "keep", "result_json", "checkpoint_json", "usage", "hold_reason", "step_status", "jobs", "fence", "worker_id", "attempt", "request_id", "validate_only", "limits", "result_error")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    AGENT_STATUS_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    STEP_STATUS_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    RESULT_ERROR_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    agent_status: str
    keep: bool
    result_json: str
    checkpoint_json: str
    usage: UsageReport
    hold_reason: str
    step_status: str
    jobs: _containers.RepeatedCompositeFieldContainer[EnqueueRequest]
    fence: int
    worker_id: str
    attempt: int
    request_id: str
    validate_only: bool
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    result_error: str
    def __init__(self, job_id: _Optional[str] = ..., agent_status: _Optional[str] = ..., keep: _Optional[bool] = ..., result_json: _Optional[str] = ..., checkpoint_json: _Optional[str] = ..., usage: _Optional[_Union[UsageReport, _Mapping]] = ..., hold_reason: _Optional[str] = ..., step_status: _Optional[str] = ..., jobs: _Optional[_Iterable[_Union[EnqueueRequest, _Mapping]]] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., attempt: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ..., result_error: _Optional[str] = ...) -> None: ...

class CommitResponse(_message.Message):
    __slots__ = ("state", "job_ids", "hold_reason", "iteration", "outcomes", "log_index")
    STATE_FIELD_NUMBER: _ClassVar[int]
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    state: str
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    hold_reason: str
    iteration: int
    outcomes: _containers.RepeatedScalarFieldContainer[EnqueueOutcome]
    log_index: int
    def __init__(self, state: _Optional[str] = ..., job_ids: _Optional[_Iterable[str]] = ..., hold_reason: _Optional[str] = ..., iteration: _Optional[int] = ..., outcomes: _Optional[_Iterable[_Union[EnqueueOutcome, str]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class ReleaseRequest(_message.Message):
    __slots__ = ("job_id", "checkpoint_json", "fence", "worker_id", "attempt", "request_id", "validate_only", "delay_ms", "cancel", "reason", "count_attempt", "unstarted", "unknown_history", "limits", "artifacts", "codeq_error", "codeq_result_json")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    COUNT_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    UNSTARTED_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_HISTORY_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    ARTIFACTS_FIELD_NUMBER: _ClassVar[int]
    CODEQ_ERROR_FIELD_NUMBER: _ClassVar[int]
    CODEQ_RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    checkpoint_json: str
    fence: int
    worker_id: str
    attempt: int
    request_id: str
    validate_only: bool
    delay_ms: int
    cancel: bool
    reason: str
    count_attempt: bool
    unstarted: bool
    unknown_history: bool
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    artifacts: _containers.RepeatedCompositeFieldContainer[JobArtifact]
    codeq_error: str
    codeq_result_json: str
    def __init__(self, job_id: _Optional[str] = ..., checkpoint_json: _Optional[str] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., attempt: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., delay_ms: _Optional[int] = ..., cancel: _Optional[bool] = ..., reason: _Optional[str] = ..., count_attempt: _Optional[bool] = ..., unstarted: _Optional[bool] = ..., unknown_history: _Optional[bool] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ..., artifacts: _Optional[_Iterable[_Union[JobArtifact, _Mapping]]] = ..., codeq_error: _Optional[str] = ..., codeq_result_json: _Optional[str] = ...) -> None: ...

class ReleaseResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class HeartbeatJobUpdate(_message.Message):
    __slots__ = ("progress_json", "checkpoint_json", "usage", "stream_delta", "fence", "worker_id", "attempt", "lease_duration")
    PROGRESS_JSON_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    STREAM_DELTA_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    progress_json: str
    checkpoint_json: str
    usage: UsageReport
    stream_delta: str
    fence: int
    worker_id: str
    attempt: int
    lease_duration: int
    def __init__(self, progress_json: _Optional[str] = ..., checkpoint_json: _Optional[str] = ..., usage: _Optional[_Union[UsageReport, _Mapping]] = ..., stream_delta: _Optional[str] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., attempt: _Optional[int] = ..., lease_duration: _Optional[int] = ...) -> None: ...

class WorkerFacts(_message.Message):
    __slots__ = ("worker_id", "hostname", "sdk", "sdk_version", "slots", "queues", "capabilities", "leaving", "version")
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    SDK_FIELD_NUMBER: _ClassVar[int]
    SDK_VERSION_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    LEAVING_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    worker_id: str
    hostname: str
    sdk: str
    sdk_version: str
    slots: int
    queues: _containers.RepeatedScalarFieldContainer[str]
    capabilities: _containers.RepeatedScalarFieldContainer[str]
    leaving: bool
    version: str
    def __init__(self, worker_id: _Optional[str] = ..., hostname: _Optional[str] = ..., sdk: _Optional[str] = ..., sdk_version: _Optional[str] = ..., slots: _Optional[int] = ..., queues: _Optional[_Iterable[str]] = ..., capabilities: _Optional[_Iterable[str]] = ..., leaving: _Optional[bool] = ..., version: _Optional[str] = ...) -> None: ...

class HeartbeatRequest(_message.Message):
    __slots__ = ("jobs", "worker", "validate_only")
    class JobsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: HeartbeatJobUpdate
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[HeartbeatJobUpdate, _Mapping]] = ...) -> None: ...
    JOBS_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.MessageMap[str, HeartbeatJobUpdate]
    worker: WorkerFacts
    validate_only: bool
    def __init__(self, jobs: _Optional[_Mapping[str, HeartbeatJobUpdate]] = ..., worker: _Optional[_Union[WorkerFacts, _Mapping]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class HeartbeatJobResponse(_message.Message):
    __slots__ = ("status", "reason", "budget_exceeded", "lease_expires_at", "steps_cursor", "stop")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    BUDGET_EXCEEDED_FIELD_NUMBER: _ClassVar[int]
    LEASE_EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    STEPS_CURSOR_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    status: str
    reason: str
    budget_exceeded: bool
    lease_expires_at: _timestamp_pb2.Timestamp
    steps_cursor: str
    stop: StopCause
    def __init__(self, status: _Optional[str] = ..., reason: _Optional[str] = ..., budget_exceeded: _Optional[bool] = ..., lease_expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., steps_cursor: _Optional[str] = ..., stop: _Optional[_Union[StopCause, str]] = ...) -> None: ...

class HeartbeatResponse(_message.Message):
    __slots__ = ("jobs", "lease_expires_at", "order")
    class JobsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: HeartbeatJobResponse
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[HeartbeatJobResponse, _Mapping]] = ...) -> None: ...
    JOBS_FIELD_NUMBER: _ClassVar[int]
    LEASE_EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.MessageMap[str, HeartbeatJobResponse]
    lease_expires_at: _timestamp_pb2.Timestamp
    order: str
    def __init__(self, jobs: _Optional[_Mapping[str, HeartbeatJobResponse]] = ..., lease_expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., order: _Optional[str] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ("queues", "job_ids", "types", "last_event_id", "from_now")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    LAST_EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_NOW_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedScalarFieldContainer[str]
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    types: _containers.RepeatedScalarFieldContainer[str]
    last_event_id: int
    from_now: bool
    def __init__(self, queues: _Optional[_Iterable[str]] = ..., job_ids: _Optional[_Iterable[str]] = ..., types: _Optional[_Iterable[str]] = ..., last_event_id: _Optional[int] = ..., from_now: _Optional[bool] = ...) -> None: ...

class SubscribeEvent(_message.Message):
    __slots__ = ("seq", "type", "job_id", "queue", "at_ns", "data_json", "index", "actor", "reason", "attempt", "worker_id")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    AT_NS_FIELD_NUMBER: _ClassVar[int]
    DATA_JSON_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    seq: int
    type: str
    job_id: str
    queue: str
    at_ns: int
    data_json: str
    index: int
    actor: str
    reason: str
    attempt: int
    worker_id: str
    def __init__(self, seq: _Optional[int] = ..., type: _Optional[str] = ..., job_id: _Optional[str] = ..., queue: _Optional[str] = ..., at_ns: _Optional[int] = ..., data_json: _Optional[str] = ..., index: _Optional[int] = ..., actor: _Optional[str] = ..., reason: _Optional[str] = ..., attempt: _Optional[int] = ..., worker_id: _Optional[str] = ...) -> None: ...

class GetServerInfoRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetServerInfoResponse(_message.Message):
    __slots__ = ("server_version", "api_version", "payload_bytes_max", "cluster_id", "features")
    SERVER_VERSION_FIELD_NUMBER: _ClassVar[int]
    API_VERSION_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    FEATURES_FIELD_NUMBER: _ClassVar[int]
    server_version: str
    api_version: str
    payload_bytes_max: int
    cluster_id: str
    features: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, server_version: _Optional[str] = ..., api_version: _Optional[str] = ..., payload_bytes_max: _Optional[int] = ..., cluster_id: _Optional[str] = ..., features: _Optional[_Iterable[str]] = ...) -> None: ...

class ErrorDetail(_message.Message):
    __slots__ = ("reason", "field", "retry_after_ms")
    REASON_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    reason: str
    field: str
    retry_after_ms: int
    def __init__(self, reason: _Optional[str] = ..., field: _Optional[str] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...

class SettingConflict(_message.Message):
    __slots__ = ("version",)
    VERSION_FIELD_NUMBER: _ClassVar[int]
    version: str
    def __init__(self, version: _Optional[str] = ...) -> None: ...

class JobBatch(_message.Message):
    __slots__ = ("id", "counts")
    ID_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    id: str
    counts: BatchCounts
    def __init__(self, id: _Optional[str] = ..., counts: _Optional[_Union[BatchCounts, _Mapping]] = ...) -> None: ...

class BatchCounts(_message.Message):
    __slots__ = ("total", "succeeded", "failed", "cancelled", "deleted")
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    total: int
    succeeded: int
    failed: int
    cancelled: int
    deleted: int
    def __init__(self, total: _Optional[int] = ..., succeeded: _Optional[int] = ..., failed: _Optional[int] = ..., cancelled: _Optional[int] = ..., deleted: _Optional[int] = ...) -> None: ...
