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

class GetAuthStatusRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class GetAuthStatusResponse(_message.Message):
    __slots__ = ("admin_password_set", "open", "log_index")
    ADMIN_PASSWORD_SET_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    admin_password_set: bool
    open: bool
    log_index: int
    def __init__(self, admin_password_set: _Optional[bool] = ..., open: _Optional[bool] = ..., log_index: _Optional[int] = ...) -> None: ...

class WhoAmIRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class WhoAmIResponse(_message.Message):
    __slots__ = ("principal", "credential", "role", "roles", "namespace", "queue_scope", "expires_at", "open", "capabilities", "protected_mode", "server_admin", "caller_id", "log_index")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SCOPE_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    PROTECTED_MODE_FIELD_NUMBER: _ClassVar[int]
    SERVER_ADMIN_FIELD_NUMBER: _ClassVar[int]
    CALLER_ID_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    principal: str
    credential: str
    role: str
    roles: _containers.RepeatedScalarFieldContainer[str]
    namespace: str
    queue_scope: str
    expires_at: _timestamp_pb2.Timestamp
    open: bool
    capabilities: _containers.RepeatedCompositeFieldContainer[Capability]
    protected_mode: bool
    server_admin: bool
    caller_id: str
    log_index: int
    def __init__(self, principal: _Optional[str] = ..., credential: _Optional[str] = ..., role: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ..., namespace: _Optional[str] = ..., queue_scope: _Optional[str] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., open: _Optional[bool] = ..., capabilities: _Optional[_Iterable[_Union[Capability, _Mapping]]] = ..., protected_mode: _Optional[bool] = ..., server_admin: _Optional[bool] = ..., caller_id: _Optional[str] = ..., log_index: _Optional[int] = ...) -> None: ...

class Capability(_message.Message):
    __slots__ = ("method", "rest", "permission", "allowed")
    METHOD_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    ALLOWED_FIELD_NUMBER: _ClassVar[int]
    method: str
    rest: str
    permission: str
    allowed: bool
    def __init__(self, method: _Optional[str] = ..., rest: _Optional[str] = ..., permission: _Optional[str] = ..., allowed: _Optional[bool] = ...) -> None: ...

class ApiKey(_message.Message):
    __slots__ = ("key_hash", "name", "namespace", "role", "queue_scope", "enabled", "created_at", "last_used_at", "expires_at", "roles", "caller_id")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SCOPE_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    LAST_USED_AT_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    CALLER_ID_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    name: str
    namespace: str
    role: str
    queue_scope: str
    enabled: bool
    created_at: _timestamp_pb2.Timestamp
    last_used_at: _timestamp_pb2.Timestamp
    expires_at: _timestamp_pb2.Timestamp
    roles: _containers.RepeatedScalarFieldContainer[str]
    caller_id: str
    def __init__(self, key_hash: _Optional[str] = ..., name: _Optional[str] = ..., namespace: _Optional[str] = ..., role: _Optional[str] = ..., queue_scope: _Optional[str] = ..., enabled: _Optional[bool] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_used_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., roles: _Optional[_Iterable[str]] = ..., caller_id: _Optional[str] = ...) -> None: ...

class ListApiKeysRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class ListApiKeysResponse(_message.Message):
    __slots__ = ("keys", "log_index")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedCompositeFieldContainer[ApiKey]
    log_index: int
    def __init__(self, keys: _Optional[_Iterable[_Union[ApiKey, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SetApiKeyRequest(_message.Message):
    __slots__ = ("name", "key", "namespace", "role", "queue_scope", "expires_at", "enabled", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SCOPE_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    namespace: str
    role: str
    queue_scope: str
    expires_at: str
    enabled: bool
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., namespace: _Optional[str] = ..., role: _Optional[str] = ..., queue_scope: _Optional[str] = ..., expires_at: _Optional[str] = ..., enabled: _Optional[bool] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetApiKeyResponse(_message.Message):
    __slots__ = ("status", "api_key", "key_hash")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    API_KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    status: str
    api_key: str
    key_hash: str
    def __init__(self, status: _Optional[str] = ..., api_key: _Optional[str] = ..., key_hash: _Optional[str] = ...) -> None: ...

class DeleteApiKeyRequest(_message.Message):
    __slots__ = ("key_hash", "by_name", "request_id", "validate_only")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    BY_NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    by_name: str
    request_id: str
    validate_only: bool
    def __init__(self, key_hash: _Optional[str] = ..., by_name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DeleteApiKeyResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class Permission(_message.Message):
    __slots__ = ("resource", "actions")
    RESOURCE_FIELD_NUMBER: _ClassVar[int]
    ACTIONS_FIELD_NUMBER: _ClassVar[int]
    resource: str
    actions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, resource: _Optional[str] = ..., actions: _Optional[_Iterable[str]] = ...) -> None: ...

class Role(_message.Message):
    __slots__ = ("name", "permissions", "created_at", "updated_at", "locked", "version", "hide_data")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_FIELD_NUMBER: _ClassVar[int]
    LOCKED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    HIDE_DATA_FIELD_NUMBER: _ClassVar[int]
    name: str
    permissions: _containers.RepeatedCompositeFieldContainer[Permission]
    created_at: _timestamp_pb2.Timestamp
    updated_at: _timestamp_pb2.Timestamp
    locked: bool
    version: str
    hide_data: bool
    def __init__(self, name: _Optional[str] = ..., permissions: _Optional[_Iterable[_Union[Permission, _Mapping]]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., updated_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., locked: _Optional[bool] = ..., version: _Optional[str] = ..., hide_data: _Optional[bool] = ...) -> None: ...

class ListRolesRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class ListRolesResponse(_message.Message):
    __slots__ = ("roles", "log_index")
    ROLES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    roles: _containers.RepeatedCompositeFieldContainer[Role]
    log_index: int
    def __init__(self, roles: _Optional[_Iterable[_Union[Role, _Mapping]]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SetRoleRequest(_message.Message):
    __slots__ = ("name", "permissions", "request_id", "validate_only", "expected_version", "hide_data")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_VERSION_FIELD_NUMBER: _ClassVar[int]
    HIDE_DATA_FIELD_NUMBER: _ClassVar[int]
    name: str
    permissions: _containers.RepeatedCompositeFieldContainer[Permission]
    request_id: str
    validate_only: bool
    expected_version: str
    hide_data: bool
    def __init__(self, name: _Optional[str] = ..., permissions: _Optional[_Iterable[_Union[Permission, _Mapping]]] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., expected_version: _Optional[str] = ..., hide_data: _Optional[bool] = ...) -> None: ...

class SetRoleResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class DeleteRoleRequest(_message.Message):
    __slots__ = ("name", "request_id", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class DeleteRoleResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ListKeyRolesRequest(_message.Message):
    __slots__ = ("key_hash", "min_index")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    min_index: int
    def __init__(self, key_hash: _Optional[str] = ..., min_index: _Optional[int] = ...) -> None: ...

class ListKeyRolesResponse(_message.Message):
    __slots__ = ("key_hash", "roles", "log_index")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    roles: _containers.RepeatedScalarFieldContainer[str]
    log_index: int
    def __init__(self, key_hash: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ..., log_index: _Optional[int] = ...) -> None: ...

class IssueSqsCredentialsRequest(_message.Message):
    __slots__ = ("key_hash", "validate_only")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    validate_only: bool
    def __init__(self, key_hash: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class IssueSqsCredentialsResponse(_message.Message):
    __slots__ = ("access_key_id", "secret_access_key")
    ACCESS_KEY_ID_FIELD_NUMBER: _ClassVar[int]
    SECRET_ACCESS_KEY_FIELD_NUMBER: _ClassVar[int]
    access_key_id: str
    secret_access_key: str
    def __init__(self, access_key_id: _Optional[str] = ..., secret_access_key: _Optional[str] = ...) -> None: ...

class AssignRoleRequest(_message.Message):
    __slots__ = ("key_hash", "role", "request_id", "validate_only")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    role: str
    request_id: str
    validate_only: bool
    def __init__(self, key_hash: _Optional[str] = ..., role: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class AssignRoleResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class UnassignRoleRequest(_message.Message):
    __slots__ = ("key_hash", "role", "request_id", "validate_only")
    KEY_HASH_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    key_hash: str
    role: str
    request_id: str
    validate_only: bool
    def __init__(self, key_hash: _Optional[str] = ..., role: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class UnassignRoleResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class GetSsoSettingsRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class GetSsoSettingsResponse(_message.Message):
    __slots__ = ("provider", "oidc_issuer_url", "oidc_client_id", "saml_enabled", "oidc_group_claim", "group_role_mappings_json", "updated_at", "log_index")
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    OIDC_ISSUER_URL_FIELD_NUMBER: _ClassVar[int]
    OIDC_CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    SAML_ENABLED_FIELD_NUMBER: _ClassVar[int]
    OIDC_GROUP_CLAIM_FIELD_NUMBER: _ClassVar[int]
    GROUP_ROLE_MAPPINGS_JSON_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    provider: str
    oidc_issuer_url: str
    oidc_client_id: str
    saml_enabled: bool
    oidc_group_claim: str
    group_role_mappings_json: str
    updated_at: _timestamp_pb2.Timestamp
    log_index: int
    def __init__(self, provider: _Optional[str] = ..., oidc_issuer_url: _Optional[str] = ..., oidc_client_id: _Optional[str] = ..., saml_enabled: _Optional[bool] = ..., oidc_group_claim: _Optional[str] = ..., group_role_mappings_json: _Optional[str] = ..., updated_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., log_index: _Optional[int] = ...) -> None: ...

class SetSsoSettingsRequest(_message.Message):
    __slots__ = ("provider", "oidc_issuer_url", "oidc_client_id", "saml_enabled", "oidc_group_claim", "group_role_mappings_json", "request_id", "validate_only")
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    OIDC_ISSUER_URL_FIELD_NUMBER: _ClassVar[int]
    OIDC_CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    SAML_ENABLED_FIELD_NUMBER: _ClassVar[int]
    OIDC_GROUP_CLAIM_FIELD_NUMBER: _ClassVar[int]
    GROUP_ROLE_MAPPINGS_JSON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    provider: str
    oidc_issuer_url: str
    oidc_client_id: str
    saml_enabled: bool
    oidc_group_claim: str
    group_role_mappings_json: str
    request_id: str
    validate_only: bool
    def __init__(self, provider: _Optional[str] = ..., oidc_issuer_url: _Optional[str] = ..., oidc_client_id: _Optional[str] = ..., saml_enabled: _Optional[bool] = ..., oidc_group_claim: _Optional[str] = ..., group_role_mappings_json: _Optional[str] = ..., request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetSsoSettingsResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class ListAuditLogsRequest(_message.Message):
    __slots__ = ("limit", "offset", "principal", "method", "path_prefix", "namespace", "since", "until", "subject", "min_index", "id")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    PATH_PREFIX_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    limit: int
    offset: int
    principal: str
    method: str
    path_prefix: str
    namespace: str
    since: str
    until: str
    subject: str
    min_index: int
    id: int
    def __init__(self, limit: _Optional[int] = ..., offset: _Optional[int] = ..., principal: _Optional[str] = ..., method: _Optional[str] = ..., path_prefix: _Optional[str] = ..., namespace: _Optional[str] = ..., since: _Optional[str] = ..., until: _Optional[str] = ..., subject: _Optional[str] = ..., min_index: _Optional[int] = ..., id: _Optional[int] = ...) -> None: ...

class ListAuditLogsResponse(_message.Message):
    __slots__ = ("audit_logs", "total", "limit", "offset", "log_index")
    AUDIT_LOGS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    audit_logs: _containers.RepeatedCompositeFieldContainer[AuditLog]
    total: int
    limit: int
    offset: int
    log_index: int
    def __init__(self, audit_logs: _Optional[_Iterable[_Union[AuditLog, _Mapping]]] = ..., total: _Optional[int] = ..., limit: _Optional[int] = ..., offset: _Optional[int] = ..., log_index: _Optional[int] = ...) -> None: ...

class AuditLog(_message.Message):
    __slots__ = ("id", "namespace", "principal", "role", "method", "path", "status_code", "metadata", "created_at", "subject", "note", "decision", "changes", "omitted_changes", "subject_name", "key_hash_prefix", "job_ids", "job_count")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    STATUS_CODE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    DECISION_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    OMITTED_CHANGES_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_HASH_PREFIX_FIELD_NUMBER: _ClassVar[int]
    JOB_IDS_FIELD_NUMBER: _ClassVar[int]
    JOB_COUNT_FIELD_NUMBER: _ClassVar[int]
    id: int
    namespace: str
    principal: str
    role: str
    method: str
    path: str
    status_code: int
    metadata: AuditMetadata
    created_at: str
    subject: str
    note: str
    decision: str
    changes: _containers.RepeatedCompositeFieldContainer[AuditChange]
    omitted_changes: int
    subject_name: str
    key_hash_prefix: str
    job_ids: _containers.RepeatedScalarFieldContainer[str]
    job_count: int
    def __init__(self, id: _Optional[int] = ..., namespace: _Optional[str] = ..., principal: _Optional[str] = ..., role: _Optional[str] = ..., method: _Optional[str] = ..., path: _Optional[str] = ..., status_code: _Optional[int] = ..., metadata: _Optional[_Union[AuditMetadata, _Mapping]] = ..., created_at: _Optional[str] = ..., subject: _Optional[str] = ..., note: _Optional[str] = ..., decision: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[AuditChange, _Mapping]]] = ..., omitted_changes: _Optional[int] = ..., subject_name: _Optional[str] = ..., key_hash_prefix: _Optional[str] = ..., job_ids: _Optional[_Iterable[str]] = ..., job_count: _Optional[int] = ...) -> None: ...

class AuditChange(_message.Message):
    __slots__ = ("field", "before", "after", "part")
    FIELD_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    field: str
    before: str
    after: str
    part: str
    def __init__(self, field: _Optional[str] = ..., before: _Optional[str] = ..., after: _Optional[str] = ..., part: _Optional[str] = ...) -> None: ...

class AuditMetadata(_message.Message):
    __slots__ = ("duration_ms", "query")
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    QUERY_FIELD_NUMBER: _ClassVar[int]
    duration_ms: int
    query: str
    def __init__(self, duration_ms: _Optional[int] = ..., query: _Optional[str] = ...) -> None: ...

class SignInRequest(_message.Message):
    __slots__ = ("key",)
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: str
    def __init__(self, key: _Optional[str] = ...) -> None: ...

class SignInResponse(_message.Message):
    __slots__ = ("principal", "expires_at")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    principal: str
    expires_at: _timestamp_pb2.Timestamp
    def __init__(self, principal: _Optional[str] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SignOutRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SignOutResponse(_message.Message):
    __slots__ = ("status",)
    STATUS_FIELD_NUMBER: _ClassVar[int]
    status: str
    def __init__(self, status: _Optional[str] = ...) -> None: ...

class GetIdentityProviderRequest(_message.Message):
    __slots__ = ("min_index",)
    MIN_INDEX_FIELD_NUMBER: _ClassVar[int]
    min_index: int
    def __init__(self, min_index: _Optional[int] = ...) -> None: ...

class GetIdentityProviderResponse(_message.Message):
    __slots__ = ("issuer_url", "client_id", "scopes", "claims", "log_index")
    ISSUER_URL_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    SCOPES_FIELD_NUMBER: _ClassVar[int]
    CLAIMS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    issuer_url: str
    client_id: str
    scopes: str
    claims: _containers.RepeatedScalarFieldContainer[str]
    log_index: int
    def __init__(self, issuer_url: _Optional[str] = ..., client_id: _Optional[str] = ..., scopes: _Optional[str] = ..., claims: _Optional[_Iterable[str]] = ..., log_index: _Optional[int] = ...) -> None: ...

class BeginProviderSignInRequest(_message.Message):
    __slots__ = ("page_url",)
    PAGE_URL_FIELD_NUMBER: _ClassVar[int]
    page_url: str
    def __init__(self, page_url: _Optional[str] = ...) -> None: ...

class BeginProviderSignInResponse(_message.Message):
    __slots__ = ("provider_url",)
    PROVIDER_URL_FIELD_NUMBER: _ClassVar[int]
    provider_url: str
    def __init__(self, provider_url: _Optional[str] = ...) -> None: ...

class FinishProviderSignInRequest(_message.Message):
    __slots__ = ("page_url",)
    PAGE_URL_FIELD_NUMBER: _ClassVar[int]
    page_url: str
    def __init__(self, page_url: _Optional[str] = ...) -> None: ...

class FinishProviderSignInResponse(_message.Message):
    __slots__ = ("principal", "expires_at")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_FIELD_NUMBER: _ClassVar[int]
    principal: str
    expires_at: _timestamp_pb2.Timestamp
    def __init__(self, principal: _Optional[str] = ..., expires_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...
