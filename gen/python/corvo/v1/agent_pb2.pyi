import datetime

from corvo.options.v1 import options_pb2 as _options_pb2
from google.api import annotations_pb2 as _annotations_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Iteration(_message.Message):
    __slots__ = ("id", "job_id", "iteration", "status", "checkpoint_json", "hold_reason", "result_json", "input_tokens", "output_tokens", "cache_creation_tokens", "cache_read_tokens", "model", "provider", "cost_usd", "created_at", "hidden_fields")
    ID_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_JSON_FIELD_NUMBER: _ClassVar[int]
    HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    INPUT_TOKENS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_TOKENS_FIELD_NUMBER: _ClassVar[int]
    CACHE_CREATION_TOKENS_FIELD_NUMBER: _ClassVar[int]
    CACHE_READ_TOKENS_FIELD_NUMBER: _ClassVar[int]
    MODEL_FIELD_NUMBER: _ClassVar[int]
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    COST_USD_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELDS_FIELD_NUMBER: _ClassVar[int]
    id: int
    job_id: str
    iteration: int
    status: str
    checkpoint_json: str
    hold_reason: str
    result_json: str
    input_tokens: int
    output_tokens: int
    cache_creation_tokens: int
    cache_read_tokens: int
    model: str
    provider: str
    cost_usd: float
    created_at: _timestamp_pb2.Timestamp
    hidden_fields: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[int] = ..., job_id: _Optional[str] = ..., iteration: _Optional[int] = ..., status: _Optional[str] = ..., checkpoint_json: _Optional[str] = ..., hold_reason: _Optional[str] = ..., result_json: _Optional[str] = ..., input_tokens: _Optional[int] = ..., output_tokens: _Optional[int] = ..., cache_creation_tokens: _Optional[int] = ..., cache_read_tokens: _Optional[int] = ..., model: _Optional[str] = ..., provider: _Optional[str] = ..., cost_usd: _Optional[float] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., hidden_fields: _Optional[_Iterable[str]] = ...) -> None: ...

class ListIterationsRequest(_message.Message):
    __slots__ = ("job_id", "min_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    min_index: int
    def __init__(self, job_id: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListIterationsResponse(_message.Message):
    __slots__ = ("iterations", "log_index")
    ITERATIONS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    iterations: _containers.RepeatedCompositeFieldContainer[Iteration]
    log_index: int
    def __init__(self, iterations: _Optional[_Iterable[_Union[Iteration, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class ReplayJobRequest(_message.Message):
    __slots__ = ("job_id", "request_id", "validate_only")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request_id: str
    validate_only: bool
    def __init__(self, job_id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., **kwargs) -> None: ...

class ReplayJobResponse(_message.Message):
    __slots__ = ("job_id", "status", "unique_existing", "log_index")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_EXISTING_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    status: str
    unique_existing: bool
    log_index: int
    def __init__(self, job_id: _Optional[str] = ..., status: _Optional[str] = ..., unique_existing: _Optional[bool] = ..., log_index: _Optional[int] = ...) -> None: ...

class ApprovalPolicy(_message.Message):
    __slots__ = ("id", "name", "mode", "enabled", "queue", "tag_key", "tag_value", "created_at", "tags_json", "min_cost_usd", "min_iteration", "namespace", "answer_within_seconds")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TAG_KEY_FIELD_NUMBER: _ClassVar[int]
    TAG_VALUE_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    MIN_COST_USD_FIELD_NUMBER: _ClassVar[int]
    MIN_ITERATION_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ANSWER_WITHIN_SECONDS_FIELD_NUMBER: _ClassVar[int]
    id: str
    name: str
    mode: str
    enabled: bool
    queue: str
    tag_key: str
    tag_value: str
    created_at: _timestamp_pb2.Timestamp
    tags_json: str
    min_cost_usd: float
    min_iteration: int
    namespace: str
    answer_within_seconds: int
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., mode: _Optional[str] = ..., enabled: _Optional[bool] = ..., queue: _Optional[str] = ..., tag_key: _Optional[str] = ..., tag_value: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., tags_json: _Optional[str] = ..., min_cost_usd: _Optional[float] = ..., min_iteration: _Optional[int] = ..., namespace: _Optional[str] = ..., answer_within_seconds: _Optional[int] = ...) -> None: ...

class ListApprovalPoliciesRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class ListApprovalPoliciesResponse(_message.Message):
    __slots__ = ("policies", "log_index")
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    policies: _containers.RepeatedCompositeFieldContainer[ApprovalPolicy]
    log_index: int
    def __init__(self, policies: _Optional[_Iterable[_Union[ApprovalPolicy, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SetApprovalPolicyRequest(_message.Message):
    __slots__ = ("name", "mode", "enabled", "queue", "tag_key", "tag_value", "tags_json", "min_cost_usd", "min_iteration", "answer_within_seconds", "all_namespaces", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TAG_KEY_FIELD_NUMBER: _ClassVar[int]
    TAG_VALUE_FIELD_NUMBER: _ClassVar[int]
    TAGS_JSON_FIELD_NUMBER: _ClassVar[int]
    MIN_COST_USD_FIELD_NUMBER: _ClassVar[int]
    MIN_ITERATION_FIELD_NUMBER: _ClassVar[int]
    ANSWER_WITHIN_SECONDS_FIELD_NUMBER: _ClassVar[int]
    ALL_NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    mode: str
    enabled: bool
    queue: str
    tag_key: str
    tag_value: str
    tags_json: str
    min_cost_usd: float
    min_iteration: int
    answer_within_seconds: int
    all_namespaces: bool
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., mode: _Optional[str] = ..., enabled: _Optional[bool] = ..., queue: _Optional[str] = ..., tag_key: _Optional[str] = ..., tag_value: _Optional[str] = ..., tags_json: _Optional[str] = ..., min_cost_usd: _Optional[float] = ..., min_iteration: _Optional[int] = ..., answer_within_seconds: _Optional[int] = ..., all_namespaces: _Optional[bool] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetApprovalPolicyResponse(_message.Message):
    __slots__ = ("policy",)
    POLICY_FIELD_NUMBER: _ClassVar[int]
    policy: ApprovalPolicy
    def __init__(self, policy: _Optional[_Union[ApprovalPolicy, _Mapping]] = ...) -> None: ...

class DeleteApprovalPolicyRequest(_message.Message):
    __slots__ = ("id", "request_id", "validate_only")
    ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    id: str
    request_id: str
    validate_only: bool
    def __init__(self, id: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DeleteApprovalPolicyResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...
