import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.options.v1 import short_pb2 as _short_pb2
from corvo.v1 import flow_pb2 as _flow_pb2
from corvo.v1 import hold_pb2 as _hold_pb2
from corvo.v1 import queue_pb2 as _queue_pb2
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

class JobState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    JOB_STATE_UNSPECIFIED: _ClassVar[JobState]
    JOB_STATE_PENDING: _ClassVar[JobState]
    JOB_STATE_ACTIVE: _ClassVar[JobState]
    JOB_STATE_HELD: _ClassVar[JobState]
    JOB_STATE_COMPLETED: _ClassVar[JobState]
    JOB_STATE_RETRYING: _ClassVar[JobState]
    JOB_STATE_DEAD: _ClassVar[JobState]
    JOB_STATE_CANCELLED: _ClassVar[JobState]
    JOB_STATE_SCHEDULED: _ClassVar[JobState]
    JOB_STATE_WAITING: _ClassVar[JobState]
    JOB_STATE_ROLLING_BACK: _ClassVar[JobState]
    JOB_STATE_PARKED: _ClassVar[JobState]

class FailureKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FAILURE_KIND_UNSPECIFIED: _ClassVar[FailureKind]
    FAILURE_KIND_HANDLER: _ClassVar[FailureKind]
    FAILURE_KIND_LEASE_EXPIRED: _ClassVar[FailureKind]
    FAILURE_KIND_TIME_LIMIT: _ClassVar[FailureKind]
    FAILURE_KIND_EXPIRED: _ClassVar[FailureKind]
    FAILURE_KIND_DAMAGED: _ClassVar[FailureKind]
    FAILURE_KIND_DEPENDENCY_MISSING: _ClassVar[FailureKind]
    FAILURE_KIND_REJECTED: _ClassVar[FailureKind]
    FAILURE_KIND_STEP_MISTAKE: _ClassVar[FailureKind]
    FAILURE_KIND_ROLLBACK_BLOCKED: _ClassVar[FailureKind]
    FAILURE_KIND_NOT_DELETED: _ClassVar[FailureKind]

class CancelCause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CANCEL_CAUSE_UNSPECIFIED: _ClassVar[CancelCause]
    CANCEL_CAUSE_REQUEST: _ClassVar[CancelCause]
    CANCEL_CAUSE_HANDLER: _ClassVar[CancelCause]
    CANCEL_CAUSE_REPLACED: _ClassVar[CancelCause]
    CANCEL_CAUSE_BUDGET: _ClassVar[CancelCause]
    CANCEL_CAUSE_PARENT: _ClassVar[CancelCause]
    CANCEL_CAUSE_DEADLOCK: _ClassVar[CancelCause]
JOB_STATE_UNSPECIFIED: JobState
JOB_STATE_PENDING: JobState
JOB_STATE_ACTIVE: JobState
JOB_STATE_HELD: JobState
JOB_STATE_COMPLETED: JobState
JOB_STATE_RETRYING: JobState
JOB_STATE_DEAD: JobState
JOB_STATE_CANCELLED: JobState
JOB_STATE_SCHEDULED: JobState
JOB_STATE_WAITING: JobState
JOB_STATE_ROLLING_BACK: JobState
JOB_STATE_PARKED: JobState
FAILURE_KIND_UNSPECIFIED: FailureKind
FAILURE_KIND_HANDLER: FailureKind
FAILURE_KIND_LEASE_EXPIRED: FailureKind
FAILURE_KIND_TIME_LIMIT: FailureKind
FAILURE_KIND_EXPIRED: FailureKind
FAILURE_KIND_DAMAGED: FailureKind
FAILURE_KIND_DEPENDENCY_MISSING: FailureKind
FAILURE_KIND_REJECTED: FailureKind
FAILURE_KIND_STEP_MISTAKE: FailureKind
FAILURE_KIND_ROLLBACK_BLOCKED: FailureKind
FAILURE_KIND_NOT_DELETED: FailureKind
CANCEL_CAUSE_UNSPECIFIED: CancelCause
CANCEL_CAUSE_REQUEST: CancelCause
CANCEL_CAUSE_HANDLER: CancelCause
CANCEL_CAUSE_REPLACED: CancelCause
CANCEL_CAUSE_BUDGET: CancelCause
CANCEL_CAUSE_PARENT: CancelCause
CANCEL_CAUSE_DEADLOCK: CancelCause

