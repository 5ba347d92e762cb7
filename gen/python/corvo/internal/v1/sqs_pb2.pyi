from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SqsSettings(_message.Message):
    __slots__ = ("document", "dead_letter_queue", "max_receive_count")
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_QUEUE_FIELD_NUMBER: _ClassVar[int]
    MAX_RECEIVE_COUNT_FIELD_NUMBER: _ClassVar[int]
    document: str
    dead_letter_queue: str
    max_receive_count: int
    def __init__(self, document: _Optional[str] = ..., dead_letter_queue: _Optional[str] = ..., max_receive_count: _Optional[int] = ...) -> None: ...

class PutSqsQueueCommand(_message.Message):
    __slots__ = ("queue", "creates", "version", "settings")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    CREATES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    creates: bool
    version: float
    settings: SqsSettings
    def __init__(self, queue: _Optional[str] = ..., creates: _Optional[bool] = ..., version: _Optional[float] = ..., settings: _Optional[_Union[SqsSettings, _Mapping]] = ...) -> None: ...

class SqsReceiptsCommand(_message.Message):
    __slots__ = ("queue", "receipts")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    RECEIPTS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    receipts: _containers.RepeatedCompositeFieldContainer[SqsReceipt]
    def __init__(self, queue: _Optional[str] = ..., receipts: _Optional[_Iterable[_Union[SqsReceipt, _Mapping]]] = ...) -> None: ...

class SqsReceipt(_message.Message):
    __slots__ = ("job_id", "fence", "visibility_timeout")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    VISIBILITY_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    fence: int
    visibility_timeout: int
    def __init__(self, job_id: _Optional[str] = ..., fence: _Optional[int] = ..., visibility_timeout: _Optional[int] = ...) -> None: ...

class SqsReceiptsResult(_message.Message):
    __slots__ = ("failures",)
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    failures: _containers.RepeatedCompositeFieldContainer[SqsReceiptFailure]
    def __init__(self, failures: _Optional[_Iterable[_Union[SqsReceiptFailure, _Mapping]]] = ...) -> None: ...

class SqsReceiptFailure(_message.Message):
    __slots__ = ("index", "refusal")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    index: int
    refusal: str
    def __init__(self, index: _Optional[int] = ..., refusal: _Optional[str] = ...) -> None: ...

class PurgeSqsQueueCommand(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    def __init__(self, queue: _Optional[str] = ...) -> None: ...

class PurgeSqsQueueResult(_message.Message):
    __slots__ = ("has_more",)
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    has_more: bool
    def __init__(self, has_more: _Optional[bool] = ...) -> None: ...

class SqsMessage(_message.Message):
    __slots__ = ("is_text", "attributes", "trace_header", "deduplication_id")
    IS_TEXT_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    TRACE_HEADER_FIELD_NUMBER: _ClassVar[int]
    DEDUPLICATION_ID_FIELD_NUMBER: _ClassVar[int]
    is_text: bool
    attributes: _containers.RepeatedCompositeFieldContainer[SqsAttribute]
    trace_header: str
    deduplication_id: str
    def __init__(self, is_text: _Optional[bool] = ..., attributes: _Optional[_Iterable[_Union[SqsAttribute, _Mapping]]] = ..., trace_header: _Optional[str] = ..., deduplication_id: _Optional[str] = ...) -> None: ...

class SqsAttribute(_message.Message):
    __slots__ = ("name", "type", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    type: str
    value: bytes
    def __init__(self, name: _Optional[str] = ..., type: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...

class SqsDelivery(_message.Message):
    __slots__ = ("message", "first_received_ms", "dead_letter_source")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    FIRST_RECEIVED_MS_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_SOURCE_FIELD_NUMBER: _ClassVar[int]
    message: SqsMessage
    first_received_ms: int
    dead_letter_source: str
    def __init__(self, message: _Optional[_Union[SqsMessage, _Mapping]] = ..., first_received_ms: _Optional[int] = ..., dead_letter_source: _Optional[str] = ...) -> None: ...
