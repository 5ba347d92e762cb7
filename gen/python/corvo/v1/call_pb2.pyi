from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import worker_pb2 as _worker_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class StreamCallsRequest(_message.Message):
    __slots__ = ("frame_id", "calls")
    FRAME_ID_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    frame_id: int
    calls: _containers.RepeatedCompositeFieldContainer[FramedCall]
    def __init__(self, frame_id: _Optional[int] = ..., calls: _Optional[_Iterable[_Union[FramedCall, _Mapping]]] = ...) -> None: ...

class FramedCall(_message.Message):
    __slots__ = ("method", "request", "timeout_ms")
    METHOD_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    method: str
    request: bytes
    timeout_ms: int
    def __init__(self, method: _Optional[str] = ..., request: _Optional[bytes] = ..., timeout_ms: _Optional[int] = ...) -> None: ...

class StreamCallsResponse(_message.Message):
    __slots__ = ("frame_id", "results")
    FRAME_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    frame_id: int
    results: _containers.RepeatedCompositeFieldContainer[CallResult]
    def __init__(self, frame_id: _Optional[int] = ..., results: _Optional[_Iterable[_Union[CallResult, _Mapping]]] = ...) -> None: ...

class CallResult(_message.Message):
    __slots__ = ("response", "error", "call_alone", "headers")
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CALL_ALONE_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    response: bytes
    error: _worker_pb2.FrameError
    call_alone: bool
    headers: _containers.RepeatedCompositeFieldContainer[CallHeader]
    def __init__(self, response: _Optional[bytes] = ..., error: _Optional[_Union[_worker_pb2.FrameError, _Mapping]] = ..., call_alone: _Optional[bool] = ..., headers: _Optional[_Iterable[_Union[CallHeader, _Mapping]]] = ...) -> None: ...

class CallHeader(_message.Message):
    __slots__ = ("name", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