class JobError(_message.Message):
    __slots__ = ("id", "job_id", "attempt", "error", "backtrace", "created_at", "worker_id", "started_at", "worker_version", "kind", "error_type")
    ID_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    BACKTRACE_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    WORKER_VERSION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
    id: int
    job_id: str
    attempt: int
    error: str
    backtrace: str
    created_at: _timestamp_pb2.Timestamp
    worker_id: str
    started_at: _timestamp_pb2.Timestamp
    worker_version: str
    kind: FailureKind
    error_type: str
    def __init__(self, id: _Optional[int] = ..., job_id: _Optional[str] = ..., attempt: _Optional[int] = ..., error: _Optional[str] = ..., backtrace: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., worker_id: _Optional[str] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., worker_version: _Optional[str] = ..., kind: _Optional[_Union[FailureKind, str]] = ..., error_type: _Optional[str] = ...) -> None: ...

class Job(_message.Message):
    __slots__ = ("id", "queue", "state", "payload_json", "priority", "attempt", "max_retries", "retry_backoff", "retry_base_delay_ms", "retry_max_delay_ms", "unique_key", "worker_id", "hostname", "tags_json", "progress_json", "checkpoint_json", "result_json", "lease_expires_at", "scheduled_at", "expire_at", "parent_id", "created_at", "started_at", "completed_at", "failed_at", "errors", "agent", "hold_reason", "fence", "cancelled_at", "revision_note", "revisions", "cost_usd", "releases", "release_reason", "chain_id", "chain_step", "chain_config_json", "waiting_for", "batch_id", "schedule_id", "schedule_slot_at", "callback_url", "creator", "artifacts", "flow", "time_limit_ms", "step_count", "parent_step", "awaited", "holds", "idempotency_key", "callback_of", "result_error", "cancel_cause", "ending", "undo_count", "undone_count", "point_of_no_return", "undoing", "retried_as", "stable_key", "options", "changed_index", "hidden_fields")
    ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRIES_FIELD_NUMBER: _ClassVar[int]
    RETRY_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    RETRY_BASE_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    RETRY_MAX_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_JSON_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    LEASE_EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AT_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_AT_FIELD_NUMBER: _ClassVar[int]
    FAILED_AT_FIELD_NUMBER: _ClassVar[int]
    ERRORS_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_AT_FIELD_NUMBER: _ClassVar[int]
    REVISION_NOTE_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    COST_USD_FIELD_NUMBER: _ClassVar[int]
    RELEASES_FIELD_NUMBER: _ClassVar[int]
    RELEASE_REASON_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_STEP_FIELD_NUMBER: _ClassVar[int]
    CHAIN_CONFIG_JSON_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_SLOT_AT_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_URL_FIELD_NUMBER: _ClassVar[int]
    CREATOR_FIELD_NUMBER: _ClassVar[int]
    ARTIFACTS_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    STEP_COUNT_FIELD_NUMBER: _ClassVar[int]
    PARENT_STEP_FIELD_NUMBER: _ClassVar[int]
    AWAITED_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_OF_FIELD_NUMBER: _ClassVar[int]
    RESULT_ERROR_FIELD_NUMBER: _ClassVar[int]
    CANCEL_CAUSE_FIELD_NUMBER: _ClassVar[int]
    ENDING_FIELD_NUMBER: _ClassVar[int]
    UNDO_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNDONE_COUNT_FIELD_NUMBER: _ClassVar[int]
    POINT_OF_NO_RETURN_FIELD_NUMBER: _ClassVar[int]
    UNDOING_FIELD_NUMBER: _ClassVar[int]
    RETRIED_AS_FIELD_NUMBER: _ClassVar[int]
    STABLE_KEY_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_INDEX_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELDS_FIELD_NUMBER: _ClassVar[int]
    id: str
    queue: str
    state: JobState
    payload_json: str
    priority: int
    attempt: int
    max_retries: int
    retry_backoff: str
    retry_base_delay_ms: int
    retry_max_delay_ms: int
    unique_key: str
    worker_id: str
    hostname: str
    tags_json: str
    progress_json: str
    checkpoint_json: str
    result_json: str
    lease_expires_at: _timestamp_pb2.Timestamp
    scheduled_at: _timestamp_pb2.Timestamp
    expire_at: _timestamp_pb2.Timestamp
    parent_id: str
    created_at: _timestamp_pb2.Timestamp
    started_at: _timestamp_pb2.Timestamp
    completed_at: _timestamp_pb2.Timestamp
    failed_at: _timestamp_pb2.Timestamp
    errors: _containers.RepeatedCompositeFieldContainer[JobError]
    agent: _worker_pb2.AgentState
    hold_reason: str
    fence: int
    cancelled_at: _timestamp_pb2.Timestamp
    revision_note: str
    revisions: int
    cost_usd: float
    releases: int
    release_reason: str
    chain_id: str
    chain_step: int
    chain_config_json: str
    waiting_for: _containers.RepeatedCompositeFieldContainer[JobDependency]
    batch_id: str
    schedule_id: str
    schedule_slot_at: _timestamp_pb2.Timestamp
    callback_url: str
    creator: str
    artifacts: _containers.RepeatedCompositeFieldContainer[_worker_pb2.JobArtifact]
    flow: _flow_pb2.Flow
    time_limit_ms: int
    step_count: int
    parent_step: str
    awaited: _queue_pb2.AwaitedStep
    holds: _containers.RepeatedCompositeFieldContainer[_hold_pb2.Hold]
    idempotency_key: str
    callback_of: _worker_pb2.JobBatch
    result_error: str
    cancel_cause: CancelCause
    ending: JobState
    undo_count: int
    undone_count: int
    point_of_no_return: str
    undoing: _worker_pb2.Undoing
    retried_as: str
    stable_key: str
    options: _worker_pb2.EnqueueRequest
    changed_index: int
    hidden_fields: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[JobState, str]] = ..., payload_json: _Optional[str] = ..., priority: _Optional[int] = ..., attempt: _Optional[int] = ..., max_retries: _Optional[int] = ..., retry_backoff: _Optional[str] = ..., retry_base_delay_ms: _Optional[int] = ..., retry_max_delay_ms: _Optional[int] = ..., unique_key: _Optional[str] = ..., worker_id: _Optional[str] = ..., hostname: _Optional[str] = ..., tags_json: _Optional[str] = ..., progress_json: _Optional[str] = ..., checkpoint_json: _Optional[str] = ..., result_json: _Optional[str] = ..., lease_expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., parent_id: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., completed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., failed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., errors: _Optional[_Iterable[_Union[JobError, _Mapping]]] = ..., agent: _Optional[_Union[_worker_pb2.AgentState, _Mapping]] = ..., hold_reason: _Optional[str] = ..., fence: _Optional[int] = ..., cancelled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., revision_note: _Optional[str] = ..., revisions: _Optional[int] = ..., cost_usd: _Optional[float] = ..., releases: _Optional[int] = ..., release_reason: _Optional[str] = ..., chain_id: _Optional[str] = ..., chain_step: _Optional[int] = ..., chain_config_json: _Optional[str] = ..., waiting_for: _Optional[_Iterable[_Union[JobDependency, _Mapping]]] = ..., batch_id: _Optional[str] = ..., schedule_id: _Optional[str] = ..., schedule_slot_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., callback_url: _Optional[str] = ..., creator: _Optional[str] = ..., artifacts: _Optional[_Iterable[_Union[_worker_pb2.JobArtifact, _Mapping]]] = ..., flow: _Optional[_Union[_flow_pb2.Flow, _Mapping]] = ..., time_limit_ms: _Optional[int] = ..., step_count: _Optional[int] = ..., parent_step: _Optional[str] = ..., awaited: _Optional[_Union[_queue_pb2.AwaitedStep, _Mapping]] = ..., holds: _Optional[_Iterable[_Union[_hold_pb2.Hold, _Mapping]]] = ..., idempotency_key: _Optional[str] = ..., callback_of: _Optional[_Union[_worker_pb2.JobBatch, _Mapping]] = ..., result_error: _Optional[str] = ..., cancel_cause: _Optional[_Union[CancelCause, str]] = ..., ending: _Optional[_Union[JobState, str]] = ..., undo_count: _Optional[int] = ..., undone_count: _Optional[int] = ..., point_of_no_return: _Optional[str] = ..., undoing: _Optional[_Union[_worker_pb2.Undoing, _Mapping]] = ..., retried_as: _Optional[str] = ..., stable_key: _Optional[str] = ..., options: _Optional[_Union[_worker_pb2.EnqueueRequest, _Mapping]] = ..., changed_index: _Optional[int] = ..., hidden_fields: _Optional[_Iterable[str]] = ...) -> None: ...

