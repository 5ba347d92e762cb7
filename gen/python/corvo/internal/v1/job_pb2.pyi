from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import hold_pb2 as _hold_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class JobDocument(_message.Message):
    __slots__ = ("checkpoint_json", "progress_json", "result_json", "failures", "failures_total", "artifacts", "codeq_error", "codeq_result_json", "iteration", "agent_cost_nanos", "cost_nanos", "attempts_before", "iterations_kept", "iterations_total", "iteration_bytes", "revision_note", "revisions", "lease_lost", "releases", "release_reason", "cancel_cause", "result_error", "parent_step", "detached", "holds", "holds_total", "holds_index", "approved_step", "approved_nanos", "lineage", "exceeded_limits", "totals", "ending", "undo_count", "undone_count", "point_of_no_return", "undoing", "undoing_result_json", "retried_as", "jobs_committed", "moved_index", "changed_index", "breaker_fence", "breaker_since_ms", "first_received_ms", "dead_letter_source")
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_JSON_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    FAILURES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    ARTIFACTS_FIELD_NUMBER: _ClassVar[int]
    CODEQ_ERROR_FIELD_NUMBER: _ClassVar[int]
    CODEQ_RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    AGENT_COST_NANOS_FIELD_NUMBER: _ClassVar[int]
    COST_NANOS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_BEFORE_FIELD_NUMBER: _ClassVar[int]
    ITERATIONS_KEPT_FIELD_NUMBER: _ClassVar[int]
    ITERATIONS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    ITERATION_BYTES_FIELD_NUMBER: _ClassVar[int]
    REVISION_NOTE_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    LEASE_LOST_FIELD_NUMBER: _ClassVar[int]
    RELEASES_FIELD_NUMBER: _ClassVar[int]
    RELEASE_REASON_FIELD_NUMBER: _ClassVar[int]
    CANCEL_CAUSE_FIELD_NUMBER: _ClassVar[int]
    RESULT_ERROR_FIELD_NUMBER: _ClassVar[int]
    PARENT_STEP_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    HOLDS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    HOLDS_INDEX_FIELD_NUMBER: _ClassVar[int]
    APPROVED_STEP_FIELD_NUMBER: _ClassVar[int]
    APPROVED_NANOS_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    EXCEEDED_LIMITS_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    ENDING_FIELD_NUMBER: _ClassVar[int]
    UNDO_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNDONE_COUNT_FIELD_NUMBER: _ClassVar[int]
    POINT_OF_NO_RETURN_FIELD_NUMBER: _ClassVar[int]
    UNDOING_FIELD_NUMBER: _ClassVar[int]
    UNDOING_RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    RETRIED_AS_FIELD_NUMBER: _ClassVar[int]
    JOBS_COMMITTED_FIELD_NUMBER: _ClassVar[int]
    MOVED_INDEX_FIELD_NUMBER: _ClassVar[int]
    CHANGED_INDEX_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FENCE_FIELD_NUMBER: _ClassVar[int]
    BREAKER_SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    FIRST_RECEIVED_MS_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_SOURCE_FIELD_NUMBER: _ClassVar[int]
    checkpoint_json: bytes
    progress_json: bytes
    result_json: bytes
    failures: _containers.RepeatedCompositeFieldContainer[JobFailure]
    failures_total: int
    artifacts: _containers.RepeatedScalarFieldContainer[bytes]
    codeq_error: bytes
    codeq_result_json: bytes
    iteration: int
    agent_cost_nanos: int
    cost_nanos: int
    attempts_before: int
    iterations_kept: int
    iterations_total: int
    iteration_bytes: int
    revision_note: bytes
    revisions: int
    lease_lost: int
    releases: int
    release_reason: bytes
    cancel_cause: int
    result_error: bytes
    parent_step: bytes
    detached: int
    holds: bytes
    holds_total: int
    holds_index: int
    approved_step: bytes
    approved_nanos: int
    lineage: bytes
    exceeded_limits: bytes
    totals: bytes
    ending: int
    undo_count: int
    undone_count: int
    point_of_no_return: bytes
    undoing: bytes
    undoing_result_json: bytes
    retried_as: bytes
    jobs_committed: int
    moved_index: int
    changed_index: int
    breaker_fence: int
    breaker_since_ms: int
    first_received_ms: int
    dead_letter_source: bytes
    def __init__(self, checkpoint_json: _Optional[bytes] = ..., progress_json: _Optional[bytes] = ..., result_json: _Optional[bytes] = ..., failures: _Optional[_Iterable[_Union[JobFailure, _Mapping]]] = ..., failures_total: _Optional[int] = ..., artifacts: _Optional[_Iterable[bytes]] = ..., codeq_error: _Optional[bytes] = ..., codeq_result_json: _Optional[bytes] = ..., iteration: _Optional[int] = ..., agent_cost_nanos: _Optional[int] = ..., cost_nanos: _Optional[int] = ..., attempts_before: _Optional[int] = ..., iterations_kept: _Optional[int] = ..., iterations_total: _Optional[int] = ..., iteration_bytes: _Optional[int] = ..., revision_note: _Optional[bytes] = ..., revisions: _Optional[int] = ..., lease_lost: _Optional[int] = ..., releases: _Optional[int] = ..., release_reason: _Optional[bytes] = ..., cancel_cause: _Optional[int] = ..., result_error: _Optional[bytes] = ..., parent_step: _Optional[bytes] = ..., detached: _Optional[int] = ..., holds: _Optional[bytes] = ..., holds_total: _Optional[int] = ..., holds_index: _Optional[int] = ..., approved_step: _Optional[bytes] = ..., approved_nanos: _Optional[int] = ..., lineage: _Optional[bytes] = ..., exceeded_limits: _Optional[bytes] = ..., totals: _Optional[bytes] = ..., ending: _Optional[int] = ..., undo_count: _Optional[int] = ..., undone_count: _Optional[int] = ..., point_of_no_return: _Optional[bytes] = ..., undoing: _Optional[bytes] = ..., undoing_result_json: _Optional[bytes] = ..., retried_as: _Optional[bytes] = ..., jobs_committed: _Optional[int] = ..., moved_index: _Optional[int] = ..., changed_index: _Optional[int] = ..., breaker_fence: _Optional[int] = ..., breaker_since_ms: _Optional[int] = ..., first_received_ms: _Optional[int] = ..., dead_letter_source: _Optional[bytes] = ...) -> None: ...

