import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import condition_pb2 as _condition_pb2
from corvo.v1 import queue_pb2 as _queue_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetClusterStatusRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class GetClusterStatusResponse(_message.Message):
    __slots__ = ("mode", "state", "status", "leader_id", "leader_addr", "node_id", "applied_index", "commit_index", "term", "raft_nosync", "raft_store", "lifecycle_events", "snapshot_threshold", "apply_max_pending", "apply_pending_now", "applied_total", "overload_total", "state_hash", "snapshot", "nodes", "live_jobs", "state_bytes", "memory_used_bytes", "memory_limit_bytes", "sqlite_mirror", "leader_changes", "shards", "groups", "leader_since", "commit_p99_us", "backup_at", "engine_level", "disk_usage", "default_retention", "setting_differences", "conditions", "log_index")
    MODE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDR_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    COMMIT_INDEX_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    RAFT_NOSYNC_FIELD_NUMBER: _ClassVar[int]
    RAFT_STORE_FIELD_NUMBER: _ClassVar[int]
    LIFECYCLE_EVENTS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_THRESHOLD_FIELD_NUMBER: _ClassVar[int]
    APPLY_MAX_PENDING_FIELD_NUMBER: _ClassVar[int]
    APPLY_PENDING_NOW_FIELD_NUMBER: _ClassVar[int]
    APPLIED_TOTAL_FIELD_NUMBER: _ClassVar[int]
    OVERLOAD_TOTAL_FIELD_NUMBER: _ClassVar[int]
    STATE_HASH_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    LIVE_JOBS_FIELD_NUMBER: _ClassVar[int]
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_USED_BYTES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    SQLITE_MIRROR_FIELD_NUMBER: _ClassVar[int]
    LEADER_CHANGES_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    LEADER_SINCE_FIELD_NUMBER: _ClassVar[int]
    COMMIT_P99_US_FIELD_NUMBER: _ClassVar[int]
    BACKUP_AT_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    DISK_USAGE_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_RETENTION_FIELD_NUMBER: _ClassVar[int]
    SETTING_DIFFERENCES_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    mode: str
    state: str
    status: str
    leader_id: str
    leader_addr: str
    node_id: str
    applied_index: str
    commit_index: str
    term: int
    raft_nosync: bool
    raft_store: str
    lifecycle_events: bool
    snapshot_threshold: int
    apply_max_pending: int
    apply_pending_now: int
    applied_total: int
    overload_total: int
    state_hash: str
    snapshot: SnapshotInfo
    nodes: _containers.RepeatedCompositeFieldContainer[ClusterNode]
    live_jobs: int
    state_bytes: int
    memory_used_bytes: int
    memory_limit_bytes: int
    sqlite_mirror: SqliteMirror
    leader_changes: _containers.RepeatedCompositeFieldContainer[LeaderChange]
    shards: int
    groups: _containers.RepeatedCompositeFieldContainer[ShardStatus]
    leader_since: _timestamp_pb2.Timestamp
    commit_p99_us: int
    backup_at: _timestamp_pb2.Timestamp
    engine_level: int
    disk_usage: DiskUsage
    default_retention: _queue_pb2.Retention
    setting_differences: _containers.RepeatedCompositeFieldContainer[SettingDifference]
    conditions: _containers.RepeatedCompositeFieldContainer[_condition_pb2.Condition]
    log_index: int
    def __init__(self, mode: _Optional[str] = ..., state: _Optional[str] = ..., status: _Optional[str] = ..., leader_id: _Optional[str] = ..., leader_addr: _Optional[str] = ..., node_id: _Optional[str] = ..., applied_index: _Optional[str] = ..., commit_index: _Optional[str] = ..., term: _Optional[int] = ..., raft_nosync: _Optional[bool] = ..., raft_store: _Optional[str] = ..., lifecycle_events: _Optional[bool] = ..., snapshot_threshold: _Optional[int] = ..., apply_max_pending: _Optional[int] = ..., apply_pending_now: _Optional[int] = ..., applied_total: _Optional[int] = ..., overload_total: _Optional[int] = ..., state_hash: _Optional[str] = ..., snapshot: _Optional[_Union[SnapshotInfo, _Mapping]] = ..., nodes: _Optional[_Iterable[_Union[ClusterNode, _Mapping]]] = ..., live_jobs: _Optional[int] = ..., state_bytes: _Optional[int] = ..., memory_used_bytes: _Optional[int] = ..., memory_limit_bytes: _Optional[int] = ..., sqlite_mirror: _Optional[_Union[SqliteMirror, _Mapping]] = ..., leader_changes: _Optional[_Iterable[_Union[LeaderChange, _Mapping]]] = ..., shards: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[ShardStatus, _Mapping]]] = ..., leader_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., commit_p99_us: _Optional[int] = ..., backup_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., engine_level: _Optional[int] = ..., disk_usage: _Optional[_Union[DiskUsage, _Mapping]] = ..., default_retention: _Optional[_Union[_queue_pb2.Retention, _Mapping]] = ..., setting_differences: _Optional[_Iterable[_Union[SettingDifference, _Mapping]]] = ..., conditions: _Optional[_Iterable[_Union[_condition_pb2.Condition, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SettingDifference(_message.Message):
    __slots__ = ("flag", "values", "effective")
    class ValuesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    FLAG_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    EFFECTIVE_FIELD_NUMBER: _ClassVar[int]
    flag: str
    values: _containers.ScalarMap[str, str]
    effective: str
    def __init__(self, flag: _Optional[str] = ..., values: _Optional[_Mapping[str, str]] = ..., effective: _Optional[str] = ...) -> None: ...

class ShardStatus(_message.Message):
    __slots__ = ("shard", "state", "applied_index", "commit_index", "term", "apply_pending_now", "applied_total", "live_jobs", "state_bytes", "leader_id", "events_per_second", "namespaces")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    COMMIT_INDEX_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    APPLY_PENDING_NOW_FIELD_NUMBER: _ClassVar[int]
    APPLIED_TOTAL_FIELD_NUMBER: _ClassVar[int]
    LIVE_JOBS_FIELD_NUMBER: _ClassVar[int]
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    EVENTS_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    shard: int
    state: str
    applied_index: str
    commit_index: str
    term: int
    apply_pending_now: int
    applied_total: int
    live_jobs: int
    state_bytes: int
    leader_id: str
    events_per_second: float
    namespaces: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, shard: _Optional[int] = ..., state: _Optional[str] = ..., applied_index: _Optional[str] = ..., commit_index: _Optional[str] = ..., term: _Optional[int] = ..., apply_pending_now: _Optional[int] = ..., applied_total: _Optional[int] = ..., live_jobs: _Optional[int] = ..., state_bytes: _Optional[int] = ..., leader_id: _Optional[str] = ..., events_per_second: _Optional[float] = ..., namespaces: _Optional[_Iterable[str]] = ...) -> None: ...

class LeaderChange(_message.Message):
    __slots__ = ("leader_id", "at", "gap_ms")
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    GAP_MS_FIELD_NUMBER: _ClassVar[int]
    leader_id: str
    at: _timestamp_pb2.Timestamp
    gap_ms: int
    def __init__(self, leader_id: _Optional[str] = ..., at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., gap_ms: _Optional[int] = ...) -> None: ...

class DiskUsage(_message.Message):
    __slots__ = ("unfinished_bytes", "finished_bytes", "reclaimable_bytes", "log_bytes", "snapshot_bytes", "search_index_bytes", "reserved_bytes")
    UNFINISHED_BYTES_FIELD_NUMBER: _ClassVar[int]
    FINISHED_BYTES_FIELD_NUMBER: _ClassVar[int]
    RECLAIMABLE_BYTES_FIELD_NUMBER: _ClassVar[int]
    LOG_BYTES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_BYTES_FIELD_NUMBER: _ClassVar[int]
    SEARCH_INDEX_BYTES_FIELD_NUMBER: _ClassVar[int]
    RESERVED_BYTES_FIELD_NUMBER: _ClassVar[int]
    unfinished_bytes: int
    finished_bytes: int
    reclaimable_bytes: int
    log_bytes: int
    snapshot_bytes: int
    search_index_bytes: int
    reserved_bytes: int
    def __init__(self, unfinished_bytes: _Optional[int] = ..., finished_bytes: _Optional[int] = ..., reclaimable_bytes: _Optional[int] = ..., log_bytes: _Optional[int] = ..., snapshot_bytes: _Optional[int] = ..., search_index_bytes: _Optional[int] = ..., reserved_bytes: _Optional[int] = ...) -> None: ...

class SnapshotInfo(_message.Message):
    __slots__ = ("count", "latest_index", "latest_term", "latest_size")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LATEST_INDEX_FIELD_NUMBER: _ClassVar[int]
    LATEST_TERM_FIELD_NUMBER: _ClassVar[int]
    LATEST_SIZE_FIELD_NUMBER: _ClassVar[int]
    count: int
    latest_index: int
    latest_term: int
    latest_size: int
    def __init__(self, count: _Optional[int] = ..., latest_index: _Optional[int] = ..., latest_term: _Optional[int] = ..., latest_size: _Optional[int] = ...) -> None: ...

class SqliteMirror(_message.Message):
    __slots__ = ("state", "queued", "applied", "dropped", "lag", "queue_depth")
    STATE_FIELD_NUMBER: _ClassVar[int]
    ASYNC_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    QUEUE_DEPTH_FIELD_NUMBER: _ClassVar[int]
    state: str
    queued: int
    applied: int
    dropped: int
    lag: int
    queue_depth: int
    def __init__(self, state: _Optional[str] = ..., queued: _Optional[int] = ..., applied: _Optional[int] = ..., dropped: _Optional[int] = ..., lag: _Optional[int] = ..., queue_depth: _Optional[int] = ..., **kwargs) -> None: ...

class ClusterNode(_message.Message):
    __slots__ = ("id", "address", "voter", "role", "self", "client_url", "version", "reachable", "lag", "applied_index", "entries_per_second", "round_trip_us", "sync_p99_us", "disk_free_bytes", "disk_bytes", "snapshot_at", "clock_offset_ms", "heard_at", "engine_level_max", "behind", "certificate_expires_at", "drained", "sync_p50_us", "copied_bytes", "copy_total_bytes", "archive", "disk_forecast", "continuous_backup")
    ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SELF_FIELD_NUMBER: _ClassVar[int]
    CLIENT_URL_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REACHABLE_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIP_US_FIELD_NUMBER: _ClassVar[int]
    SYNC_P99_US_FIELD_NUMBER: _ClassVar[int]
    DISK_FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_BYTES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_AT_FIELD_NUMBER: _ClassVar[int]
    CLOCK_OFFSET_MS_FIELD_NUMBER: _ClassVar[int]
    HEARD_AT_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_MAX_FIELD_NUMBER: _ClassVar[int]
    BEHIND_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    SYNC_P50_US_FIELD_NUMBER: _ClassVar[int]
    COPIED_BYTES_FIELD_NUMBER: _ClassVar[int]
    COPY_TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_FIELD_NUMBER: _ClassVar[int]
    DISK_FORECAST_FIELD_NUMBER: _ClassVar[int]
    CONTINUOUS_BACKUP_FIELD_NUMBER: _ClassVar[int]
    id: str
    address: str
    voter: bool
    role: str
    self: bool
    client_url: str
    version: str
    reachable: bool
    lag: int
    applied_index: int
    entries_per_second: float
    round_trip_us: int
    sync_p99_us: int
    disk_free_bytes: int
    disk_bytes: int
    snapshot_at: _timestamp_pb2.Timestamp
    clock_offset_ms: int
    heard_at: _timestamp_pb2.Timestamp
    engine_level_max: int
    behind: bool
    certificate_expires_at: _timestamp_pb2.Timestamp
    drained: bool
    sync_p50_us: int
    copied_bytes: int
    copy_total_bytes: int
    archive: ArchiveStatus
    disk_forecast: DiskForecast
    continuous_backup: ContinuousBackupStatus
    def __init__(self_, id: _Optional[str] = ..., address: _Optional[str] = ..., voter: _Optional[bool] = ..., role: _Optional[str] = ..., self: _Optional[bool] = ..., client_url: _Optional[str] = ..., version: _Optional[str] = ..., reachable: _Optional[bool] = ..., lag: _Optional[int] = ..., applied_index: _Optional[int] = ..., entries_per_second: _Optional[float] = ..., round_trip_us: _Optional[int] = ..., sync_p99_us: _Optional[int] = ..., disk_free_bytes: _Optional[int] = ..., disk_bytes: _Optional[int] = ..., snapshot_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., clock_offset_ms: _Optional[int] = ..., heard_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., engine_level_max: _Optional[int] = ..., behind: _Optional[bool] = ..., certificate_expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., drained: _Optional[bool] = ..., sync_p50_us: _Optional[int] = ..., copied_bytes: _Optional[int] = ..., copy_total_bytes: _Optional[int] = ..., archive: _Optional[_Union[ArchiveStatus, _Mapping]] = ..., disk_forecast: _Optional[_Union[DiskForecast, _Mapping]] = ..., continuous_backup: _Optional[_Union[ContinuousBackupStatus, _Mapping]] = ...) -> None: ...

class ContinuousBackupStatus(_message.Message):
    __slots__ = ("timeline", "lag_ms", "problem")
    TIMELINE_FIELD_NUMBER: _ClassVar[int]
    LAG_MS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    timeline: int
    lag_ms: int
    problem: str
    def __init__(self, timeline: _Optional[int] = ..., lag_ms: _Optional[int] = ..., problem: _Optional[str] = ...) -> None: ...

class DiskForecast(_message.Message):
    __slots__ = ("growth_bytes_per_day", "full_at", "cause")
    GROWTH_BYTES_PER_DAY_FIELD_NUMBER: _ClassVar[int]
    FULL_AT_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    growth_bytes_per_day: int
    full_at: _timestamp_pb2.Timestamp
    cause: str
    def __init__(self, growth_bytes_per_day: _Optional[int] = ..., full_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[str] = ...) -> None: ...

class ArchiveStatus(_message.Message):
    __slots__ = ("damaged_records", "lost_records", "lost_job_ids", "repaired_records", "checked_at", "problem", "former_data_dirs")
    DAMAGED_RECORDS_FIELD_NUMBER: _ClassVar[int]
    LOST_RECORDS_FIELD_NUMBER: _ClassVar[int]
    LOST_JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    REPAIRED_RECORDS_FIELD_NUMBER: _ClassVar[int]
    CHECKED_AT_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    FORMER_DATA_DIRS_FIELD_NUMBER: _ClassVar[int]
    damaged_records: int
    lost_records: int
    lost_job_ids: _containers.RepeatedScalarFieldContainer[str]
    repaired_records: int
    checked_at: _timestamp_pb2.Timestamp
    problem: str
    former_data_dirs: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, damaged_records: _Optional[int] = ..., lost_records: _Optional[int] = ..., lost_job_ids: _Optional[_Iterable[str]] = ..., repaired_records: _Optional[int] = ..., checked_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., problem: _Optional[str] = ..., former_data_dirs: _Optional[_Iterable[str]] = ...) -> None: ...

class JoinClusterRequest(_message.Message):
    __slots__ = ("node_id", "addr", "shard", "shard_count", "member", "client_url", "version", "engine_level_max", "probe_key")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    ADDR_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SHARD_COUNT_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    CLIENT_URL_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_MAX_FIELD_NUMBER: _ClassVar[int]
    PROBE_KEY_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    addr: str
    shard: int
    shard_count: int
    member: int
    client_url: str
    version: str
    engine_level_max: int
    probe_key: str
    def __init__(self, node_id: _Optional[str] = ..., addr: _Optional[str] = ..., shard: _Optional[int] = ..., shard_count: _Optional[int] = ..., member: _Optional[int] = ..., client_url: _Optional[str] = ..., version: _Optional[str] = ..., engine_level_max: _Optional[int] = ..., probe_key: _Optional[str] = ...) -> None: ...

class JoinClusterResponse(_message.Message):
    __slots__ = ("status", "added", "node_id", "addr", "cluster_id", "founders", "cluster_key", "peer_addresses")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ADDED_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    ADDR_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    FOUNDERS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_KEY_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    status: str
    added: bool
    node_id: str
    addr: str
    cluster_id: str
    founders: _containers.RepeatedScalarFieldContainer[int]
    cluster_key: str
    peer_addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, status: _Optional[str] = ..., added: _Optional[bool] = ..., node_id: _Optional[str] = ..., addr: _Optional[str] = ..., cluster_id: _Optional[str] = ..., founders: _Optional[_Iterable[int]] = ..., cluster_key: _Optional[str] = ..., peer_addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class RemoveNodeRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class RemoveNodeResponse(_message.Message):
    __slots__ = ("status", "node_id")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    status: str
    node_id: str
    def __init__(self, status: _Optional[str] = ..., node_id: _Optional[str] = ...) -> None: ...

class TransferLeadershipRequest(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    def __init__(self, node_id: _Optional[str] = ...) -> None: ...

class TransferLeadershipResponse(_message.Message):
    __slots__ = ("status", "leader_id")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    status: str
    leader_id: str
    def __init__(self, status: _Optional[str] = ..., leader_id: _Optional[str] = ...) -> None: ...

class DrainNodeRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class DrainNodeResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class UndrainNodeRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class UndrainNodeResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ListWorkersRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class ListWorkersResponse(_message.Message):
    __slots__ = ("workers", "log_index")
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    workers: _containers.RepeatedCompositeFieldContainer[Worker]
    log_index: int
    def __init__(self, workers: _Optional[_Iterable[_Union[Worker, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class Worker(_message.Message):
    __slots__ = ("id", "hostname", "queues", "last_heartbeat", "started_at", "active", "sdk", "sdk_version", "slots", "order", "capabilities", "version", "job_ids", "patterns", "offline", "pause_id", "paused_by", "paused_at")
    ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    LAST_HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    SDK_FIELD_NUMBER: _ClassVar[int]
    SDK_VERSION_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    OFFLINE_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    PAUSED_BY_FIELD_NUMBER: _ClassVar[int]
    PAUSED_AT_FIELD_NUMBER: _ClassVar[int]
    id: str
    hostname: str
    queues: str
    last_heartbeat: str
    started_at: str
    active: int
    sdk: str
    sdk_version: str
    slots: int
    order: str
    capabilities: _containers.RepeatedScalarFieldContainer[str]
    version: str
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    patterns: _containers.RepeatedScalarFieldContainer[str]
    offline: bool
    pause_id: str
    paused_by: str
    paused_at: _timestamp_pb2.Timestamp
    def __init__(self, id: _Optional[str] = ..., hostname: _Optional[str] = ..., queues: _Optional[str] = ..., last_heartbeat: _Optional[str] = ..., started_at: _Optional[str] = ..., active: _Optional[int] = ..., sdk: _Optional[str] = ..., sdk_version: _Optional[str] = ..., slots: _Optional[int] = ..., order: _Optional[str] = ..., capabilities: _Optional[_Iterable[str]] = ..., version: _Optional[str] = ..., job_ids: _Optional[_Iterable[str]] = ..., patterns: _Optional[_Iterable[str]] = ..., offline: _Optional[bool] = ..., pause_id: _Optional[str] = ..., paused_by: _Optional[str] = ..., paused_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class QuietWorkerRequest(_message.Message):
    __slots__ = ("id", "request_id", "validate_only")
    ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    id: str
    request_id: str
    validate_only: bool
    def __init__(self, id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class QuietWorkerResponse(_message.Message):
    __slots__ = ("status", "pause_id")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    status: str
    pause_id: str
    def __init__(self, status: _Optional[str] = ..., pause_id: _Optional[str] = ...) -> None: ...

class StopWorkerRequest(_message.Message):
    __slots__ = ("id", "request_id", "validate_only")
    ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    id: str
    request_id: str
    validate_only: bool
    def __init__(self, id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class StopWorkerResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ResumeWorkerRequest(_message.Message):
    __slots__ = ("id", "request_id", "validate_only", "pause_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    request_id: str
    validate_only: bool
    pause_id: str
    def __init__(self, id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., pause_id: _Optional[str] = ...) -> None: ...

class ResumeWorkerResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...
