import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from corvo.v1 import cluster_pb2 as _cluster_pb2
from corvo.v1 import condition_pb2 as _condition_pb2
from corvo.v1 import queue_pb2 as _queue_pb2
from corvo.v1 import search_pb2 as _search_pb2
from corvo.v1 import stats_pb2 as _stats_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LiveTopic(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LIVE_TOPIC_UNSPECIFIED: _ClassVar[LiveTopic]
    LIVE_TOPIC_OVERVIEW: _ClassVar[LiveTopic]
    LIVE_TOPIC_QUEUES: _ClassVar[LiveTopic]
    LIVE_TOPIC_WORKERS: _ClassVar[LiveTopic]
    LIVE_TOPIC_CLUSTER: _ClassVar[LiveTopic]
    LIVE_TOPIC_INBOX: _ClassVar[LiveTopic]
    LIVE_TOPIC_ERRORS: _ClassVar[LiveTopic]

class OptionalFeature(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OPTIONAL_FEATURE_UNSPECIFIED: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_WORKFLOWS: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_BATCHES: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_SCHEDULES: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_LIMITS: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_COST: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_WEBHOOKS: _ClassVar[OptionalFeature]
    OPTIONAL_FEATURE_BULK_TASKS: _ClassVar[OptionalFeature]
LIVE_TOPIC_UNSPECIFIED: LiveTopic
LIVE_TOPIC_OVERVIEW: LiveTopic
LIVE_TOPIC_QUEUES: LiveTopic
LIVE_TOPIC_WORKERS: LiveTopic
LIVE_TOPIC_CLUSTER: LiveTopic
LIVE_TOPIC_INBOX: LiveTopic
LIVE_TOPIC_ERRORS: LiveTopic
OPTIONAL_FEATURE_UNSPECIFIED: OptionalFeature
OPTIONAL_FEATURE_WORKFLOWS: OptionalFeature
OPTIONAL_FEATURE_BATCHES: OptionalFeature
OPTIONAL_FEATURE_SCHEDULES: OptionalFeature
OPTIONAL_FEATURE_LIMITS: OptionalFeature
OPTIONAL_FEATURE_COST: OptionalFeature
OPTIONAL_FEATURE_WEBHOOKS: OptionalFeature
OPTIONAL_FEATURE_BULK_TASKS: OptionalFeature

class LiveTotals(_message.Message):
    __slots__ = ("enqueued_per_second", "started_per_second", "completed_per_second", "failed_per_second", "pending", "active", "wait_median_ms", "wait_p95_ms", "spent_usd", "held", "open_error_groups", "unused_features", "wait_median_is_longer", "wait_p95_is_longer", "omitted_conditions", "has_older_errors")
    ENQUEUED_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    STARTED_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    FAILED_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    WAIT_MEDIAN_MS_FIELD_NUMBER: _ClassVar[int]
    WAIT_P95_MS_FIELD_NUMBER: _ClassVar[int]
    SPENT_USD_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    OPEN_ERROR_GROUPS_FIELD_NUMBER: _ClassVar[int]
    UNUSED_FEATURES_FIELD_NUMBER: _ClassVar[int]
    WAIT_MEDIAN_IS_LONGER_FIELD_NUMBER: _ClassVar[int]
    WAIT_P95_IS_LONGER_FIELD_NUMBER: _ClassVar[int]
    OMITTED_CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    HAS_OLDER_ERRORS_FIELD_NUMBER: _ClassVar[int]
    enqueued_per_second: float
    started_per_second: float
    completed_per_second: float
    failed_per_second: float
    pending: int
    active: int
    wait_median_ms: int
    wait_p95_ms: int
    spent_usd: float
    held: int
    open_error_groups: int
    unused_features: _containers.RepeatedScalarFieldContainer[OptionalFeature]
    wait_median_is_longer: bool
    wait_p95_is_longer: bool
    omitted_conditions: int
    has_older_errors: bool
    def __init__(self, enqueued_per_second: _Optional[float] = ..., started_per_second: _Optional[float] = ..., completed_per_second: _Optional[float] = ..., failed_per_second: _Optional[float] = ..., pending: _Optional[int] = ..., active: _Optional[int] = ..., wait_median_ms: _Optional[int] = ..., wait_p95_ms: _Optional[int] = ..., spent_usd: _Optional[float] = ..., held: _Optional[int] = ..., open_error_groups: _Optional[int] = ..., unused_features: _Optional[_Iterable[_Union[OptionalFeature, str]]] = ..., wait_median_is_longer: _Optional[bool] = ..., wait_p95_is_longer: _Optional[bool] = ..., omitted_conditions: _Optional[int] = ..., has_older_errors: _Optional[bool] = ...) -> None: ...

class HeldQueue(_message.Message):
    __slots__ = ("queue", "jobs")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    jobs: int
    def __init__(self, queue: _Optional[str] = ..., jobs: _Optional[int] = ...) -> None: ...

class PollRequest(_message.Message):
    __slots__ = ("topics", "job_ids", "allow_cached", "held_queue", "held_offset", "min_index")
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    ALLOW_CACHED_FIELD_NUMBER: _ClassVar[int]
    HELD_QUEUE_FIELD_NUMBER: _ClassVar[int]
    HELD_OFFSET_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedScalarFieldContainer[LiveTopic]
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    allow_cached: bool
    held_queue: str
    held_offset: int
    min_index: int
    def __init__(self, topics: _Optional[_Iterable[_Union[LiveTopic, str]]] = ..., job_ids: _Optional[_Iterable[str]] = ..., allow_cached: _Optional[bool] = ..., held_queue: _Optional[str] = ..., held_offset: _Optional[int] = ..., min_index: _Optional[int] = ...) -> None: ...

class PollResponse(_message.Message):
    __slots__ = ("now", "server_version", "leader_id", "totals", "conditions", "server_conditions", "queues", "workers", "cluster", "held_jobs", "held_queues", "errors", "jobs", "log_index")
    NOW_FIELD_NUMBER: _ClassVar[int]
    SERVER_VERSION_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    SERVER_CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    HELD_JOBS_FIELD_NUMBER: _ClassVar[int]
    HELD_QUEUES_FIELD_NUMBER: _ClassVar[int]
    ERRORS_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    now: _timestamp_pb2.Timestamp
    server_version: str
    leader_id: str
    totals: LiveTotals
    conditions: _containers.RepeatedCompositeFieldContainer[_condition_pb2.Condition]
    server_conditions: _containers.RepeatedCompositeFieldContainer[_condition_pb2.Condition]
    queues: _containers.RepeatedCompositeFieldContainer[_queue_pb2.Queue]
    workers: _containers.RepeatedCompositeFieldContainer[_cluster_pb2.Worker]
    cluster: _cluster_pb2.GetClusterStatusResponse
    held_jobs: _containers.RepeatedCompositeFieldContainer[_search_pb2.JobSummary]
    held_queues: _containers.RepeatedCompositeFieldContainer[HeldQueue]
    errors: _containers.RepeatedCompositeFieldContainer[_stats_pb2.ErrorGroup]
    jobs: _containers.RepeatedCompositeFieldContainer[_search_pb2.JobSummary]
    log_index: int
    def __init__(self, now: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., server_version: _Optional[str] = ..., leader_id: _Optional[str] = ..., totals: _Optional[_Union[LiveTotals, _Mapping]] = ..., conditions: _Optional[_Iterable[_Union[_condition_pb2.Condition, _Mapping]]] = ..., server_conditions: _Optional[_Iterable[_Union[_condition_pb2.Condition, _Mapping]]] = ..., queues: _Optional[_Iterable[_Union[_queue_pb2.Queue, _Mapping]]] = ..., workers: _Optional[_Iterable[_Union[_cluster_pb2.Worker, _Mapping]]] = ..., cluster: _Optional[_Union[_cluster_pb2.GetClusterStatusResponse, _Mapping]] = ..., held_jobs: _Optional[_Iterable[_Union[_search_pb2.JobSummary, _Mapping]]] = ..., held_queues: _Optional[_Iterable[_Union[HeldQueue, _Mapping]]] = ..., errors: _Optional[_Iterable[_Union[_stats_pb2.ErrorGroup, _Mapping]]] = ..., jobs: _Optional[_Iterable[_Union[_search_pb2.JobSummary, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...