class WorkflowFacts(_message.Message):
    __slots__ = ("reason", "failed_steps", "ack", "holds", "has_undone", "ignores_pins", "earlier_pin", "waits_to_end", "timed_out_signals", "traced_version")
    REASON_FIELD_NUMBER: _ClassVar[int]
    FAILED_STEPS_FIELD_NUMBER: _ClassVar[int]
    ACK_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    HAS_UNDONE_FIELD_NUMBER: _ClassVar[int]
    IGNORES_PINS_FIELD_NUMBER: _ClassVar[int]
    EARLIER_PIN_FIELD_NUMBER: _ClassVar[int]
    WAITS_TO_END_FIELD_NUMBER: _ClassVar[int]
    TIMED_OUT_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    TRACED_VERSION_FIELD_NUMBER: _ClassVar[int]
    reason: int
    failed_steps: _containers.RepeatedScalarFieldContainer[str]
    ack: bytes
    holds: _containers.RepeatedCompositeFieldContainer[_hold_pb2.Hold]
    has_undone: bool
    ignores_pins: bool
    earlier_pin: str
    waits_to_end: bool
    timed_out_signals: _containers.RepeatedScalarFieldContainer[str]
    traced_version: int
    def __init__(self, reason: _Optional[int] = ..., failed_steps: _Optional[_Iterable[str]] = ..., ack: _Optional[bytes] = ..., holds: _Optional[_Iterable[_Union[_hold_pb2.Hold, _Mapping]]] = ..., has_undone: _Optional[bool] = ..., ignores_pins: _Optional[bool] = ..., earlier_pin: _Optional[str] = ..., waits_to_end: _Optional[bool] = ..., timed_out_signals: _Optional[_Iterable[str]] = ..., traced_version: _Optional[int] = ...) -> None: ...

class HandBacks(_message.Message):
    __slots__ = ("workers", "reason")
    class Worker(_message.Message):
        __slots__ = ("id", "hostname")
        ID_FIELD_NUMBER: _ClassVar[int]
        HOSTNAME_FIELD_NUMBER: _ClassVar[int]
        id: str
        hostname: str
        def __init__(self, id: _Optional[str] = ..., hostname: _Optional[str] = ...) -> None: ...
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    workers: _containers.RepeatedCompositeFieldContainer[HandBacks.Worker]
    reason: str
    def __init__(self, workers: _Optional[_Iterable[_Union[HandBacks.Worker, _Mapping]]] = ..., reason: _Optional[str] = ...) -> None: ...

