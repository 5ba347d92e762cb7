from corvo.options.v1 import options_pb2 as _options_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class SetRetentionRequest(_message.Message):
    __slots__ = ("name", "completed_ms", "dead_ms", "cancelled_ms", "max_bytes", "replace", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_MS_FIELD_NUMBER: _ClassVar[int]
    DEAD_MS_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    completed_ms: int
    dead_ms: int
    cancelled_ms: int
    max_bytes: int
    replace: bool
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., completed_ms: _Optional[int] = ..., dead_ms: _Optional[int] = ..., cancelled_ms: _Optional[int] = ..., max_bytes: _Optional[int] = ..., replace: _Optional[bool] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetRetentionResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RemoveRetentionRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class RemoveRetentionResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetTextIndexRequest(_message.Message):
    __slots__ = ("name", "enabled", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    enabled: bool
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., enabled: _Optional[bool] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetTextIndexResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
