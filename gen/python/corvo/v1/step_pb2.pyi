import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.options.v1 import short_pb2 as _short_pb2
from corvo.v1 import flow_pb2 as _flow_pb2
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

class StepKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STEP_KIND_UNSPECIFIED: _ClassVar[StepKind]
    STEP_KIND_RUN: _ClassVar[StepKind]
    STEP_KIND_WAIT: _ClassVar[StepKind]
    STEP_KIND_CALL: _ClassVar[StepKind]
    STEP_KIND_QUESTION: _ClassVar[StepKind]
    STEP_KIND_SLEEP: _ClassVar[StepKind]
    STEP_KIND_START: _ClassVar[StepKind]
    STEP_KIND_GROUP: _ClassVar[StepKind]
    STEP_KIND_PATCH: _ClassVar[StepKind]

class StepState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STEP_STATE_UNSPECIFIED: _ClassVar[StepState]
    STEP_STATE_OPEN: _ClassVar[StepState]
    STEP_STATE_COMPLETED: _ClassVar[StepState]
    STEP_STATE_FAILED: _ClassVar[StepState]
    STEP_STATE_CANCELLED: _ClassVar[StepState]

class UndoState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    UNDO_STATE_UNSPECIFIED: _ClassVar[UndoState]
    UNDO_STATE_RECORDED: _ClassVar[UndoState]
    UNDO_STATE_STARTED: _ClassVar[UndoState]
    UNDO_STATE_COMPLETED: _ClassVar[UndoState]
    UNDO_STATE_FAILED: _ClassVar[UndoState]
    UNDO_STATE_SKIPPED: _ClassVar[UndoState]

class StepAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STEP_ACTION_UNSPECIFIED: _ClassVar[StepAction]
    STEP_ACTION_RESEND: _ClassVar[StepAction]
    STEP_ACTION_PARK: _ClassVar[StepAction]
    STEP_ACTION_STOP: _ClassVar[StepAction]
    STEP_ACTION_SUSPENDED: _ClassVar[StepAction]
    STEP_ACTION_LEASE_LOST: _ClassVar[StepAction]
STEP_KIND_UNSPECIFIED: StepKind
STEP_KIND_RUN: StepKind
STEP_KIND_WAIT: StepKind
STEP_KIND_CALL: StepKind
STEP_KIND_QUESTION: StepKind
STEP_KIND_SLEEP: StepKind
STEP_KIND_START: StepKind
STEP_KIND_GROUP: StepKind
STEP_KIND_PATCH: StepKind
STEP_STATE_UNSPECIFIED: StepState
STEP_STATE_OPEN: StepState
STEP_STATE_COMPLETED: StepState
STEP_STATE_FAILED: StepState
STEP_STATE_CANCELLED: StepState
UNDO_STATE_UNSPECIFIED: UndoState
UNDO_STATE_RECORDED: UndoState
UNDO_STATE_STARTED: UndoState
UNDO_STATE_COMPLETED: UndoState
UNDO_STATE_FAILED: UndoState
UNDO_STATE_SKIPPED: UndoState
STEP_ACTION_UNSPECIFIED: StepAction
STEP_ACTION_RESEND: StepAction
STEP_ACTION_PARK: StepAction
STEP_ACTION_STOP: StepAction
STEP_ACTION_SUSPENDED: StepAction
STEP_ACTION_LEASE_LOST: StepAction

class StepUndo(_message.Message):
    __slots__ = ("step", "queue", "state", "job_id", "undecided", "kept")
    STEP_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    UNDECIDED_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    step: str
    queue: str
    state: UndoState
    job_id: str
    undecided: bool
    kept: bool
    def __init__(self, step: _Optional[str] = ..., queue: _Optional[str] = ..., state: _Optional[_Union[UndoState, str]] = ..., job_id: _Optional[str] = ..., undecided: _Optional[bool] = ..., kept: _Optional[bool] = ...) -> None: ...