class StepFacts(_message.Message):
    __slots__ = ("timeout_ms", "reserve_nanos", "child_pin", "child_ended_ms", "child_ended_version", "child_reason", "child_error", "child_result_json", "child_obstacle", "child_runs_on", "child_lacks_result", "skipped_step", "second_offer", "is_undone")
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    RESERVE_NANOS_FIELD_NUMBER: _ClassVar[int]
    CHILD_PIN_FIELD_NUMBER: _ClassVar[int]
    CHILD_ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    CHILD_ENDED_VERSION_FIELD_NUMBER: _ClassVar[int]
    CHILD_REASON_FIELD_NUMBER: _ClassVar[int]
    CHILD_ERROR_FIELD_NUMBER: _ClassVar[int]
    CHILD_RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    CHILD_OBSTACLE_FIELD_NUMBER: _ClassVar[int]
    CHILD_RUNS_ON_FIELD_NUMBER: _ClassVar[int]
    CHILD_LACKS_RESULT_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_STEP_FIELD_NUMBER: _ClassVar[int]
    SECOND_OFFER_FIELD_NUMBER: _ClassVar[int]
    IS_UNDONE_FIELD_NUMBER: _ClassVar[int]
    timeout_ms: int
    reserve_nanos: int
    child_pin: str
    child_ended_ms: int
    child_ended_version: int
    child_reason: int
    child_error: str
    child_result_json: str
    child_obstacle: str
    child_runs_on: bool
    child_lacks_result: bool
    skipped_step: str
    second_offer: int
    is_undone: bool
    def __init__(self, timeout_ms: _Optional[int] = ..., reserve_nanos: _Optional[int] = ..., child_pin: _Optional[str] = ..., child_ended_ms: _Optional[int] = ..., child_ended_version: _Optional[int] = ..., child_reason: _Optional[int] = ..., child_error: _Optional[str] = ..., child_result_json: _Optional[str] = ..., child_obstacle: _Optional[str] = ..., child_runs_on: _Optional[bool] = ..., child_lacks_result: _Optional[bool] = ..., skipped_step: _Optional[str] = ..., second_offer: _Optional[int] = ..., is_undone: _Optional[bool] = ...) -> None: ...

class StoredUndo(_message.Message):
    __slots__ = ("holder", "request", "undoing", "state", "job_id", "requested", "undecided", "kept", "result_json", "result_job_id")
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    UNDOING_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUESTED_FIELD_NUMBER: _ClassVar[int]
    UNDECIDED_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    RESULT_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    holder: str
    request: bytes
    undoing: bytes
    state: int
    job_id: str
    requested: bool
    undecided: bool
    kept: bool
    result_json: bytes
    result_job_id: str
    def __init__(self, holder: _Optional[str] = ..., request: _Optional[bytes] = ..., undoing: _Optional[bytes] = ..., state: _Optional[int] = ..., job_id: _Optional[str] = ..., requested: _Optional[bool] = ..., undecided: _Optional[bool] = ..., kept: _Optional[bool] = ..., result_json: _Optional[bytes] = ..., result_job_id: _Optional[str] = ...) -> None: ...

class ArchivedTotals(_message.Message):
    __slots__ = ("namespace", "descendant_nanos", "is_unknown", "has_independent")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    DESCENDANT_NANOS_FIELD_NUMBER: _ClassVar[int]
    IS_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    HAS_INDEPENDENT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    descendant_nanos: float
    is_unknown: bool
    has_independent: bool
    def __init__(self, namespace: _Optional[str] = ..., descendant_nanos: _Optional[float] = ..., is_unknown: _Optional[bool] = ..., has_independent: _Optional[bool] = ...) -> None: ...

class CoveringBudgets(_message.Message):
    __slots__ = ("keys",)
    KEYS_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, keys: _Optional[_Iterable[str]] = ...) -> None: ...

class HoldList(_message.Message):
    __slots__ = ("holds",)
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    holds: _containers.RepeatedCompositeFieldContainer[_hold_pb2.Hold]
    def __init__(self, holds: _Optional[_Iterable[_Union[_hold_pb2.Hold, _Mapping]]] = ...) -> None: ...

class Lineage(_message.Message):
    __slots__ = ("ancestors", "queues", "tags", "max_cost_nanos")
    ANCESTORS_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    MAX_COST_NANOS_FIELD_NUMBER: _ClassVar[int]
    ancestors: _containers.RepeatedScalarFieldContainer[float]
    queues: _containers.RepeatedScalarFieldContainer[str]
    tags: _containers.RepeatedScalarFieldContainer[str]
    max_cost_nanos: float
    def __init__(self, ancestors: _Optional[_Iterable[float]] = ..., queues: _Optional[_Iterable[str]] = ..., tags: _Optional[_Iterable[str]] = ..., max_cost_nanos: _Optional[float] = ...) -> None: ...

