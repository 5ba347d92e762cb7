from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class PutDocumentCommand(_message.Message):
    __slots__ = ("name", "text", "expires_ms", "checked", "revision")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    CHECKED_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    name: str
    text: str
    expires_ms: int
    checked: bool
    revision: int
    def __init__(self, name: _Optional[str] = ..., text: _Optional[str] = ..., expires_ms: _Optional[int] = ..., checked: _Optional[bool] = ..., revision: _Optional[int] = ...) -> None: ...