class JobDependency(_message.Message):
    __slots__ = ("job_id", "state", "met", "reason")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    MET_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    state: str
    met: bool
    reason: str
    def __init__(self, job_id: _Optional[str] = ..., state: _Optional[str] = ..., met: _Optional[bool] = ..., reason: _Optional[str] = ...) -> None: ...

class GetJobRequest(_message.Message):
    __slots__ = ("job_id", "min_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class GetJobResponse(_message.Message):
    __slots__ = ("job", "log_index")
    JOB_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    job: Job
    log_index: int
    def __init__(self, job: _Optional[_Union[Job, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...

class FindJobRequest(_message.Message):
    __slots__ = ("idempotency_key", "queue", "unique_key", "min_index")
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    idempotency_key: str
    queue: str
    unique_key: str
    min_index: int
    def __init__(self, idempotency_key: _Optional[str] = ..., queue: _Optional[str] = ..., unique_key: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class FindJobResponse(_message.Message):
    __slots__ = ("job", "log_index")
    JOB_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    job: Job
    log_index: int
    def __init__(self, job: _Optional[_Union[Job, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...

class BulkGetJobsRequest(_message.Message):
    __slots__ = ("job_ids", "partial", "min_index")
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    partial: bool
    min_index: int
    def __init__(self, job_ids: _Optional[_Iterable[str]] = ..., partial: _Optional[bool] = ..., min_index: _Optional[int] = ...) -> None: ...

class BulkGetJobsResponse(_message.Message):
    __slots__ = ("jobs", "log_index", "damaged_job_ids")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[Job]
    log_index: int
    damaged_job_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, jobs: _Optional[_Iterable[_Union[Job, _Mapping]]] = ..., log_index: _Optional[int] = ..., damaged_job_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class AwaitJobsRequest(_message.Message):
    __slots__ = ("job_ids", "states", "timeout_ms", "wait_id", "min_index")
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    WAIT_ID_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    states: _containers.RepeatedScalarFieldContainer[JobState]
    timeout_ms: int
    wait_id: str
    min_index: int
    def __init__(self, job_ids: _Optional[_Iterable[str]] = ..., states: _Optional[_Iterable[_Union[JobState, str]]] = ..., timeout_ms: _Optional[int] = ..., wait_id: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class AwaitJobsResponse(_message.Message):
    __slots__ = ("jobs", "errors", "log_index")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    ERRORS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[Job]
    errors: _containers.RepeatedCompositeFieldContainer[AwaitError]
    log_index: int
    def __init__(self, jobs: _Optional[_Iterable[_Union[Job, _Mapping]]] = ..., errors: _Optional[_Iterable[_Union[AwaitError, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class AwaitError(_message.Message):
    __slots__ = ("job_id", "code", "reason", "message")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    code: str
    reason: str
    message: str
    def __init__(self, job_id: _Optional[str] = ..., code: _Optional[str] = ..., reason: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class RetryJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only", "if_state", "as_new", "from_step", "skip_undo", "seen")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    IF_STATE_FIELD_NUMBER: _ClassVar[int]
    AS_NEW_FIELD_NUMBER: _ClassVar[int]
    FROM_STEP_FIELD_NUMBER: _ClassVar[int]
    SKIP_UNDO_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    if_state: _containers.RepeatedScalarFieldContainer[str]
    as_new: bool
    from_step: str
    skip_undo: bool
    seen: SeenJob
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., if_state: _Optional[_Iterable[str]] = ..., as_new: _Optional[bool] = ..., from_step: _Optional[str] = ..., skip_undo: _Optional[bool] = ..., seen: _Optional[_Union[SeenJob, _Mapping]] = ...) -> None: ...

class RetryJobResponse(_message.Message):
    __slots__ = ("status", "hold_reason", "new_job_id")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    NEW_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    status: str
    hold_reason: str
    new_job_id: str
    def __init__(self, status: _Optional[str] = ..., hold_reason: _Optional[str] = ..., new_job_id: _Optional[str] = ...) -> None: ...

class CancelJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only", "note", "force", "undo_anyway", "if_state")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    UNDO_ANYWAY_FIELD_NUMBER: _ClassVar[int]
    IF_STATE_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    note: str
    force: bool
    undo_anyway: bool
    if_state: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., note: _Optional[str] = ..., force: _Optional[bool] = ..., undo_anyway: _Optional[bool] = ..., if_state: _Optional[_Iterable[str]] = ...) -> None: ...

class CancelJobResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class HoldJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only", "note", "if_state")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    IF_STATE_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    note: str
    if_state: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., note: _Optional[str] = ..., if_state: _Optional[_Iterable[str]] = ...) -> None: ...

class HoldJobResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ApproveJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only", "note", "hold_id")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    HOLD_ID_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    note: str
    hold_id: str
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., note: _Optional[str] = ..., hold_id: _Optional[str] = ...) -> None: ...

class ApproveJobResponse(_message.Message):
    __slots__ = ("status", "decision")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    DECISION_FIELD_NUMBER: _ClassVar[int]
    status: str
    decision: str
    def __init__(self, status: _Optional[str] = ..., decision: _Optional[str] = ...) -> None: ...

class RejectJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only", "revise", "payload_json", "checkpoint_json", "note", "hold_id")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    REVISE_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    HOLD_ID_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    revise: bool
    payload_json: str
    checkpoint_json: str
    note: str
    hold_id: str
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., revise: _Optional[bool] = ..., payload_json: _Optional[str] = ..., checkpoint_json: _Optional[str] = ..., note: _Optional[str] = ..., hold_id: _Optional[str] = ...) -> None: ...

class RejectJobResponse(_message.Message):
    __slots__ = ("status", "decision")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    DECISION_FIELD_NUMBER: _ClassVar[int]
    status: str
    decision: str
    def __init__(self, status: _Optional[str] = ..., decision: _Optional[str] = ...) -> None: ...

class MoveJobRequest(_message.Message):
    __slots__ = ("job_id", "queue", "request_id", "validate_only", "seen")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    queue: str
    request_id: str
    validate_only: bool
    seen: SeenJob
    def __init__(self, job_id: _Optional[str] = ..., queue: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., seen: _Optional[_Union[SeenJob, _Mapping]] = ...) -> None: ...

class MoveJobResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class DeleteJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only", "force", "if_state", "seen")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    IF_STATE_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    force: bool
    if_state: _containers.RepeatedScalarFieldContainer[str]
    seen: SeenJob
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., force: _Optional[bool] = ..., if_state: _Optional[_Iterable[str]] = ..., seen: _Optional[_Union[SeenJob, _Mapping]] = ...) -> None: ...

class DeleteJobResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class RequeueJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class RequeueJobResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ChangeJobPriorityRequest(_message.Message):
    __slots__ = ("job_id", "priority", "request_id", "validate_only")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    priority: str
    request_id: str
    validate_only: bool
    def __init__(self, job_id: _Optional[str] = ..., priority: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ChangeJobPriorityResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ChangeJobRequest(_message.Message):
    __slots__ = ("job_id", "idempotency_key", "queue", "unique_key", "scheduled_at", "delay_ms", "priority", "payload_json", "request_id", "note", "validate_only", "seen")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_AT_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_JSON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    idempotency_key: str
    queue: str
    unique_key: str
    scheduled_at: _timestamp_pb2.Timestamp
    delay_ms: int
    priority: str
    payload_json: str
    request_id: str
    note: str
    validate_only: bool
    seen: SeenJob
    def __init__(self, job_id: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., queue: _Optional[str] = ..., unique_key: _Optional[str] = ..., scheduled_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., delay_ms: _Optional[int] = ..., priority: _Optional[str] = ..., payload_json: _Optional[str] = ..., request_id: _Optional[str] = ..., note: _Optional[str] = ..., validate_only: _Optional[bool] = ..., seen: _Optional[_Union[SeenJob, _Mapping]] = ...) -> None: ...

class ChangeJobResponse(_message.Message):
    __slots__ = ("job_id", "queue", "state", "decision")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    DECISION_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    queue: str
    state: JobState
    decision: str
    def __init__(self, job_id: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[JobState, str]] = ..., decision: _Optional[str] = ...) -> None: ...

class SeenJob(_message.Message):
    __slots__ = ("id", "state", "queue", "attempt", "started_at", "hold_id", "undone_count", "changed_index")
    ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    HOLD_ID_FIELD_NUMBER: _ClassVar[int]
    UNDONE_COUNT_FIELD_NUMBER: _ClassVar[int]
    CHANGED_INDEX_FIELD_NUMBER: _ClassVar[int]
    id: str
    state: str
    queue: str
    attempt: int
    started_at: _timestamp_pb2.Timestamp
    hold_id: str
    undone_count: int
    changed_index: int
    def __init__(self, id: _Optional[str] = ..., state: _Optional[str] = ..., queue: _Optional[str] = ..., attempt: _Optional[int] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., hold_id: _Optional[str] = ..., undone_count: _Optional[int] = ..., changed_index: _Optional[int] = ...) -> None: ...
