from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BulkStartCommand(_message.Message):
    __slots__ = ("action", "queue", "priority", "total", "blocks", "principal", "unchanged_since_fence", "spread_ms", "note", "unchanged_since_index", "force", "immediate", "request_id")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    BLOCKS_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_FENCE_FIELD_NUMBER: _ClassVar[int]
    SPREAD_MS_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_INDEX_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    IMMEDIATE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    action: str
    queue: str
    priority: str
    total: int
    blocks: _containers.RepeatedScalarFieldContainer[bytes]
    principal: str
    unchanged_since_fence: int
    spread_ms: int
    note: str
    unchanged_since_index: int
    force: bool
    immediate: BulkSelection
    request_id: str
    def __init__(self, action: _Optional[str] = ..., queue: _Optional[str] = ..., priority: _Optional[str] = ..., total: _Optional[int] = ..., blocks: _Optional[_Iterable[bytes]] = ..., principal: _Optional[str] = ..., unchanged_since_fence: _Optional[int] = ..., spread_ms: _Optional[int] = ..., note: _Optional[str] = ..., unchanged_since_index: _Optional[int] = ..., force: _Optional[bool] = ..., immediate: _Optional[_Union[BulkSelection, _Mapping]] = ..., request_id: _Optional[str] = ...) -> None: ...

class BulkStarted(_message.Message):
    __slots__ = ("id", "log_index", "immediate")
    ID_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    IMMEDIATE_FIELD_NUMBER: _ClassVar[int]
    id: str
    log_index: int
    immediate: BulkSelection
    def __init__(self, id: _Optional[str] = ..., log_index: _Optional[int] = ..., immediate: _Optional[_Union[BulkSelection, _Mapping]] = ...) -> None: ...

class BulkSelection(_message.Message):
    __slots__ = ("jobs", "unknown_ids", "unchanged_since_fence", "unchanged_since_index", "damaged_job_ids")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_IDS_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_FENCE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_INDEX_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    jobs: bytes
    unknown_ids: int
    unchanged_since_fence: int
    unchanged_since_index: int
    damaged_job_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, jobs: _Optional[bytes] = ..., unknown_ids: _Optional[int] = ..., unchanged_since_fence: _Optional[int] = ..., unchanged_since_index: _Optional[int] = ..., damaged_job_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class BulkTaskText(_message.Message):
    __slots__ = ("action", "queue", "priority", "total", "created_ms", "principal", "blocks", "queue_scope", "unchanged_since_fence", "spread_ms", "note", "unchanged_since_index", "force")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    BLOCKS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SCOPE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_FENCE_FIELD_NUMBER: _ClassVar[int]
    SPREAD_MS_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_INDEX_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    action: str
    queue: str
    priority: str
    total: int
    created_ms: int
    principal: str
    blocks: int
    queue_scope: str
    unchanged_since_fence: int
    spread_ms: int
    note: str
    unchanged_since_index: int
    force: bool
    def __init__(self, action: _Optional[str] = ..., queue: _Optional[str] = ..., priority: _Optional[str] = ..., total: _Optional[int] = ..., created_ms: _Optional[int] = ..., principal: _Optional[str] = ..., blocks: _Optional[int] = ..., queue_scope: _Optional[str] = ..., unchanged_since_fence: _Optional[int] = ..., spread_ms: _Optional[int] = ..., note: _Optional[str] = ..., unchanged_since_index: _Optional[int] = ..., force: _Optional[bool] = ...) -> None: ...

class BulkBlock(_message.Message):
    __slots__ = ("seqs", "times", "count", "outcomes", "states")
    SEQS_FIELD_NUMBER: _ClassVar[int]
    TIMES_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    seqs: bytes
    times: bytes
    count: int
    outcomes: bytes
    states: bytes
    def __init__(self, seqs: _Optional[bytes] = ..., times: _Optional[bytes] = ..., count: _Optional[int] = ..., outcomes: _Optional[bytes] = ..., states: _Optional[bytes] = ...) -> None: ...

class BulkChunkCommand(_message.Message):
    __slots__ = ("task", "block", "verb", "items", "once", "unchanged_since_fence", "note", "unchanged_since_index", "request_id")
    TASK_FIELD_NUMBER: _ClassVar[int]
    BLOCK_FIELD_NUMBER: _ClassVar[int]
    VERB_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    ONCE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_FENCE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_SINCE_INDEX_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    task: int
    block: int
    verb: int
    items: _containers.RepeatedCompositeFieldContainer[BulkItem]
    once: bool
    unchanged_since_fence: int
    note: str
    unchanged_since_index: int
    request_id: str
    def __init__(self, task: _Optional[int] = ..., block: _Optional[int] = ..., verb: _Optional[int] = ..., items: _Optional[_Iterable[_Union[BulkItem, _Mapping]]] = ..., once: _Optional[bool] = ..., unchanged_since_fence: _Optional[int] = ..., note: _Optional[str] = ..., unchanged_since_index: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class BulkItem(_message.Message):
    __slots__ = ("at", "flags", "body", "state")
    AT_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    at: int
    flags: int
    body: bytes
    state: int
    def __init__(self, at: _Optional[int] = ..., flags: _Optional[int] = ..., body: _Optional[bytes] = ..., state: _Optional[int] = ...) -> None: ...

class BulkChunkDone(_message.Message):
    __slots__ = ("outcomes", "positions")
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    outcomes: bytes
    positions: bytes
    def __init__(self, outcomes: _Optional[bytes] = ..., positions: _Optional[bytes] = ...) -> None: ...
