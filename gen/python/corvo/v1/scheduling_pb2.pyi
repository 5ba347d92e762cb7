from corvo.options.v1 import options_pb2 as _options_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Group(_message.Message):
    __slots__ = ("group", "weight", "pending", "active", "unfinished", "version")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    UNFINISHED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    group: str
    weight: int
    pending: int
    active: int
    unfinished: int
    version: str
    def __init__(self, group: _Optional[str] = ..., weight: _Optional[int] = ..., pending: _Optional[int] = ..., active: _Optional[int] = ..., unfinished: _Optional[int] = ..., version: _Optional[str] = ...) -> None: ...

class SetGroupWeightRequest(_message.Message):
    __slots__ = ("name", "group", "weight", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    group: str
    weight: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., group: _Optional[str] = ..., weight: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetGroupWeightResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetGroupDepthLimitRequest(_message.Message):
    __slots__ = ("name", "max", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    max: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., max: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetGroupDepthLimitResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetAgeingRequest(_message.Message):
    __slots__ = ("name", "ageing_ms", "request_id", "validate_only", "expected_version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    AGEING_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    ageing_ms: int
    request_id: str
    validate_only: bool
    expected_version: str
    def __init__(self, name: _Optional[str] = ..., ageing_ms: _Optional[int] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ...) -> None: ...

class SetAgeingResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListGroupsRequest(_message.Message):
    __slots__ = ("name", "group", "limit", "min_index")
    NAME_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    name: str
    group: str
    limit: int
    min_index: int
    def __init__(self, name: _Optional[str] = ..., group: _Optional[str] = ..., limit: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListGroupsResponse(_message.Message):
    __slots__ = ("groups", "sampled", "log_index")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    SAMPLED_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[Group]
    sampled: bool
    log_index: int
    def __init__(self, groups: _Optional[_Iterable[_Union[Group, _Mapping]]] = ..., sampled: _Optional[bool] = ..., log_index: _Optional[int] = ...) -> None: ...

class GetDemandRequest(_message.Message):
    __slots__ = ("queues", "max", "min_index")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedScalarFieldContainer[str]
    max: int
    min_index: int
    def __init__(self, queues: _Optional[_Iterable[str]] = ..., max: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class GetDemandResponse(_message.Message):
    __slots__ = ("active", "runnable", "demand", "log_index")
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    RUNNABLE_FIELD_NUMBER: _ClassVar[int]
    DEMAND_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    active: int
    runnable: int
    demand: int
    log_index: int
    def __init__(self, active: _Optional[int] = ..., runnable: _Optional[int] = ..., demand: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...
