from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SequenceMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SEQUENCE_MODE_UNSPECIFIED: _ClassVar[SequenceMode]
    SEQUENCE_MODE_APPEND: _ClassVar[SequenceMode]
    SEQUENCE_MODE_REPLACE: _ClassVar[SequenceMode]
    SEQUENCE_MODE_COLLECT: _ClassVar[SequenceMode]
    SEQUENCE_MODE_CANCEL: _ClassVar[SequenceMode]
SEQUENCE_MODE_UNSPECIFIED: SequenceMode
SEQUENCE_MODE_APPEND: SequenceMode
SEQUENCE_MODE_REPLACE: SequenceMode
SEQUENCE_MODE_COLLECT: SequenceMode
SEQUENCE_MODE_CANCEL: SequenceMode

class Flow(_message.Message):
    __slots__ = ("limits", "group", "sequence")
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    limits: _containers.RepeatedCompositeFieldContainer[LimitUse]
    group: str
    sequence: Sequence
    def __init__(self, limits: _Optional[_Iterable[_Union[LimitUse, _Mapping]]] = ..., group: _Optional[str] = ..., sequence: _Optional[_Union[Sequence, _Mapping]] = ...) -> None: ...

class LimitUse(_message.Message):
    __slots__ = ("name", "key", "cost")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    cost: int
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., cost: _Optional[int] = ...) -> None: ...

class Sequence(_message.Message):
    __slots__ = ("key", "mode", "max_delay_ms", "size", "hold_on_failure")
    KEY_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    MAX_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    HOLD_ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    key: str
    mode: SequenceMode
    max_delay_ms: int
    size: int
    hold_on_failure: bool
    def __init__(self, key: _Optional[str] = ..., mode: _Optional[_Union[SequenceMode, str]] = ..., max_delay_ms: _Optional[int] = ..., size: _Optional[int] = ..., hold_on_failure: _Optional[bool] = ...) -> None: ...

class LimitReport(_message.Message):
    __slots__ = ("name", "cost", "pause_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PAUSE_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    cost: int
    pause_ms: int
    def __init__(self, name: _Optional[str] = ..., cost: _Optional[int] = ..., pause_ms: _Optional[int] = ...) -> None: ...
