import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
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
    STEP_KIND_ROLLBACK: _ClassVar[StepKind]

class StepState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STEP_STATE_UNSPECIFIED: _ClassVar[StepState]
    STEP_STATE_OPEN: _ClassVar[StepState]
    STEP_STATE_COMPLETED: _ClassVar[StepState]
    STEP_STATE_FAILED: _ClassVar[StepState]
    STEP_STATE_CANCELLED: _ClassVar[StepState]

class WaitTrigger(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WAIT_TRIGGER_UNSPECIFIED: _ClassVar[WaitTrigger]
    WAIT_TRIGGER_SIGNAL: _ClassVar[WaitTrigger]
    WAIT_TRIGGER_STEP: _ClassVar[WaitTrigger]
    WAIT_TRIGGER_ANSWER: _ClassVar[WaitTrigger]
    WAIT_TRIGGER_TIMEOUT: _ClassVar[WaitTrigger]

class StepAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STEP_ACTION_UNSPECIFIED: _ClassVar[StepAction]
    STEP_ACTION_RESEND: _ClassVar[StepAction]
    STEP_ACTION_SNOOZE: _ClassVar[StepAction]
    STEP_ACTION_FAIL: _ClassVar[StepAction]
    STEP_ACTION_DISCARD: _ClassVar[StepAction]
    STEP_ACTION_LEASE_LOST: _ClassVar[StepAction]
    STEP_ACTION_FAIL_STEP: _ClassVar[StepAction]
    STEP_ACTION_SUSPENDED: _ClassVar[StepAction]
STEP_KIND_UNSPECIFIED: StepKind
STEP_KIND_RUN: StepKind
STEP_KIND_WAIT: StepKind
STEP_KIND_CALL: StepKind
STEP_KIND_QUESTION: StepKind
STEP_KIND_ROLLBACK: StepKind
STEP_STATE_UNSPECIFIED: StepState
STEP_STATE_OPEN: StepState
STEP_STATE_COMPLETED: StepState
STEP_STATE_FAILED: StepState
STEP_STATE_CANCELLED: StepState
WAIT_TRIGGER_UNSPECIFIED: WaitTrigger
WAIT_TRIGGER_SIGNAL: WaitTrigger
WAIT_TRIGGER_STEP: WaitTrigger
WAIT_TRIGGER_ANSWER: WaitTrigger
WAIT_TRIGGER_TIMEOUT: WaitTrigger
STEP_ACTION_UNSPECIFIED: StepAction
STEP_ACTION_RESEND: StepAction
STEP_ACTION_SNOOZE: StepAction
STEP_ACTION_FAIL: StepAction
STEP_ACTION_DISCARD: StepAction
STEP_ACTION_LEASE_LOST: StepAction
STEP_ACTION_FAIL_STEP: StepAction
STEP_ACTION_SUSPENDED: StepAction

class StepRecord(_message.Message):
    __slots__ = ()
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ERROR_REASON_FIELD_NUMBER: _ClassVar[int]
    AFTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    CREATED_VERSION_FIELD_NUMBER: _ClassVar[int]
    FINISHED_VERSION_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    QUESTION_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    TRIGGER_FIELD_NUMBER: _ClassVar[int]
    TRIGGER_NAME_FIELD_NUMBER: _ClassVar[int]
    APPROVED_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    CHILD_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    RESERVED_USD_FIELD_NUMBER: _ClassVar[int]
    COST_ESTIMATED_FIELD_NUMBER: _ClassVar[int]
    HOLD_ID_FIELD_NUMBER: _ClassVar[int]
    HANDLED_VERSION_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_VERSION_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    INSERTED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    UNCANCELLABLE_FIELD_NUMBER: _ClassVar[int]
    CHILD_UNDO_UNFINISHED_FIELD_NUMBER: _ClassVar[int]
    UNDO_KEY_FIELD_NUMBER: _ClassVar[int]
    UNDO_VERSION_FIELD_NUMBER: _ClassVar[int]
    BLOCKS_ROLLBACK_FIELD_NUMBER: _ClassVar[int]
    CHILD_CHECKED_VERSION_FIELD_NUMBER: _ClassVar[int]
    CHILD_HAS_UNDOS_FIELD_NUMBER: _ClassVar[int]
    CHILD_UNDONE_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: StepKind
    state: StepState
    result_json: str
    error: str
    error_reason: str
    after_version: int
    created_version: int
    finished_version: int
    started_at: _timestamp_pb2.Timestamp
    finished_at: _timestamp_pb2.Timestamp
    attempt: int
    signals: _containers.RepeatedScalarFieldContainer[str]
    steps: _containers.RepeatedScalarFieldContainer[str]
    question: str
    deadline: _timestamp_pb2.Timestamp
    trigger: WaitTrigger
    trigger_name: str
    approved: bool
    actor: str
    note: str
    child_job_id: str
    detached: bool
    usage: _worker_pb2.UsageReport
    reserved_usd: float
    cost_estimated: bool
    hold_id: str
    handled_version: int
    received_version: int
    fingerprint: str
    failures: int
    max_attempts: int
    inserted: bool
    skipped_signals: int
    uncancellable: bool
    child_undo_unfinished: bool
    undo_key: str
    undo_version: int
    blocks_rollback: bool
    child_checked_version: int
    child_has_undos: bool
    child_undone: bool
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[_Union[StepKind, str]] = ..., state: _Optional[_Union[StepState, str]] = ..., result_json: _Optional[str] = ..., error: _Optional[str] = ..., error_reason: _Optional[str] = ..., after_version: _Optional[int] = ..., created_version: _Optional[int] = ..., finished_version: _Optional[int] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., finished_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempt: _Optional[int] = ..., signals: _Optional[_Iterable[str]] = ..., steps: _Optional[_Iterable[str]] = ..., question: _Optional[str] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., trigger: _Optional[_Union[WaitTrigger, str]] = ..., trigger_name: _Optional[str] = ..., approved: _Optional[bool] = ..., actor: _Optional[str] = ..., note: _Optional[str] = ..., child_job_id: _Optional[str] = ..., detached: _Optional[bool] = ..., usage: _Optional[_Union[_worker_pb2.UsageReport, _Mapping]] = ..., reserved_usd: _Optional[float] = ..., cost_estimated: _Optional[bool] = ..., hold_id: _Optional[str] = ..., handled_version: _Optional[int] = ..., received_version: _Optional[int] = ..., fingerprint: _Optional[str] = ..., failures: _Optional[int] = ..., max_attempts: _Optional[int] = ..., inserted: _Optional[bool] = ..., skipped_signals: _Optional[int] = ..., uncancellable: _Optional[bool] = ..., child_undo_unfinished: _Optional[bool] = ..., undo_key: _Optional[str] = ..., undo_version: _Optional[int] = ..., blocks_rollback: _Optional[bool] = ..., child_checked_version: _Optional[int] = ..., child_has_undos: _Optional[bool] = ..., child_undone: _Optional[bool] = ...) -> None: ...

