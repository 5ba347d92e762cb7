from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class InternalVerb(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    INTERNAL_VERB_UNSPECIFIED: _ClassVar[InternalVerb]
    INTERNAL_VERB_BULK_START: _ClassVar[InternalVerb]
    INTERNAL_VERB_SET_API_KEY: _ClassVar[InternalVerb]
    INTERNAL_VERB_TICK: _ClassVar[InternalVerb]
    INTERNAL_VERB_LEADERSHIP: _ClassVar[InternalVerb]
    INTERNAL_VERB_STATE_HASH: _ClassVar[InternalVerb]
    INTERNAL_VERB_PURGE: _ClassVar[InternalVerb]
    INTERNAL_VERB_SCHEDULE_SLOTS: _ClassVar[InternalVerb]
    INTERNAL_VERB_BULK_CHUNK: _ClassVar[InternalVerb]
    INTERNAL_VERB_WEBHOOK_DELIVERED: _ClassVar[InternalVerb]
    INTERNAL_VERB_AUDIT: _ClassVar[InternalVerb]
    INTERNAL_VERB_KEYS_USED: _ClassVar[InternalVerb]
    INTERNAL_VERB_AUTH_SECRET: _ClassVar[InternalVerb]
    INTERNAL_VERB_END_SESSION: _ClassVar[InternalVerb]
    INTERNAL_VERB_SET_MEMBER: _ClassVar[InternalVerb]
    INTERNAL_VERB_REMOVE_MEMBER: _ClassVar[InternalVerb]
    INTERNAL_VERB_PLACE_NAMESPACE: _ClassVar[InternalVerb]
    INTERNAL_VERB_SERVER_SETTINGS: _ClassVar[InternalVerb]
    INTERNAL_VERB_PUT_DOCUMENT: _ClassVar[InternalVerb]
    INTERNAL_VERB_FORGET_WORKER: _ClassVar[InternalVerb]
    INTERNAL_VERB_FAIL_DEPENDENTS: _ClassVar[InternalVerb]
    INTERNAL_VERB_ERASE_QUOTES: _ClassVar[InternalVerb]
    INTERNAL_VERB_CONTINUE_CALL: _ClassVar[InternalVerb]
    INTERNAL_VERB_FORGET_KEYS: _ClassVar[InternalVerb]
    INTERNAL_VERB_REGROUP_ERRORS: _ClassVar[InternalVerb]
    INTERNAL_VERB_PUT_SQS_QUEUE: _ClassVar[InternalVerb]
    INTERNAL_VERB_SQS_RECEIPTS: _ClassVar[InternalVerb]
    INTERNAL_VERB_PURGE_SQS_QUEUE: _ClassVar[InternalVerb]
INTERNAL_VERB_UNSPECIFIED: InternalVerb
INTERNAL_VERB_BULK_START: InternalVerb
INTERNAL_VERB_SET_API_KEY: InternalVerb
INTERNAL_VERB_TICK: InternalVerb
INTERNAL_VERB_LEADERSHIP: InternalVerb
INTERNAL_VERB_STATE_HASH: InternalVerb
INTERNAL_VERB_PURGE: InternalVerb
INTERNAL_VERB_SCHEDULE_SLOTS: InternalVerb
INTERNAL_VERB_BULK_CHUNK: InternalVerb
INTERNAL_VERB_WEBHOOK_DELIVERED: InternalVerb
INTERNAL_VERB_AUDIT: InternalVerb
INTERNAL_VERB_KEYS_USED: InternalVerb
INTERNAL_VERB_AUTH_SECRET: InternalVerb
INTERNAL_VERB_END_SESSION: InternalVerb
INTERNAL_VERB_SET_MEMBER: InternalVerb
INTERNAL_VERB_REMOVE_MEMBER: InternalVerb
INTERNAL_VERB_PLACE_NAMESPACE: InternalVerb
INTERNAL_VERB_SERVER_SETTINGS: InternalVerb
INTERNAL_VERB_PUT_DOCUMENT: InternalVerb
INTERNAL_VERB_FORGET_WORKER: InternalVerb
INTERNAL_VERB_FAIL_DEPENDENTS: InternalVerb
INTERNAL_VERB_ERASE_QUOTES: InternalVerb
INTERNAL_VERB_CONTINUE_CALL: InternalVerb
INTERNAL_VERB_FORGET_KEYS: InternalVerb
INTERNAL_VERB_REGROUP_ERRORS: InternalVerb
INTERNAL_VERB_PUT_SQS_QUEUE: InternalVerb
INTERNAL_VERB_SQS_RECEIPTS: InternalVerb
INTERNAL_VERB_PURGE_SQS_QUEUE: InternalVerb

class LogEntry(_message.Message):
    __slots__ = ("version", "engine_level", "log_time_ms", "commands", "clock_step_ms", "free_memory_bytes", "used_memory_bytes")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    LOG_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    COMMANDS_FIELD_NUMBER: _ClassVar[int]
    CLOCK_STEP_MS_FIELD_NUMBER: _ClassVar[int]
    FREE_MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    USED_MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    version: int
    engine_level: int
    log_time_ms: int
    commands: _containers.RepeatedCompositeFieldContainer[Command]
    clock_step_ms: int
    free_memory_bytes: int
    used_memory_bytes: int
    def __init__(self, version: _Optional[int] = ..., engine_level: _Optional[int] = ..., log_time_ms: _Optional[int] = ..., commands: _Optional[_Iterable[_Union[Command, _Mapping]]] = ..., clock_step_ms: _Optional[int] = ..., free_memory_bytes: _Optional[int] = ..., used_memory_bytes: _Optional[int] = ...) -> None: ...

class Command(_message.Message):
    __slots__ = ("verb", "flags", "namespace", "principal", "request_hash", "body", "queue_scope")
    VERB_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_HASH_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SCOPE_FIELD_NUMBER: _ClassVar[int]
    verb: int
    flags: int
    namespace: str
    principal: str
    request_hash: bytes
    body: bytes
    queue_scope: str
    def __init__(self, verb: _Optional[int] = ..., flags: _Optional[int] = ..., namespace: _Optional[str] = ..., principal: _Optional[str] = ..., request_hash: _Optional[bytes] = ..., body: _Optional[bytes] = ..., queue_scope: _Optional[str] = ...) -> None: ...

class ForgetKeysCommand(_message.Message):
    __slots__ = ("taken_before_ms",)
    TAKEN_BEFORE_MS_FIELD_NUMBER: _ClassVar[int]
    taken_before_ms: int
    def __init__(self, taken_before_ms: _Optional[int] = ...) -> None: ...

class ForgetKeysResult(_message.Message):
    __slots__ = ("keys", "has_more")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    keys: int
    has_more: bool
    def __init__(self, keys: _Optional[int] = ..., has_more: _Optional[bool] = ...) -> None: ...

class ServerSettingsCommand(_message.Message):
    __slots__ = ("settings", "version")
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    settings: _containers.RepeatedCompositeFieldContainer[ServerSetting]
    version: int
    def __init__(self, settings: _Optional[_Iterable[_Union[ServerSetting, _Mapping]]] = ..., version: _Optional[int] = ...) -> None: ...

class ServerSetting(_message.Message):
    __slots__ = ("kind", "serial", "id", "content", "enabled", "created_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    kind: int
    serial: int
    id: str
    content: bytes
    enabled: bool
    created_ms: int
    def __init__(self, kind: _Optional[int] = ..., serial: _Optional[int] = ..., id: _Optional[str] = ..., content: _Optional[bytes] = ..., enabled: _Optional[bool] = ..., created_ms: _Optional[int] = ...) -> None: ...

class LeadershipCommand(_message.Message):
    __slots__ = ("pause_ms",)
    PAUSE_MS_FIELD_NUMBER: _ClassVar[int]
    pause_ms: int
    def __init__(self, pause_ms: _Optional[int] = ...) -> None: ...

class ContinueCallCommand(_message.Message):
    __slots__ = ("job_id", "parent_id", "step", "after_step", "brings_undo_results", "undo_key")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    AFTER_STEP_FIELD_NUMBER: _ClassVar[int]
    BRINGS_UNDO_RESULTS_FIELD_NUMBER: _ClassVar[int]
    UNDO_KEY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    parent_id: str
    step: str
    after_step: str
    brings_undo_results: bool
    undo_key: str
    def __init__(self, job_id: _Optional[str] = ..., parent_id: _Optional[str] = ..., step: _Optional[str] = ..., after_step: _Optional[str] = ..., brings_undo_results: _Optional[bool] = ..., undo_key: _Optional[str] = ...) -> None: ...

class ForgetWorkerCommand(_message.Message):
    __slots__ = ("worker_id", "hostname")
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    worker_id: str
    hostname: str
    def __init__(self, worker_id: _Optional[str] = ..., hostname: _Optional[str] = ...) -> None: ...

class FailDependentsCommand(_message.Message):
    __slots__ = ("serial",)
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    serial: int
    def __init__(self, serial: _Optional[int] = ...) -> None: ...

class StateHashCommand(_message.Message):
    __slots__ = ("index", "hash_low", "hash_high")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    HASH_LOW_FIELD_NUMBER: _ClassVar[int]
    HASH_HIGH_FIELD_NUMBER: _ClassVar[int]
    index: int
    hash_low: int
    hash_high: int
    def __init__(self, index: _Optional[int] = ..., hash_low: _Optional[int] = ..., hash_high: _Optional[int] = ...) -> None: ...

class PurgeCommand(_message.Message):
    __slots__ = ("ended_before_ms", "retention", "forget_after_ms", "erase", "checked_deletions")
    ENDED_BEFORE_MS_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    FORGET_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    ERASE_FIELD_NUMBER: _ClassVar[int]
    CHECKED_DELETIONS_FIELD_NUMBER: _ClassVar[int]
    ended_before_ms: int
    retention: ServerRetention
    forget_after_ms: int
    erase: bool
    checked_deletions: int
    def __init__(self, ended_before_ms: _Optional[int] = ..., retention: _Optional[_Union[ServerRetention, _Mapping]] = ..., forget_after_ms: _Optional[int] = ..., erase: _Optional[bool] = ..., checked_deletions: _Optional[int] = ...) -> None: ...

class EraseQuotesCommand(_message.Message):
    __slots__ = ("job_seqs", "first_event_seq", "audit_serials")
    JOB_SEQS_FIELD_NUMBER: _ClassVar[int]
    FIRST_EVENT_SEQ_FIELD_NUMBER: _ClassVar[int]
    AUDIT_SERIALS_FIELD_NUMBER: _ClassVar[int]
    job_seqs: _containers.RepeatedScalarFieldContainer[int]
    first_event_seq: int
    audit_serials: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, job_seqs: _Optional[_Iterable[int]] = ..., first_event_seq: _Optional[int] = ..., audit_serials: _Optional[_Iterable[int]] = ...) -> None: ...

class ServerRetention(_message.Message):
    __slots__ = ("completed_ms", "dead_ms", "cancelled_ms", "max_bytes", "shard_max_bytes", "general_ms")
    COMPLETED_MS_FIELD_NUMBER: _ClassVar[int]
    DEAD_MS_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    SHARD_MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    GENERAL_MS_FIELD_NUMBER: _ClassVar[int]
    completed_ms: int
    dead_ms: int
    cancelled_ms: int
    max_bytes: int
    shard_max_bytes: int
    general_ms: int
    def __init__(self, completed_ms: _Optional[int] = ..., dead_ms: _Optional[int] = ..., cancelled_ms: _Optional[int] = ..., max_bytes: _Optional[int] = ..., shard_max_bytes: _Optional[int] = ..., general_ms: _Optional[int] = ...) -> None: ...

class PurgeResult(_message.Message):
    __slots__ = ("completed", "dead", "cancelled")
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    completed: int
    dead: int
    cancelled: int
    def __init__(self, completed: _Optional[int] = ..., dead: _Optional[int] = ..., cancelled: _Optional[int] = ...) -> None: ...

class ScheduleSlotsCommand(_message.Message):
    __slots__ = ("slots",)
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    slots: _containers.RepeatedCompositeFieldContainer[ScheduleSlots]
    def __init__(self, slots: _Optional[_Iterable[_Union[ScheduleSlots, _Mapping]]] = ...) -> None: ...

class ScheduleSlot(_message.Message):
    __slots__ = ("at_ms",)
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    at_ms: int
    def __init__(self, at_ms: _Optional[int] = ...) -> None: ...

class ScheduleSlots(_message.Message):
    __slots__ = ("serial", "revision", "after_ms", "past", "past_total", "until_ms", "next_ms")
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    PAST_FIELD_NUMBER: _ClassVar[int]
    PAST_TOTAL_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    NEXT_MS_FIELD_NUMBER: _ClassVar[int]
    serial: int
    revision: int
    after_ms: int
    past: _containers.RepeatedCompositeFieldContainer[ScheduleSlot]
    past_total: int
    until_ms: int
    next_ms: int
    def __init__(self, serial: _Optional[int] = ..., revision: _Optional[int] = ..., after_ms: _Optional[int] = ..., past: _Optional[_Iterable[_Union[ScheduleSlot, _Mapping]]] = ..., past_total: _Optional[int] = ..., until_ms: _Optional[int] = ..., next_ms: _Optional[int] = ...) -> None: ...

class FinishedJobCommand(_message.Message):
    __slots__ = ("request", "archived_job", "segment", "offset", "others", "values", "damaged", "lost")
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    ARCHIVED_JOB_FIELD_NUMBER: _ClassVar[int]
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    OTHERS_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    request: bytes
    archived_job: bytes
    segment: int
    offset: int
    others: _containers.RepeatedCompositeFieldContainer[FinishedJobFact]
    values: _containers.RepeatedCompositeFieldContainer[AttachedValue]
    damaged: bool
    lost: bool
    def __init__(self, request: _Optional[bytes] = ..., archived_job: _Optional[bytes] = ..., segment: _Optional[int] = ..., offset: _Optional[int] = ..., others: _Optional[_Iterable[_Union[FinishedJobFact, _Mapping]]] = ..., values: _Optional[_Iterable[_Union[AttachedValue, _Mapping]]] = ..., damaged: _Optional[bool] = ..., lost: _Optional[bool] = ...) -> None: ...

class AttachedValue(_message.Message):
    __slots__ = ("reference", "content")
    REFERENCE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    reference: bytes
    content: bytes
    def __init__(self, reference: _Optional[bytes] = ..., content: _Optional[bytes] = ...) -> None: ...

class FinishedJobFact(_message.Message):
    __slots__ = ("seq", "state", "created_ms", "queue", "segment", "offset")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    seq: int
    state: int
    created_ms: int
    queue: bytes
    segment: int
    offset: int
    def __init__(self, seq: _Optional[int] = ..., state: _Optional[int] = ..., created_ms: _Optional[int] = ..., queue: _Optional[bytes] = ..., segment: _Optional[int] = ..., offset: _Optional[int] = ...) -> None: ...
