import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ConditionSeverity(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONDITION_SEVERITY_UNSPECIFIED: _ClassVar[ConditionSeverity]
    CONDITION_SEVERITY_NOTICE: _ClassVar[ConditionSeverity]
    CONDITION_SEVERITY_WARNING: _ClassVar[ConditionSeverity]
    CONDITION_SEVERITY_ERROR: _ClassVar[ConditionSeverity]

class ConditionKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONDITION_KIND_UNSPECIFIED: _ClassVar[ConditionKind]
    CONDITION_KIND_STARTING: _ClassVar[ConditionKind]
    CONDITION_KIND_COPYING: _ClassVar[ConditionKind]
    CONDITION_KIND_NO_ROOM_FOR_COPY: _ClassVar[ConditionKind]
    CONDITION_KIND_INSPECTING: _ClassVar[ConditionKind]
    CONDITION_KIND_STOPPED_SERVING: _ClassVar[ConditionKind]
    CONDITION_KIND_NO_LEADER: _ClassVar[ConditionKind]
    CONDITION_KIND_SHARD_WITHOUT_LEADER: _ClassVar[ConditionKind]
    CONDITION_KIND_FORMING: _ClassVar[ConditionKind]
    CONDITION_KIND_NODE_UNREACHABLE: _ClassVar[ConditionKind]
    CONDITION_KIND_NODE_LAGGING: _ClassVar[ConditionKind]
    CONDITION_KIND_NODE_DAMAGED: _ClassVar[ConditionKind]
    CONDITION_KIND_NODE_DIVERGED: _ClassVar[ConditionKind]
    CONDITION_KIND_NODE_DRAINED: _ClassVar[ConditionKind]
    CONDITION_KIND_OTHER_CLUSTER: _ClassVar[ConditionKind]
    CONDITION_KIND_WRONG_CLOCK: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_FULL: _ClassVar[ConditionKind]
    CONDITION_KIND_MEMORY_FULL: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_FAILED: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_ALMOST_FULL: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_LOW: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_FULL_SOON: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_FILLING: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_HANGING: _ClassVar[ConditionKind]
    CONDITION_KIND_DISK_SLOW: _ClassVar[ConditionKind]
    CONDITION_KIND_RECORDS_LOST: _ClassVar[ConditionKind]
    CONDITION_KIND_RECORDS_DAMAGED: _ClassVar[ConditionKind]
    CONDITION_KIND_ARCHIVE_UNCHECKED: _ClassVar[ConditionKind]
    CONDITION_KIND_RECORDS_REPAIRED: _ClassVar[ConditionKind]
    CONDITION_KIND_OVERLOADED: _ClassVar[ConditionKind]
    CONDITION_KIND_SCHEDULER_STALLED: _ClassVar[ConditionKind]
    CONDITION_KIND_SEARCH_BEHIND: _ClassVar[ConditionKind]
    CONDITION_KIND_BACKUP_FAILING: _ClassVar[ConditionKind]
    CONDITION_KIND_BACKUP_MISSING: _ClassVar[ConditionKind]
    CONDITION_KIND_NO_BACKUP: _ClassVar[ConditionKind]
    CONDITION_KIND_SETTINGS_DIFFER: _ClassVar[ConditionKind]
    CONDITION_KIND_NOT_DURABLE: _ClassVar[ConditionKind]
    CONDITION_KIND_SHARDS_IDLE: _ClassVar[ConditionKind]
    CONDITION_KIND_AUTHENTICATION_OFF: _ClassVar[ConditionKind]
    CONDITION_KIND_OPEN_TO_ALL: _ClassVar[ConditionKind]
    CONDITION_KIND_CERTIFICATE_EXPIRING: _ClassVar[ConditionKind]
    CONDITION_KIND_CERTIFICATE_EXPIRED: _ClassVar[ConditionKind]
    CONDITION_KIND_NAMESPACE_FULL: _ClassVar[ConditionKind]
    CONDITION_KIND_NO_WORKER: _ClassVar[ConditionKind]
    CONDITION_KIND_WORKERS_CRASHING: _ClassVar[ConditionKind]
    CONDITION_KIND_LEASES_EXPIRING: _ClassVar[ConditionKind]
    CONDITION_KIND_PARKED: _ClassVar[ConditionKind]
    CONDITION_KIND_DYING: _ClassVar[ConditionKind]
    CONDITION_KIND_GROWING: _ClassVar[ConditionKind]
    CONDITION_KIND_JOBS_WAITING: _ClassVar[ConditionKind]
    CONDITION_KIND_BUDGET_EXCEEDED: _ClassVar[ConditionKind]
    CONDITION_KIND_WEBHOOK_FAILING: _ClassVar[ConditionKind]
    CONDITION_KIND_HELD_TOO_LONG: _ClassVar[ConditionKind]
    CONDITION_KIND_WEBHOOK_DROPPING: _ClassVar[ConditionKind]
    CONDITION_KIND_ERASURE_DELAYED: _ClassVar[ConditionKind]
    CONDITION_KIND_BREAKER_TRIPPED: _ClassVar[ConditionKind]
CONDITION_SEVERITY_UNSPECIFIED: ConditionSeverity
CONDITION_SEVERITY_NOTICE: ConditionSeverity
CONDITION_SEVERITY_WARNING: ConditionSeverity
CONDITION_SEVERITY_ERROR: ConditionSeverity
CONDITION_KIND_UNSPECIFIED: ConditionKind
CONDITION_KIND_STARTING: ConditionKind
CONDITION_KIND_COPYING: ConditionKind
CONDITION_KIND_NO_ROOM_FOR_COPY: ConditionKind
CONDITION_KIND_INSPECTING: ConditionKind
CONDITION_KIND_STOPPED_SERVING: ConditionKind
CONDITION_KIND_NO_LEADER: ConditionKind
CONDITION_KIND_SHARD_WITHOUT_LEADER: ConditionKind
CONDITION_KIND_FORMING: ConditionKind
CONDITION_KIND_NODE_UNREACHABLE: ConditionKind
CONDITION_KIND_NODE_LAGGING: ConditionKind
CONDITION_KIND_NODE_DAMAGED: ConditionKind
CONDITION_KIND_NODE_DIVERGED: ConditionKind
CONDITION_KIND_NODE_DRAINED: ConditionKind
CONDITION_KIND_OTHER_CLUSTER: ConditionKind
CONDITION_KIND_WRONG_CLOCK: ConditionKind
CONDITION_KIND_DISK_FULL: ConditionKind
CONDITION_KIND_MEMORY_FULL: ConditionKind
CONDITION_KIND_DISK_FAILED: ConditionKind
CONDITION_KIND_DISK_ALMOST_FULL: ConditionKind
CONDITION_KIND_DISK_LOW: ConditionKind
CONDITION_KIND_DISK_FULL_SOON: ConditionKind
CONDITION_KIND_DISK_FILLING: ConditionKind
CONDITION_KIND_DISK_HANGING: ConditionKind
CONDITION_KIND_DISK_SLOW: ConditionKind
CONDITION_KIND_RECORDS_LOST: ConditionKind
CONDITION_KIND_RECORDS_DAMAGED: ConditionKind
CONDITION_KIND_ARCHIVE_UNCHECKED: ConditionKind
CONDITION_KIND_RECORDS_REPAIRED: ConditionKind
CONDITION_KIND_OVERLOADED: ConditionKind
CONDITION_KIND_SCHEDULER_STALLED: ConditionKind
CONDITION_KIND_SEARCH_BEHIND: ConditionKind
CONDITION_KIND_BACKUP_FAILING: ConditionKind
CONDITION_KIND_BACKUP_MISSING: ConditionKind
CONDITION_KIND_NO_BACKUP: ConditionKind
CONDITION_KIND_SETTINGS_DIFFER: ConditionKind
CONDITION_KIND_NOT_DURABLE: ConditionKind
CONDITION_KIND_SHARDS_IDLE: ConditionKind
CONDITION_KIND_AUTHENTICATION_OFF: ConditionKind
CONDITION_KIND_OPEN_TO_ALL: ConditionKind
CONDITION_KIND_CERTIFICATE_EXPIRING: ConditionKind
CONDITION_KIND_CERTIFICATE_EXPIRED: ConditionKind
CONDITION_KIND_NAMESPACE_FULL: ConditionKind
CONDITION_KIND_NO_WORKER: ConditionKind
CONDITION_KIND_WORKERS_CRASHING: ConditionKind
CONDITION_KIND_LEASES_EXPIRING: ConditionKind
CONDITION_KIND_PARKED: ConditionKind
CONDITION_KIND_DYING: ConditionKind
CONDITION_KIND_GROWING: ConditionKind
CONDITION_KIND_JOBS_WAITING: ConditionKind
CONDITION_KIND_BUDGET_EXCEEDED: ConditionKind
CONDITION_KIND_WEBHOOK_FAILING: ConditionKind
CONDITION_KIND_HELD_TOO_LONG: ConditionKind
CONDITION_KIND_WEBHOOK_DROPPING: ConditionKind
CONDITION_KIND_ERASURE_DELAYED: ConditionKind
CONDITION_KIND_BREAKER_TRIPPED: ConditionKind

class Condition(_message.Message):
    __slots__ = ("kind", "severity", "area", "subject", "since", "message", "remedy", "runbook", "jobs", "error_group", "example")
    KIND_FIELD_NUMBER: _ClassVar[int]
    SEVERITY_FIELD_NUMBER: _ClassVar[int]
    AREA_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REMEDY_FIELD_NUMBER: _ClassVar[int]
    RUNBOOK_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    ERROR_GROUP_FIELD_NUMBER: _ClassVar[int]
    EXAMPLE_FIELD_NUMBER: _ClassVar[int]
    kind: ConditionKind
    severity: ConditionSeverity
    area: str
    subject: str
    since: _timestamp_pb2.Timestamp
    message: str
    remedy: str
    runbook: str
    jobs: int
    error_group: str
    example: str
    def __init__(self, kind: _Optional[_Union[ConditionKind, str]] = ..., severity: _Optional[_Union[ConditionSeverity, str]] = ..., area: _Optional[str] = ..., subject: _Optional[str] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., message: _Optional[str] = ..., remedy: _Optional[str] = ..., runbook: _Optional[str] = ..., jobs: _Optional[int] = ..., error_group: _Optional[str] = ..., example: _Optional[str] = ...) -> None: ...
