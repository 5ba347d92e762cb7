from corvo.options.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class ApiKeyCommand(_message.Message):
    __slots__ = ("key_hash", "name", "namespace", "role", "queue_scope", "disabled", "expires_at_ms", "request_id", "access_key_id")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SCOPE_FIELD_NUMBER: _ClassVar[int]
    DISABLED_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    ACCESS_KEY_ID_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    name: str
    namespace: str
    role: str
    queue_scope: str
    disabled: bool
    expires_at_ms: int
    request_id: str
    access_key_id: str
    def __init__(self, key_hash: _Optional[str] = ..., name: _Optional[str] = ..., namespace: _Optional[str] = ..., role: _Optional[str] = ..., queue_scope: _Optional[str] = ..., disabled: _Optional[bool] = ..., expires_at_ms: _Optional[int] = ..., request_id: _Optional[str] = ..., access_key_id: _Optional[str] = ...) -> None: ...

class AuditEntry(_message.Message):
    __slots__ = ("namespace", "principal", "role", "method", "path", "status_code", "duration_ms", "query", "subject", "note", "decision", "changes", "omitted_changes", "subject_name", "key_hash_prefix", "jobs", "job_count", "queues", "starts_task", "ends_task")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    STATUS_CODE_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    QUERY_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    DECISION_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    OMITTED_CHANGES_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_HASH_PREFIX_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    JOB_COUNT_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    STARTS_TASK_FIELD_NUMBER: _ClassVar[int]
    ENDS_TASK_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    principal: str
    role: str
    method: str
    path: str
    status_code: int
    duration_ms: int
    query: str
    subject: str
    note: str
    decision: str
    changes: _containers.RepeatedScalarFieldContainer[bytes]
    omitted_changes: int
    subject_name: str
    key_hash_prefix: str
    jobs: bytes
    job_count: int
    queues: _containers.RepeatedScalarFieldContainer[str]
    starts_task: bool
    ends_task: bool
    def __init__(self, namespace: _Optional[str] = ..., principal: _Optional[str] = ..., role: _Optional[str] = ..., method: _Optional[str] = ..., path: _Optional[str] = ..., status_code: _Optional[int] = ..., duration_ms: _Optional[int] = ..., query: _Optional[str] = ..., subject: _Optional[str] = ..., note: _Optional[str] = ..., decision: _Optional[str] = ..., changes: _Optional[_Iterable[bytes]] = ..., omitted_changes: _Optional[int] = ..., subject_name: _Optional[str] = ..., key_hash_prefix: _Optional[str] = ..., jobs: _Optional[bytes] = ..., job_count: _Optional[int] = ..., queues: _Optional[_Iterable[str]] = ..., starts_task: _Optional[bool] = ..., ends_task: _Optional[bool] = ...) -> None: ...

class KeysUsedCommand(_message.Message):
    __slots__ = ("key_hashes",)
    KEY_HASHES_FIELD_NUMBER: _ClassVar[int]
    key_hashes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, key_hashes: _Optional[_Iterable[str]] = ...) -> None: ...

class AuthSecretCommand(_message.Message):
    __slots__ = ("secret",)
    SECRET_FIELD_NUMBER: _ClassVar[int]
    secret: bytes
    def __init__(self, secret: _Optional[bytes] = ...) -> None: ...

class EndSessionCommand(_message.Message):
    __slots__ = ("id", "expires_at_ms", "user")
    ID_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    expires_at_ms: int
    user: bytes
    def __init__(self, id: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ..., user: _Optional[bytes] = ...) -> None: ...
