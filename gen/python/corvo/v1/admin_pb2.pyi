from corvo.options.v1 import options_pb2 as _options_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class BackupRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class BackupResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    def __init__(self, data: _Optional[bytes] = ...) -> None: ...

class RestoreRequest(_message.Message):
    __slots__ = ("data", "cluster_id", "validate_only")
    DATA_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    cluster_id: str
    validate_only: bool
    def __init__(self, data: _Optional[bytes] = ..., cluster_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class RestoreResponse(_message.Message):
    __slots__ = ("content_digest", "live_jobs", "finished_jobs", "queues", "cluster_id", "log_index", "warnings")
    CONTENT_DIGEST_FIELD_NUMBER: _ClassVar[int]
    LIVE_JOBS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_JOBS_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    content_digest: str
    live_jobs: int
    finished_jobs: int
    queues: int
    cluster_id: str
    log_index: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, content_digest: _Optional[str] = ..., live_jobs: _Optional[int] = ..., finished_jobs: _Optional[int] = ..., queues: _Optional[int] = ..., cluster_id: _Optional[str] = ..., log_index: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ExportJobsRequest(_message.Message):
    __slots__ = ("namespace",)
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    def __init__(self, namespace: _Optional[str] = ...) -> None: ...

class ExportJobsResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    def __init__(self, data: _Optional[bytes] = ...) -> None: ...

class ImportJobsRequest(_message.Message):
    __slots__ = ("data", "namespace", "state", "skip_workflows", "validate_only")
    DATA_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SKIP_WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    namespace: str
    state: _containers.RepeatedScalarFieldContainer[str]
    skip_workflows: bool
    validate_only: bool
    def __init__(self, data: _Optional[bytes] = ..., namespace: _Optional[str] = ..., state: _Optional[_Iterable[str]] = ..., skip_workflows: _Optional[bool] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ImportJobsResponse(_message.Message):
    __slots__ = ("restored_jobs", "namespace", "skipped_jobs", "warnings", "skipped_workflow_jobs")
    RESTORED_JOBS_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_JOBS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_WORKFLOW_JOBS_FIELD_NUMBER: _ClassVar[int]
    restored_jobs: int
    namespace: str
    skipped_jobs: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    skipped_workflow_jobs: int
    def __init__(self, restored_jobs: _Optional[int] = ..., namespace: _Optional[str] = ..., skipped_jobs: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., skipped_workflow_jobs: _Optional[int] = ...) -> None: ...

class PurgeJobsRequest(_message.Message):
    __slots__ = ("older_than", "validate_only")
    OLDER_THAN_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    older_than: str
    validate_only: bool
    def __init__(self, older_than: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class PurgeJobsResponse(_message.Message):
    __slots__ = ("completed", "dead", "cancelled")
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    completed: int
    dead: int
    cancelled: int
    def __init__(self, completed: _Optional[int] = ..., dead: _Optional[int] = ..., cancelled: _Optional[int] = ...) -> None: ...

class ForgetKeysRequest(_message.Message):
    __slots__ = ("older_than", "validate_only")
    OLDER_THAN_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    older_than: str
    validate_only: bool
    def __init__(self, older_than: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ForgetKeysResponse(_message.Message):
    __slots__ = ("keys",)
    KEYS_FIELD_NUMBER: _ClassVar[int]
    keys: int
    def __init__(self, keys: _Optional[int] = ...) -> None: ...

class CaptureProfileRequest(_message.Message):
    __slots__ = ("kind", "seconds")
    KIND_FIELD_NUMBER: _ClassVar[int]
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    seconds: int
    def __init__(self, kind: _Optional[str] = ..., seconds: _Optional[int] = ...) -> None: ...

class CaptureProfileResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    def __init__(self, data: _Optional[bytes] = ...) -> None: ...