class IterationRecord(_message.Message):
    __slots__ = ("id", "iteration", "status", "checkpoint_json", "hold_reason", "result_json", "usage", "at_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    iteration: int
    status: int
    checkpoint_json: bytes
    hold_reason: bytes
    result_json: bytes
    usage: bytes
    at_ms: int
    def __init__(self, id: _Optional[int] = ..., iteration: _Optional[int] = ..., status: _Optional[int] = ..., checkpoint_json: _Optional[bytes] = ..., hold_reason: _Optional[bytes] = ..., result_json: _Optional[bytes] = ..., usage: _Optional[bytes] = ..., at_ms: _Optional[int] = ...) -> None: ...

class JobFailure(_message.Message):
    __slots__ = ("attempt", "error", "backtrace", "at_ms", "worker_id", "started_at_ms", "worker_version", "kind", "error_type", "step")
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    BACKTRACE_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    WORKER_VERSION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    attempt: int
    error: bytes
    backtrace: bytes
    at_ms: int
    worker_id: bytes
    started_at_ms: int
    worker_version: bytes
    kind: int
    error_type: bytes
    step: bytes
    def __init__(self, attempt: _Optional[int] = ..., error: _Optional[bytes] = ..., backtrace: _Optional[bytes] = ..., at_ms: _Optional[int] = ..., worker_id: _Optional[bytes] = ..., started_at_ms: _Optional[int] = ..., worker_version: _Optional[bytes] = ..., kind: _Optional[int] = ..., error_type: _Optional[bytes] = ..., step: _Optional[bytes] = ...) -> None: ...

class RevokedLease(_message.Message):
    __slots__ = ("parent_seq", "worker_id", "sequence", "units")
    PARENT_SEQ_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    UNITS_FIELD_NUMBER: _ClassVar[int]
    parent_seq: float
    worker_id: bytes
    sequence: float
    units: _containers.RepeatedCompositeFieldContainer[HeldUnits]
    def __init__(self, parent_seq: _Optional[float] = ..., worker_id: _Optional[bytes] = ..., sequence: _Optional[float] = ..., units: _Optional[_Iterable[_Union[HeldUnits, _Mapping]]] = ...) -> None: ...

class HeldUnits(_message.Message):
    __slots__ = ("limit", "key", "cost")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    limit: float
    key: bytes
    cost: int
    def __init__(self, limit: _Optional[float] = ..., key: _Optional[bytes] = ..., cost: _Optional[int] = ...) -> None: ...

class ArchivedJob(_message.Message):
    __slots__ = ("seq", "created_ms", "state", "queue", "request", "document", "attempt", "started_ms", "ended_ms", "failed_ms", "expire_ms", "worker_id", "hostname", "fence", "ended_index", "namespace", "job_flags", "records")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    STARTED_MS_FIELD_NUMBER: _ClassVar[int]
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    FAILED_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_MS_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    ENDED_INDEX_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_FLAGS_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    created_ms: int
    state: int
    queue: bytes
    request: bytes
    document: bytes
    attempt: int
    started_ms: int
    ended_ms: int
    failed_ms: int
    expire_ms: int
    worker_id: bytes
    hostname: bytes
    fence: int
    ended_index: int
    namespace: bytes
    job_flags: int
    records: _containers.RepeatedCompositeFieldContainer[OwnedRecord]
    def __init__(self, seq: _Optional[int] = ..., created_ms: _Optional[int] = ..., state: _Optional[int] = ..., queue: _Optional[bytes] = ..., request: _Optional[bytes] = ..., document: _Optional[bytes] = ..., attempt: _Optional[int] = ..., started_ms: _Optional[int] = ..., ended_ms: _Optional[int] = ..., failed_ms: _Optional[int] = ..., expire_ms: _Optional[int] = ..., worker_id: _Optional[bytes] = ..., hostname: _Optional[bytes] = ..., fence: _Optional[int] = ..., ended_index: _Optional[int] = ..., namespace: _Optional[bytes] = ..., job_flags: _Optional[int] = ..., records: _Optional[_Iterable[_Union[OwnedRecord, _Mapping]]] = ...) -> None: ...

class OwnedRecord(_message.Message):
    __slots__ = ("kind", "content")
    KIND_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    kind: int
    content: bytes
    def __init__(self, kind: _Optional[int] = ..., content: _Optional[bytes] = ...) -> None: ...

class PausedPattern(_message.Message):
    __slots__ = ("actor", "reason")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    actor: str
    reason: str
    def __init__(self, actor: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...
