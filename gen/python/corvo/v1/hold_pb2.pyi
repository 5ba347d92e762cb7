import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class HoldKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HOLD_KIND_UNSPECIFIED: _ClassVar[HoldKind]
    HOLD_KIND_OPERATOR: _ClassVar[HoldKind]
    HOLD_KIND_HANDLER: _ClassVar[HoldKind]
    HOLD_KIND_POLICY: _ClassVar[HoldKind]
    HOLD_KIND_MAX_ITERATIONS: _ClassVar[HoldKind]
    HOLD_KIND_MAX_COST: _ClassVar[HoldKind]
    HOLD_KIND_BUDGET: _ClassVar[HoldKind]
    HOLD_KIND_JOB_BUDGET: _ClassVar[HoldKind]
    HOLD_KIND_RESERVATION: _ClassVar[HoldKind]
    HOLD_KIND_UNKNOWN_LIMIT: _ClassVar[HoldKind]
    HOLD_KIND_FAILED_SEQUENCE: _ClassVar[HoldKind]
    HOLD_KIND_QUESTION: _ClassVar[HoldKind]
    HOLD_KIND_REJECTED: _ClassVar[HoldKind]
    HOLD_KIND_IMPORTED: _ClassVar[HoldKind]
    HOLD_KIND_UNDELETED: _ClassVar[HoldKind]
HOLD_KIND_UNSPECIFIED: HoldKind
HOLD_KIND_OPERATOR: HoldKind
HOLD_KIND_HANDLER: HoldKind
HOLD_KIND_POLICY: HoldKind
HOLD_KIND_MAX_ITERATIONS: HoldKind
HOLD_KIND_MAX_COST: HoldKind
HOLD_KIND_BUDGET: HoldKind
HOLD_KIND_JOB_BUDGET: HoldKind
HOLD_KIND_RESERVATION: HoldKind
HOLD_KIND_UNKNOWN_LIMIT: HoldKind
HOLD_KIND_FAILED_SEQUENCE: HoldKind
HOLD_KIND_QUESTION: HoldKind
HOLD_KIND_REJECTED: HoldKind
HOLD_KIND_IMPORTED: HoldKind
HOLD_KIND_UNDELETED: HoldKind

class Hold(_message.Message):
    __slots__ = ("id", "kind", "reason", "step", "policy", "amount_usd", "created_at", "actor")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_USD_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: HoldKind
    reason: str
    step: str
    policy: str
    amount_usd: float
    created_at: _timestamp_pb2.Timestamp
    actor: str
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[_Union[HoldKind, str]] = ..., reason: _Optional[str] = ..., step: _Optional[str] = ..., policy: _Optional[str] = ..., amount_usd: _Optional[float] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., actor: _Optional[str] = ...) -> None: ...
