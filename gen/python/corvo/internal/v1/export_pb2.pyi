from corvo.internal.v1 import job_pb2 as _job_pb2
from corvo.v1 import step_pb2 as _step_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExportedWorkflow(_message.Message):
    __slots__ = ()
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CARRY_OVERS_FIELD_NUMBER: _ClassVar[int]
    UNREAD_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    AWAITED_STEPS_FIELD_NUMBER: _ClassVar[int]
    AWAITED_COUNT_FIELD_NUMBER: _ClassVar[int]
    IS_BETWEEN_STEPS_FIELD_NUMBER: _ClassVar[int]
    PARENT_STEP_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    APPROVALS_FIELD_NUMBER: _ClassVar[int]
    COVERED_BY_APPROVAL_FIELD_NUMBER: _ClassVar[int]
    DESCENDANT_HAS_APPROVAL_FIELD_NUMBER: _ClassVar[int]
    DESCENDANT_HAS_INTERVENTION_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[_step_pb2.StepRecord]
    carry_overs: _containers.RepeatedCompositeFieldContainer[_job_pb2.StepCarryOver]
    unread_signals: _containers.RepeatedCompositeFieldContainer[_step_pb2.UnreadSignal]
    awaited_steps: _containers.RepeatedScalarFieldContainer[str]
    awaited_count: int
    is_between_steps: bool
    parent_step: str
    detached: bool
    approvals: int
    covered_by_approval: bool
    descendant_has_approval: bool
    descendant_has_intervention: bool
    key_prefix: str
    def __init__(self, steps: _Optional[_Iterable[_Union[_step_pb2.StepRecord, _Mapping]]] = ..., carry_overs: _Optional[_Iterable[_Union[_job_pb2.StepCarryOver, _Mapping]]] = ..., unread_signals: _Optional[_Iterable[_Union[_step_pb2.UnreadSignal, _Mapping]]] = ..., awaited_steps: _Optional[_Iterable[str]] = ..., awaited_count: _Optional[int] = ..., is_between_steps: _Optional[bool] = ..., parent_step: _Optional[str] = ..., detached: _Optional[bool] = ..., approvals: _Optional[int] = ..., covered_by_approval: _Optional[bool] = ..., descendant_has_approval: _Optional[bool] = ..., descendant_has_intervention: _Optional[bool] = ..., key_prefix: _Optional[str] = ...) -> None: ...