class StepRecord(_message.Message):
    __slots__ = ("name", "kind", "state", "result_json", "error", "reason", "branch", "created_version", "finished_version", "started_at", "finished_at", "key", "signals", "children", "question", "deadline", "signal", "child", "actor", "note", "child_job_id", "detached", "usage", "reserved_usd", "cost_estimated", "hold_id", "fingerprint", "fingerprint_fields", "failures", "max_attempts", "runs", "concurrency", "irreversible", "undos", "attached", "undo_steps", "keep_steps", "skippable", "skip_reason", "hidden_fields")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    BRANCH_FIELD_NUMBER: _ClassVar[int]
    CREATED_VERSION_FIELD_NUMBER: _ClassVar[int]
    FINISHED_VERSION_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    QUESTION_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    CHILD_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    RESERVED_USD_FIELD_NUMBER: _ClassVar[int]
    COST_ESTIMATED_FIELD_NUMBER: _ClassVar[int]
    HOLD_ID_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELDS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    IRREVERSIBLE_FIELD_NUMBER: _ClassVar[int]
    UNDOS_FIELD_NUMBER: _ClassVar[int]
    ATTACHED_FIELD_NUMBER: _ClassVar[int]
    UNDO_STEPS_FIELD_NUMBER: _ClassVar[int]
    KEEP_STEPS_FIELD_NUMBER: _ClassVar[int]
    SKIPPABLE_FIELD_NUMBER: _ClassVar[int]
    SKIP_REASON_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: StepKind
    state: StepState
    result_json: str
    error: str
    reason: _worker_pb2.FailureReason
    branch: str
    created_version: int
    finished_version: int
    started_at: _timestamp_pb2.Timestamp
    finished_at: _timestamp_pb2.Timestamp
    key: str
    signals: _containers.RepeatedScalarFieldContainer[str]
    children: _containers.RepeatedScalarFieldContainer[str]
    question: str
    deadline: _timestamp_pb2.Timestamp
    signal: str
    child: str
    actor: str
    note: str
    child_job_id: str
    detached: bool
    usage: _worker_pb2.UsageReport
    reserved_usd: float
    cost_estimated: bool
    hold_id: str
    fingerprint: str
    fingerprint_fields: str
    failures: int
    max_attempts: int
    runs: int
    concurrency: int
    irreversible: bool
    undos: _containers.RepeatedCompositeFieldContainer[StepUndo]
    attached: bool
    undo_steps: _containers.RepeatedScalarFieldContainer[str]
    keep_steps: _containers.RepeatedScalarFieldContainer[str]
    skippable: bool
    skip_reason: str
    hidden_fields: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[_Union[StepKind, str]] = ..., state: _Optional[_Union[StepState, str]] = ..., result_json: _Optional[str] = ..., error: _Optional[str] = ..., reason: _Optional[_Union[_worker_pb2.FailureReason, str]] = ..., branch: _Optional[str] = ..., created_version: _Optional[int] = ..., finished_version: _Optional[int] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., finished_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., key: _Optional[str] = ..., signals: _Optional[_Iterable[str]] = ..., children: _Optional[_Iterable[str]] = ..., question: _Optional[str] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., signal: _Optional[str] = ..., child: _Optional[str] = ..., actor: _Optional[str] = ..., note: _Optional[str] = ..., child_job_id: _Optional[str] = ..., detached: _Optional[bool] = ..., usage: _Optional[_Union[_worker_pb2.UsageReport, _Mapping]] = ..., reserved_usd: _Optional[float] = ..., cost_estimated: _Optional[bool] = ..., hold_id: _Optional[str] = ..., fingerprint: _Optional[str] = ..., fingerprint_fields: _Optional[str] = ..., failures: _Optional[int] = ..., max_attempts: _Optional[int] = ..., runs: _Optional[int] = ..., concurrency: _Optional[int] = ..., irreversible: _Optional[bool] = ..., undos: _Optional[_Iterable[_Union[StepUndo, _Mapping]]] = ..., attached: _Optional[bool] = ..., undo_steps: _Optional[_Iterable[str]] = ..., keep_steps: _Optional[_Iterable[str]] = ..., skippable: _Optional[bool] = ..., skip_reason: _Optional[str] = ..., hidden_fields: _Optional[_Iterable[str]] = ...) -> None: ...

class StepStart(_message.Message):
    __slots__ = ("name", "branch", "kind", "fingerprint", "fingerprint_fields", "max_attempts", "reserve_usd", "undo", "irreversible", "wait", "child", "detached", "attached", "concurrency")
    NAME_FIELD_NUMBER: _ClassVar[int]
    BRANCH_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELDS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    RESERVE_USD_FIELD_NUMBER: _ClassVar[int]
    UNDO_FIELD_NUMBER: _ClassVar[int]
    IRREVERSIBLE_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    ATTACHED_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    name: str
    branch: str
    kind: StepKind
    fingerprint: str
    fingerprint_fields: str
    max_attempts: int
    reserve_usd: float
    undo: _worker_pb2.EnqueueRequest
    irreversible: bool
    wait: StepWait
    child: _worker_pb2.EnqueueRequest
    detached: bool
    attached: bool
    concurrency: int
    def __init__(self, name: _Optional[str] = ..., branch: _Optional[str] = ..., kind: _Optional[_Union[StepKind, str]] = ..., fingerprint: _Optional[str] = ..., fingerprint_fields: _Optional[str] = ..., max_attempts: _Optional[int] = ..., reserve_usd: _Optional[float] = ..., undo: _Optional[_Union[_worker_pb2.EnqueueRequest, _Mapping]] = ..., irreversible: _Optional[bool] = ..., wait: _Optional[_Union[StepWait, _Mapping]] = ..., child: _Optional[_Union[_worker_pb2.EnqueueRequest, _Mapping]] = ..., detached: _Optional[bool] = ..., attached: _Optional[bool] = ..., concurrency: _Optional[int] = ...) -> None: ...