class StepWrite(_message.Message):
    __slots__ = ()
    NAME_FIELD_NUMBER: _ClassVar[int]
    AFTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    RESERVE_USD_FIELD_NUMBER: _ClassVar[int]
    SETTLE_FIELD_NUMBER: _ClassVar[int]
    HANDLED_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    SKIP_SIGNAL_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    INSERTED_FIELD_NUMBER: _ClassVar[int]
    UNCANCELLABLE_FIELD_NUMBER: _ClassVar[int]
    UNDO_KEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    after_version: int
    run: StepOutcome
    wait: StepWait
    call: StepCall
    reserve_usd: float
    settle: _worker_pb2.UsageReport
    handled: bool
    begin: bool
    cancel: bool
    skip_signal: str
    max_attempts: int
    inserted: bool
    uncancellable: bool
    undo_key: str
    def __init__(self, name: _Optional[str] = ..., after_version: _Optional[int] = ..., run: _Optional[_Union[StepOutcome, _Mapping]] = ..., wait: _Optional[_Union[StepWait, _Mapping]] = ..., call: _Optional[_Union[StepCall, _Mapping]] = ..., reserve_usd: _Optional[float] = ..., settle: _Optional[_Union[_worker_pb2.UsageReport, _Mapping]] = ..., handled: _Optional[bool] = ..., begin: _Optional[bool] = ..., cancel: _Optional[bool] = ..., skip_signal: _Optional[str] = ..., max_attempts: _Optional[int] = ..., inserted: _Optional[bool] = ..., uncancellable: _Optional[bool] = ..., undo_key: _Optional[str] = ...) -> None: ...

