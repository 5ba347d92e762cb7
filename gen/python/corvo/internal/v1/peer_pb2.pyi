from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import cluster_pb2 as _cluster_pb2
from corvo.v1 import condition_pb2 as _condition_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PeerFrame(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PEER_FRAME_UNSPECIFIED: _ClassVar[PeerFrame]
    PEER_FRAME_HELLO: _ClassVar[PeerFrame]
    PEER_FRAME_GOODBYE: _ClassVar[PeerFrame]
    PEER_FRAME_RAFT: _ClassVar[PeerFrame]
    PEER_FRAME_REPORT: _ClassVar[PeerFrame]

class PeerLane(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PEER_LANE_UNSPECIFIED: _ClassVar[PeerLane]
    PEER_LANE_CONTROL: _ClassVar[PeerLane]
    PEER_LANE_LOG: _ClassVar[PeerLane]
PEER_FRAME_UNSPECIFIED: PeerFrame
PEER_FRAME_HELLO: PeerFrame
PEER_FRAME_GOODBYE: PeerFrame
PEER_FRAME_RAFT: PeerFrame
PEER_FRAME_REPORT: PeerFrame
PEER_LANE_UNSPECIFIED: PeerLane
PEER_LANE_CONTROL: PeerLane
PEER_LANE_LOG: PeerLane

class PeerHello(_message.Message):
    __slots__ = ("protocol", "lane", "cluster_id", "shard", "shard_count", "sender", "receiver", "boot_id", "name", "peer_address", "client_url", "version", "engine_level", "engine_level_max", "acknowledged", "election_timeout_ms", "settings", "wall_time_ms")
    class SettingsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SHARD_COUNT_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    BOOT_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_URL_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_MAX_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    ELECTION_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    WALL_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    protocol: int
    lane: PeerLane
    cluster_id: str
    shard: int
    shard_count: int
    sender: int
    receiver: int
    boot_id: bytes
    name: str
    peer_address: str
    client_url: str
    version: str
    engine_level: int
    engine_level_max: int
    acknowledged: PeerAcknowledged
    election_timeout_ms: int
    settings: _containers.ScalarMap[str, str]
    wall_time_ms: int
    def __init__(self, protocol: _Optional[int] = ..., lane: _Optional[_Union[PeerLane, str]] = ..., cluster_id: _Optional[str] = ..., shard: _Optional[int] = ..., shard_count: _Optional[int] = ..., sender: _Optional[int] = ..., receiver: _Optional[int] = ..., boot_id: _Optional[bytes] = ..., name: _Optional[str] = ..., peer_address: _Optional[str] = ..., client_url: _Optional[str] = ..., version: _Optional[str] = ..., engine_level: _Optional[int] = ..., engine_level_max: _Optional[int] = ..., acknowledged: _Optional[_Union[PeerAcknowledged, _Mapping]] = ..., election_timeout_ms: _Optional[int] = ..., settings: _Optional[_Mapping[str, str]] = ..., wall_time_ms: _Optional[int] = ...) -> None: ...

class PeerAcknowledged(_message.Message):
    __slots__ = ("term", "index", "member")
    TERM_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    term: int
    index: int
    member: int
    def __init__(self, term: _Optional[int] = ..., index: _Optional[int] = ..., member: _Optional[int] = ...) -> None: ...

class PeerGoodbye(_message.Message):
    __slots__ = ("reason", "message")
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        REASON_UNSPECIFIED: _ClassVar[PeerGoodbye.Reason]
        REASON_WRONG_CLUSTER: _ClassVar[PeerGoodbye.Reason]
        REASON_WRONG_SHARDS: _ClassVar[PeerGoodbye.Reason]
        REASON_NOT_MEMBER: _ClassVar[PeerGoodbye.Reason]
        REASON_REMOVED: _ClassVar[PeerGoodbye.Reason]
        REASON_DUPLICATE: _ClassVar[PeerGoodbye.Reason]
        REASON_TOO_OLD: _ClassVar[PeerGoodbye.Reason]
        REASON_STOPPING: _ClassVar[PeerGoodbye.Reason]
    REASON_UNSPECIFIED: PeerGoodbye.Reason
    REASON_WRONG_CLUSTER: PeerGoodbye.Reason
    REASON_WRONG_SHARDS: PeerGoodbye.Reason
    REASON_NOT_MEMBER: PeerGoodbye.Reason
    REASON_REMOVED: PeerGoodbye.Reason
    REASON_DUPLICATE: PeerGoodbye.Reason
    REASON_TOO_OLD: PeerGoodbye.Reason
    REASON_STOPPING: PeerGoodbye.Reason
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    reason: PeerGoodbye.Reason
    message: str
    def __init__(self, reason: _Optional[_Union[PeerGoodbye.Reason, str]] = ..., message: _Optional[str] = ...) -> None: ...

class PeerReport(_message.Message):
    __slots__ = ("wall_time_ms", "applied_index", "state_hashes", "engine_level", "engine_level_max", "disk_full", "slowest_sync_us", "acknowledged", "disk_free_bytes", "disk_bytes", "sent_us", "echoes", "snapshot_at_ms", "backup_at_ms", "sync_p99_us", "resigned", "behind", "certificate_expires_ms", "typical_sync_us", "sync_p50_us", "copied_bytes", "copy_total_bytes", "archive", "disk_forecast", "continuous_backup", "conditions", "lags")
    class LagsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    WALL_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    STATE_HASHES_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_MAX_FIELD_NUMBER: _ClassVar[int]
    DISK_FULL_FIELD_NUMBER: _ClassVar[int]
    SLOWEST_SYNC_US_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    DISK_FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_BYTES_FIELD_NUMBER: _ClassVar[int]
    SENT_US_FIELD_NUMBER: _ClassVar[int]
    ECHOES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    BACKUP_AT_MS_FIELD_NUMBER: _ClassVar[int]
    SYNC_P99_US_FIELD_NUMBER: _ClassVar[int]
    RESIGNED_FIELD_NUMBER: _ClassVar[int]
    BEHIND_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    TYPICAL_SYNC_US_FIELD_NUMBER: _ClassVar[int]
    SYNC_P50_US_FIELD_NUMBER: _ClassVar[int]
    COPIED_BYTES_FIELD_NUMBER: _ClassVar[int]
    COPY_TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_FIELD_NUMBER: _ClassVar[int]
    DISK_FORECAST_FIELD_NUMBER: _ClassVar[int]
    CONTINUOUS_BACKUP_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    LAGS_FIELD_NUMBER: _ClassVar[int]
    wall_time_ms: int
    applied_index: int
    state_hashes: _containers.RepeatedCompositeFieldContainer[PeerStateHash]
    engine_level: int
    engine_level_max: int
    disk_full: bool
    slowest_sync_us: int
    acknowledged: _containers.RepeatedCompositeFieldContainer[PeerAcknowledged]
    disk_free_bytes: int
    disk_bytes: int
    sent_us: int
    echoes: _containers.RepeatedCompositeFieldContainer[PeerEcho]
    snapshot_at_ms: int
    backup_at_ms: int
    sync_p99_us: int
    resigned: bool
    behind: bool
    certificate_expires_ms: int
    typical_sync_us: int
    sync_p50_us: int
    copied_bytes: int
    copy_total_bytes: int
    archive: _cluster_pb2.ArchiveStatus
    disk_forecast: _cluster_pb2.DiskForecast
    continuous_backup: _cluster_pb2.ContinuousBackupStatus
    conditions: _containers.RepeatedCompositeFieldContainer[_condition_pb2.Condition]
    lags: _containers.ScalarMap[str, int]
    def __init__(self, wall_time_ms: _Optional[int] = ..., applied_index: _Optional[int] = ..., state_hashes: _Optional[_Iterable[_Union[PeerStateHash, _Mapping]]] = ..., engine_level: _Optional[int] = ..., engine_level_max: _Optional[int] = ..., disk_full: _Optional[bool] = ..., slowest_sync_us: _Optional[int] = ..., acknowledged: _Optional[_Iterable[_Union[PeerAcknowledged, _Mapping]]] = ..., disk_free_bytes: _Optional[int] = ..., disk_bytes: _Optional[int] = ..., sent_us: _Optional[int] = ..., echoes: _Optional[_Iterable[_Union[PeerEcho, _Mapping]]] = ..., snapshot_at_ms: _Optional[int] = ..., backup_at_ms: _Optional[int] = ..., sync_p99_us: _Optional[int] = ..., resigned: _Optional[bool] = ..., behind: _Optional[bool] = ..., certificate_expires_ms: _Optional[int] = ..., typical_sync_us: _Optional[int] = ..., sync_p50_us: _Optional[int] = ..., copied_bytes: _Optional[int] = ..., copy_total_bytes: _Optional[int] = ..., archive: _Optional[_Union[_cluster_pb2.ArchiveStatus, _Mapping]] = ..., disk_forecast: _Optional[_Union[_cluster_pb2.DiskForecast, _Mapping]] = ..., continuous_backup: _Optional[_Union[_cluster_pb2.ContinuousBackupStatus, _Mapping]] = ..., conditions: _Optional[_Iterable[_Union[_condition_pb2.Condition, _Mapping]]] = ..., lags: _Optional[_Mapping[str, int]] = ...) -> None: ...

class PeerEcho(_message.Message):
    __slots__ = ("member", "sent_us", "held_us")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SENT_US_FIELD_NUMBER: _ClassVar[int]
    HELD_US_FIELD_NUMBER: _ClassVar[int]
    member: int
    sent_us: int
    held_us: int
    def __init__(self, member: _Optional[int] = ..., sent_us: _Optional[int] = ..., held_us: _Optional[int] = ...) -> None: ...

class PeerStateHash(_message.Message):
    __slots__ = ("index", "hash")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_NUMBER: _ClassVar[int]
    index: int
    hash: int
    def __init__(self, index: _Optional[int] = ..., hash: _Optional[int] = ...) -> None: ...