class StepFinish(_message.Message):
    __slots__ = ("name", "run", "result_json", "error", "discard", "retry_after_ms", "usage", "cost_unknown")
    NAME_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DISCARD_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    COST_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    name: str
    run: int
    result_json: str
    error: str
    discard: bool
    retry_after_ms: int
    usage: _worker_pb2.UsageReport
    cost_unknown: bool
    def __init__(self, name: _Optional[str] = ..., run: _Optional[int] = ..., result_json: _Optional[str] = ..., error: _Optional[str] = ..., discard: _Optional[bool] = ..., retry_after_ms: _Optional[int] = ..., usage: _Optional[_Union[_worker_pb2.UsageReport, _Mapping]] = ..., cost_unknown: _Optional[bool] = ...) -> None: ...

class StepWait(_message.Message):
    __slots__ = ("signals", "children", "question", "timeout_ms", "deadline", "undo_steps", "keep_steps", "skipped_step", "skip_reason")
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    QUESTION_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    UNDO_STEPS_FIELD_NUMBER: _ClassVar[int]
    KEEP_STEPS_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_STEP_FIELD_NUMBER: _ClassVar[int]
    SKIP_REASON_FIELD_NUMBER: _ClassVar[int]
    signals: _containers.RepeatedScalarFieldContainer[str]
    children: _containers.RepeatedScalarFieldContainer[str]
    question: str
    timeout_ms: int
    deadline: _timestamp_pb2.Timestamp
    undo_steps: _containers.RepeatedScalarFieldContainer[str]
    keep_steps: _containers.RepeatedScalarFieldContainer[str]
    skipped_step: str
    skip_reason: str
    def __init__(self, signals: _Optional[_Iterable[str]] = ..., children: _Optional[_Iterable[str]] = ..., question: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., undo_steps: _Optional[_Iterable[str]] = ..., keep_steps: _Optional[_Iterable[str]] = ..., skipped_step: _Optional[str] = ..., skip_reason: _Optional[str] = ...) -> None: ...

class Suspension(_message.Message):
    __slots__ = ("count", "limits")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    count: int
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    def __init__(self, count: _Optional[int] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ...) -> None: ...

class StepUpdate(_message.Message):
    __slots__ = ("job_id", "fence", "cursor", "finish", "start", "suspend", "park", "further_steps", "traceparent")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    FINISH_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    SUSPEND_FIELD_NUMBER: _ClassVar[int]
    PARK_FIELD_NUMBER: _ClassVar[int]
    FURTHER_STEPS_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    fence: int
    cursor: str
    finish: _containers.RepeatedCompositeFieldContainer[StepFinish]
    start: _containers.RepeatedCompositeFieldContainer[StepStart]
    suspend: Suspension
    park: str
    further_steps: int
    traceparent: str
    def __init__(self, job_id: _Optional[str] = ..., fence: _Optional[int] = ..., cursor: _Optional[str] = ..., finish: _Optional[_Iterable[_Union[StepFinish, _Mapping]]] = ..., start: _Optional[_Iterable[_Union[StepStart, _Mapping]]] = ..., suspend: _Optional[_Union[Suspension, _Mapping]] = ..., park: _Optional[str] = ..., further_steps: _Optional[int] = ..., traceparent: _Optional[str] = ...) -> None: ...