class StepOutcome(_message.Message):
    __slots__ = ()
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    ERROR_REASON_FIELD_NUMBER: _ClassVar[int]
    result_json: str
    error: str
    duration_ms: int
    usage: _worker_pb2.UsageReport
    retryable: bool
    error_reason: str
    def __init__(self, result_json: _Optional[str] = ..., error: _Optional[str] = ..., duration_ms: _Optional[int] = ..., usage: _Optional[_Union[_worker_pb2.UsageReport, _Mapping]] = ..., retryable: _Optional[bool] = ..., error_reason: _Optional[str] = ...) -> None: ...

class StepWait(_message.Message):
    __slots__ = ()
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    QUESTION_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    signals: _containers.RepeatedScalarFieldContainer[str]
    steps: _containers.RepeatedScalarFieldContainer[str]
    question: str
    timeout_ms: int
    deadline: _timestamp_pb2.Timestamp
    def __init__(self, signals: _Optional[_Iterable[str]] = ..., steps: _Optional[_Iterable[str]] = ..., question: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class StepCall(_message.Message):
    __slots__ = ()
    JOB_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    job: _worker_pb2.EnqueueRequest
    detached: bool
    fingerprint: str
    def __init__(self, job: _Optional[_Union[_worker_pb2.EnqueueRequest, _Mapping]] = ..., detached: _Optional[bool] = ..., fingerprint: _Optional[str] = ...) -> None: ...

class Suspension(_message.Message):
    __slots__ = ()
    STEPS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedScalarFieldContainer[str]
    count: int
    limits: _containers.RepeatedCompositeFieldContainer[_flow_pb2.LimitReport]
    def __init__(self, steps: _Optional[_Iterable[str]] = ..., count: _Optional[int] = ..., limits: _Optional[_Iterable[_Union[_flow_pb2.LimitReport, _Mapping]]] = ...) -> None: ...

class StepUpdate(_message.Message):
    __slots__ = ()
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    SUSPEND_FIELD_NUMBER: _ClassVar[int]
    HAS_RUNNING_STEPS_FIELD_NUMBER: _ClassVar[int]
    FURTHER_STEPS_FIELD_NUMBER: _ClassVar[int]
    LATE_MS_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    fence: int
    steps: _containers.RepeatedCompositeFieldContainer[StepWrite]
    cursor: str
    suspend: Suspension
    has_running_steps: bool
    further_steps: int
    late_ms: int
    def __init__(self, job_id: _Optional[str] = ..., fence: _Optional[int] = ..., steps: _Optional[_Iterable[_Union[StepWrite, _Mapping]]] = ..., cursor: _Optional[str] = ..., suspend: _Optional[_Union[Suspension, _Mapping]] = ..., has_running_steps: _Optional[bool] = ..., further_steps: _Optional[int] = ..., late_ms: _Optional[int] = ...) -> None: ...

class WriteStepsRequest(_message.Message):
    __slots__ = ()
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    updates: _containers.RepeatedCompositeFieldContainer[StepUpdate]
    validate_only: bool
    def __init__(self, updates: _Optional[_Iterable[_Union[StepUpdate, _Mapping]]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class StepUpdateResult(_message.Message):
    __slots__ = ()
    ERROR_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_LEFT_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    CANCELLING_FIELD_NUMBER: _ClassVar[int]
    LINGER_MS_FIELD_NUMBER: _ClassVar[int]
    STOP_REASON_FIELD_NUMBER: _ClassVar[int]
    error: _worker_pb2.FrameError
    state: str
    steps: _containers.RepeatedCompositeFieldContainer[StepRecord]
    cursor: str
    version: int
    has_more: bool
    attempts_left: int
    retry_after_ms: int
    action: StepAction
    cancelling: bool
    linger_ms: int
    stop_reason: str
    def __init__(self, error: _Optional[_Union[_worker_pb2.FrameError, _Mapping]] = ..., state: _Optional[str] = ..., steps: _Optional[_Iterable[_Union[StepRecord, _Mapping]]] = ..., cursor: _Optional[str] = ..., version: _Optional[int] = ..., has_more: _Optional[bool] = ..., attempts_left: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., action: _Optional[_Union[StepAction, str]] = ..., cancelling: _Optional[bool] = ..., linger_ms: _Optional[int] = ..., stop_reason: _Optional[str] = ...) -> None: ...

class WriteStepsResponse(_message.Message):
    __slots__ = ()
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[StepUpdateResult]
    def __init__(self, results: _Optional[_Iterable[_Union[StepUpdateResult, _Mapping]]] = ...) -> None: ...

class ListStepsRequest(_message.Message):
    __slots__ = ()
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    cursor: str
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., cursor: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class UnreadSignal(_message.Message):
    __slots__ = ()
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_JSON_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_FIELD_NUMBER: _ClassVar[int]
    name: str
    value_json: str
    sent_at: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., value_json: _Optional[str] = ..., sent_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ListStepsResponse(_message.Message):
    __slots__ = ()
    class GenerationsEntry(_message.Message):
        __slots__ = ()
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    RESTARTED_FIELD_NUMBER: _ClassVar[int]
    UNREAD_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    GENERATIONS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[StepRecord]
    cursor: str
    version: int
    has_more: bool
    restarted: bool
    unread_signals: _containers.RepeatedCompositeFieldContainer[UnreadSignal]
    generations: _containers.ScalarMap[str, int]
    log_index: int
    def __init__(self, steps: _Optional[_Iterable[_Union[StepRecord, _Mapping]]] = ..., cursor: _Optional[str] = ..., version: _Optional[int] = ..., has_more: _Optional[bool] = ..., restarted: _Optional[bool] = ..., unread_signals: _Optional[_Iterable[_Union[UnreadSignal, _Mapping]]] = ..., generations: _Optional[_Mapping[str, int]] = ..., log_index: _Optional[int] = ...) -> None: ...

class PreviewRetryRequest(_message.Message):
    __slots__ = ()
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_STEP_FIELD_NUMBER: _ClassVar[int]
    FROM_START_FIELD_NUMBER: _ClassVar[int]
    KEEP_STEPS_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    from_step: str
    from_start: bool
    keep_steps: bool
    force: bool
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., from_step: _Optional[str] = ..., from_start: _Optional[bool] = ..., keep_steps: _Optional[bool] = ..., force: _Optional[bool] = ..., min_index: _Optional[int] = ...) -> None: ...

class PreviewedStep(_message.Message):
    __slots__ = ()
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    NEW_KEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: StepKind
    state: StepState
    new_key: bool
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[_Union[StepKind, str]] = ..., state: _Optional[_Union[StepState, str]] = ..., new_key: _Optional[bool] = ...) -> None: ...

class PreviewRetryResponse(_message.Message):
    __slots__ = ()
    REPEATED_STEPS_FIELD_NUMBER: _ClassVar[int]
    KEPT_STEPS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    repeated_steps: _containers.RepeatedCompositeFieldContainer[PreviewedStep]
    kept_steps: _containers.RepeatedCompositeFieldContainer[PreviewedStep]
    log_index: int
    def __init__(self, repeated_steps: _Optional[_Iterable[_Union[PreviewedStep, _Mapping]]] = ..., kept_steps: _Optional[_Iterable[_Union[PreviewedStep, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SignalJobRequest(_message.Message):
    __slots__ = ()
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_JSON_FIELD_NUMBER: _ClassVar[int]
    FROM_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    queue: str
    unique_key: str
    name: str
    value_json: str
    from_token: bool
    request_id: str
    validate_only: bool
    def __init__(self, job_id: _Optional[str] = ..., queue: _Optional[str] = ..., unique_key: _Optional[str] = ..., name: _Optional[str] = ..., value_json: _Optional[str] = ..., from_token: _Optional[bool] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SignalJobResponse(_message.Message):
    __slots__ = ()
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    step: str
    def __init__(self, job_id: _Optional[str] = ..., step: _Optional[str] = ...) -> None: ...

class DeleteSignalsRequest(_message.Message):
    __slots__ = ()
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    name: str
    request_id: str
    validate_only: bool
    def __init__(self, job_id: _Optional[str] = ..., name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DeleteSignalsResponse(_message.Message):
    __slots__ = ()
    DELETED_FIELD_NUMBER: _ClassVar[int]
    RESOLVED_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    resolved_job_id: str
    def __init__(self, deleted: _Optional[int] = ..., resolved_job_id: _Optional[str] = ...) -> None: ...
