from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import worker_pb2 as _worker_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class EventType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    EVENT_TYPE_UNSPECIFIED: _ClassVar[EventType]
    EVENT_TYPE_ENQUEUED: _ClassVar[EventType]
    EVENT_TYPE_STARTED: _ClassVar[EventType]
    EVENT_TYPE_COMPLETED: _ClassVar[EventType]
    EVENT_TYPE_FAILED: _ClassVar[EventType]
    EVENT_TYPE_RETRIED: _ClassVar[EventType]
    EVENT_TYPE_CANCELLED: _ClassVar[EventType]
    EVENT_TYPE_HELD: _ClassVar[EventType]
    EVENT_TYPE_APPROVED: _ClassVar[EventType]
    EVENT_TYPE_REJECTED: _ClassVar[EventType]
    EVENT_TYPE_PROGRESS: _ClassVar[EventType]
    EVENT_TYPE_MOVED: _ClassVar[EventType]
    EVENT_TYPE_DELETED: _ClassVar[EventType]
    EVENT_TYPE_PROMOTED: _ClassVar[EventType]
    EVENT_TYPE_RECLAIMED: _ClassVar[EventType]
    EVENT_TYPE_EXPIRED: _ClassVar[EventType]
    EVENT_TYPE_RETRYING: _ClassVar[EventType]
    EVENT_TYPE_DEAD: _ClassVar[EventType]
    EVENT_TYPE_CONTINUED: _ClassVar[EventType]
    EVENT_TYPE_REQUEUED: _ClassVar[EventType]
    EVENT_TYPE_REVISED: _ClassVar[EventType]
    EVENT_TYPE_RELEASED: _ClassVar[EventType]
    EVENT_TYPE_PRIORITY_CHANGED: _ClassVar[EventType]
    EVENT_TYPE_PURGED: _ClassVar[EventType]
    EVENT_TYPE_BATCH_COMPLETED: _ClassVar[EventType]
    EVENT_TYPE_SCHEDULE_FIRED: _ClassVar[EventType]
    EVENT_TYPE_BUDGET_EXCEEDED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_CREATED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_PAUSED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_RESUMED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_DRAINED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_CLEARED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_DELETED: _ClassVar[EventType]
    EVENT_TYPE_QUEUE_LIMITS_CHANGED: _ClassVar[EventType]
    EVENT_TYPE_WEBHOOK_TEST: _ClassVar[EventType]
    EVENT_TYPE_SUSPENDED: _ClassVar[EventType]
    EVENT_TYPE_RESUMED: _ClassVar[EventType]
    EVENT_TYPE_SIGNALLED: _ClassVar[EventType]
    EVENT_TYPE_CANCELLING: _ClassVar[EventType]
    EVENT_TYPE_UNDELETED: _ClassVar[EventType]
    EVENT_TYPE_ROLLING_BACK: _ClassVar[EventType]
    EVENT_TYPE_PARKED: _ClassVar[EventType]
    EVENT_TYPE_BREAKER_TRIPPED: _ClassVar[EventType]
    EVENT_TYPE_BREAKER_RECOVERED: _ClassVar[EventType]
    EVENT_TYPE_CHANGED: _ClassVar[EventType]
EVENT_TYPE_UNSPECIFIED: EventType
EVENT_TYPE_ENQUEUED: EventType
EVENT_TYPE_STARTED: EventType
EVENT_TYPE_COMPLETED: EventType
EVENT_TYPE_FAILED: EventType
EVENT_TYPE_RETRIED: EventType
EVENT_TYPE_CANCELLED: EventType
EVENT_TYPE_HELD: EventType
EVENT_TYPE_APPROVED: EventType
EVENT_TYPE_REJECTED: EventType
EVENT_TYPE_PROGRESS: EventType
EVENT_TYPE_MOVED: EventType
EVENT_TYPE_DELETED: EventType
EVENT_TYPE_PROMOTED: EventType
EVENT_TYPE_RECLAIMED: EventType
EVENT_TYPE_EXPIRED: EventType
EVENT_TYPE_RETRYING: EventType
EVENT_TYPE_DEAD: EventType
EVENT_TYPE_CONTINUED: EventType
EVENT_TYPE_REQUEUED: EventType
EVENT_TYPE_REVISED: EventType
EVENT_TYPE_RELEASED: EventType
EVENT_TYPE_PRIORITY_CHANGED: EventType
EVENT_TYPE_PURGED: EventType
EVENT_TYPE_BATCH_COMPLETED: EventType
EVENT_TYPE_SCHEDULE_FIRED: EventType
EVENT_TYPE_BUDGET_EXCEEDED: EventType
EVENT_TYPE_QUEUE_CREATED: EventType
EVENT_TYPE_QUEUE_PAUSED: EventType
EVENT_TYPE_QUEUE_RESUMED: EventType
EVENT_TYPE_QUEUE_DRAINED: EventType
EVENT_TYPE_QUEUE_CLEARED: EventType
EVENT_TYPE_QUEUE_DELETED: EventType
EVENT_TYPE_QUEUE_LIMITS_CHANGED: EventType
EVENT_TYPE_WEBHOOK_TEST: EventType
EVENT_TYPE_SUSPENDED: EventType
EVENT_TYPE_RESUMED: EventType
EVENT_TYPE_SIGNALLED: EventType
EVENT_TYPE_CANCELLING: EventType
EVENT_TYPE_UNDELETED: EventType
EVENT_TYPE_ROLLING_BACK: EventType
EVENT_TYPE_PARKED: EventType
EVENT_TYPE_BREAKER_TRIPPED: EventType
EVENT_TYPE_BREAKER_RECOVERED: EventType
EVENT_TYPE_CHANGED: EventType

class ListEventsRequest(_message.Message):
    __slots__ = ("after_seq", "limit", "queues", "job_ids", "types", "worker_id", "newest_first", "before_seq", "min_index")
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    BEFORE_SEQ_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    after_seq: int
    limit: int
    queues: _containers.RepeatedScalarFieldContainer[str]
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    types: _containers.RepeatedScalarFieldContainer[str]
    worker_id: str
    newest_first: bool
    before_seq: int
    min_index: int
    def __init__(self, after_seq: _Optional[int] = ..., limit: _Optional[int] = ..., queues: _Optional[_Iterable[str]] = ..., job_ids: _Optional[_Iterable[str]] = ..., types: _Optional[_Iterable[str]] = ..., worker_id: _Optional[str] = ..., newest_first: _Optional[bool] = ..., before_seq: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListEventsResponse(_message.Message):
    __slots__ = ("events", "next_after_seq", "first_seq", "last_seq", "next_before_seq", "log_index")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    FIRST_SEQ_FIELD_NUMBER: _ClassVar[int]
    LAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    NEXT_BEFORE_SEQ_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[_worker_pb2.SubscribeEvent]
    next_after_seq: int
    first_seq: int
    last_seq: int
    next_before_seq: int
    log_index: int
    def __init__(self, events: _Optional[_Iterable[_Union[_worker_pb2.SubscribeEvent, _Mapping]]] = ..., next_after_seq: _Optional[int] = ..., first_seq: _Optional[int] = ..., last_seq: _Optional[int] = ..., next_before_seq: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...