class WriteStepsRequest(_message.Message):
    __slots__ = ("updates", "force_replay", "validate_only")
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    FORCE_REPLAY_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    updates: _containers.RepeatedCompositeFieldContainer[StepUpdate]
    force_replay: bool
    validate_only: bool
    def __init__(self, updates: _Optional[_Iterable[_Union[StepUpdate, _Mapping]]] = ..., force_replay: _Optional[bool] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class StepUpdateResult(_message.Message):
    __slots__ = ("action", "error", "steps", "cursor", "has_more", "run", "retry_after_ms", "traced_version")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    TRACED_VERSION_FIELD_NUMBER: _ClassVar[int]
    action: StepAction
    error: _worker_pb2.FrameError
    steps: _containers.RepeatedCompositeFieldContainer[StepRecord]
    cursor: str
    has_more: bool
    run: _containers.RepeatedScalarFieldContainer[str]
    retry_after_ms: int
    traced_version: int
    def __init__(self, action: _Optional[_Union[StepAction, str]] = ..., error: _Optional[_Union[_worker_pb2.FrameError, _Mapping]] = ..., steps: _Optional[_Iterable[_Union[StepRecord, _Mapping]]] = ..., cursor: _Optional[str] = ..., has_more: _Optional[bool] = ..., run: _Optional[_Iterable[str]] = ..., retry_after_ms: _Optional[int] = ..., traced_version: _Optional[int] = ...) -> None: ...

class WriteStepsResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[StepUpdateResult]
    def __init__(self, results: _Optional[_Iterable[_Union[StepUpdateResult, _Mapping]]] = ...) -> None: ...

class ListStepsRequest(_message.Message):
    __slots__ = ("job_id", "cursor", "min_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    cursor: str
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., cursor: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class UnreadSignal(_message.Message):
    __slots__ = ("name", "value_json", "sent_at", "late", "value_omitted", "hidden_fields")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_JSON_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_FIELD_NUMBER: _ClassVar[int]
    LATE_FIELD_NUMBER: _ClassVar[int]
    VALUE_OMITTED_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    value_json: str
    sent_at: _timestamp_pb2.Timestamp
    late: bool
    value_omitted: bool
    hidden_fields: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., value_json: _Optional[str] = ..., sent_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., late: _Optional[bool] = ..., value_omitted: _Optional[bool] = ..., hidden_fields: _Optional[_Iterable[str]] = ...) -> None: ...

class ListStepsResponse(_message.Message):
    __slots__ = ("steps", "cursor", "has_more", "restarted", "unread_signals", "log_index")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    RESTARTED_FIELD_NUMBER: _ClassVar[int]
    UNREAD_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[StepRecord]
    cursor: str
    has_more: bool
    restarted: bool
    unread_signals: _containers.RepeatedCompositeFieldContainer[UnreadSignal]
    log_index: int
    def __init__(self, steps: _Optional[_Iterable[_Union[StepRecord, _Mapping]]] = ..., cursor: _Optional[str] = ..., has_more: _Optional[bool] = ..., restarted: _Optional[bool] = ..., unread_signals: _Optional[_Iterable[_Union[UnreadSignal, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class PreviewRetryRequest(_message.Message):
    __slots__ = ("job_id", "as_new", "from_step", "min_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    AS_NEW_FIELD_NUMBER: _ClassVar[int]
    FROM_STEP_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    as_new: bool
    from_step: str
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., as_new: _Optional[bool] = ..., from_step: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class PreviewedStep(_message.Message):
    __slots__ = ("name", "kind", "state", "undone")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    UNDONE_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: StepKind
    state: StepState
    undone: bool
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[_Union[StepKind, str]] = ..., state: _Optional[_Union[StepState, str]] = ..., undone: _Optional[bool] = ...) -> None: ...

class PreviewRetryResponse(_message.Message):
    __slots__ = ("repeated_steps", "kept_steps", "log_index")
    REPEATED_STEPS_FIELD_NUMBER: _ClassVar[int]
    KEPT_STEPS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    repeated_steps: _containers.RepeatedCompositeFieldContainer[PreviewedStep]
    kept_steps: _containers.RepeatedCompositeFieldContainer[PreviewedStep]
    log_index: int
    def __init__(self, repeated_steps: _Optional[_Iterable[_Union[PreviewedStep, _Mapping]]] = ..., kept_steps: _Optional[_Iterable[_Union[PreviewedStep, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SignalJobRequest(_message.Message):
    __slots__ = ("job_id", "name", "value_json", "from_token", "request_id", "validate_only")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_JSON_FIELD_NUMBER: _ClassVar[int]
    FROM_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    name: str
    value_json: str
    from_token: bool
    request_id: str
    validate_only: bool
    def __init__(self, job_id: _Optional[str] = ..., name: _Optional[str] = ..., value_json: _Optional[str] = ..., from_token: _Optional[bool] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SignalJobResponse(_message.Message):
    __slots__ = ("job_id", "step")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    step: str
    def __init__(self, job_id: _Optional[str] = ..., step: _Optional[str] = ...) -> None: ...

class DeleteSignalsRequest(_message.Message):
    __slots__ = ("job_id", "name", "request_id", "validate_only", "max_signals")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    MAX_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    name: str
    request_id: str
    validate_only: bool
    max_signals: int
    def __init__(self, job_id: _Optional[str] = ..., name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., max_signals: _Optional[int] = ...) -> None: ...

class DeleteSignalsResponse(_message.Message):
    __slots__ = ("deleted",)
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    def __init__(self, deleted: _Optional[int] = ...) -> None: ...
