from google.protobuf import descriptor_pb2 as _descriptor_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Format(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FORMAT_UNSPECIFIED: _ClassVar[Format]
    FORMAT_DURATION: _ClassVar[Format]
    FORMAT_PERIOD: _ClassVar[Format]
    FORMAT_TIME: _ClassVar[Format]
    FORMAT_URL: _ClassVar[Format]
    FORMAT_JOB_ID: _ClassVar[Format]
    FORMAT_CRON: _ClassVar[Format]
    FORMAT_TIMEZONE: _ClassVar[Format]
    FORMAT_CONDITION: _ClassVar[Format]
    FORMAT_BULK_ACTION: _ClassVar[Format]
    FORMAT_SHORT_DURATION: _ClassVar[Format]
    FORMAT_ISSUER: _ClassVar[Format]
    FORMAT_GROUP_ROLES: _ClassVar[Format]
    FORMAT_POLICY_TAGS: _ClassVar[Format]
    FORMAT_DATE_OR_TIME: _ClassVar[Format]
    FORMAT_QUEUE_SCOPE: _ClassVar[Format]
    FORMAT_COUNTED_FIELD: _ClassVar[Format]
    FORMAT_WEBHOOK_EVENT: _ClassVar[Format]

class Names(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    NAMES_UNSPECIFIED: _ClassVar[Names]
    NAMES_NOTHING: _ClassVar[Names]
    NAMES_QUEUE: _ClassVar[Names]
    NAMES_JOB: _ClassVar[Names]
    NAMES_ENTITY: _ClassVar[Names]
    NAMES_JSON: _ClassVar[Names]
    NAMES_NAMESPACE: _ClassVar[Names]
    NAMES_CHAIN: _ClassVar[Names]
    NAMES_PARENT: _ClassVar[Names]
    NAMES_HOST: _ClassVar[Names]

class Caller(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALLER_UNSPECIFIED: _ClassVar[Caller]
    CALLER_ANYBODY: _ClassVar[Caller]
    CALLER_KNOWN: _ClassVar[Caller]
    CALLER_READER: _ClassVar[Caller]
    CALLER_READER_OR_WORKER: _ClassVar[Caller]
    CALLER_WORKER: _ClassVar[Caller]
    CALLER_OPERATOR: _ClassVar[Caller]
    CALLER_ADMIN: _ClassVar[Caller]

class Scope(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SCOPE_UNSPECIFIED: _ClassVar[Scope]
    SCOPE_NONE: _ClassVar[Scope]
    SCOPE_QUEUE: _ClassVar[Scope]
    SCOPE_JOB: _ClassVar[Scope]
    SCOPE_NAMESPACE: _ClassVar[Scope]
    SCOPE_CLUSTER: _ClassVar[Scope]
    SCOPE_WHOLE_NAMESPACE: _ClassVar[Scope]

class SdkConversion(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SDK_CONVERSION_UNSPECIFIED: _ClassVar[SdkConversion]
    SDK_CONVERSION_TIME_TEXT: _ClassVar[SdkConversion]
    SDK_CONVERSION_UNIX_NANOSECONDS: _ClassVar[SdkConversion]
    SDK_CONVERSION_DECIMAL_TEXT: _ClassVar[SdkConversion]
    SDK_CONVERSION_JSON: _ClassVar[SdkConversion]
    SDK_CONVERSION_JSON_LIST: _ClassVar[SdkConversion]
    SDK_CONVERSION_PRIORITY_NUMBER: _ClassVar[SdkConversion]
    SDK_CONVERSION_QUEUE_NAME: _ClassVar[SdkConversion]
    SDK_CONVERSION_NEGATED: _ClassVar[SdkConversion]
    SDK_CONVERSION_AT_LEAST_ONE: _ClassVar[SdkConversion]
    SDK_CONVERSION_POLICY_TAGS: _ClassVar[SdkConversion]
    SDK_CONVERSION_DELAY: _ClassVar[SdkConversion]
    SDK_CONVERSION_LONGEST_BACKOFF: _ClassVar[SdkConversion]
FORMAT_UNSPECIFIED: Format
FORMAT_DURATION: Format
FORMAT_PERIOD: Format
FORMAT_TIME: Format
FORMAT_URL: Format
FORMAT_JOB_ID: Format
FORMAT_CRON: Format
FORMAT_TIMEZONE: Format
FORMAT_CONDITION: Format
FORMAT_BULK_ACTION: Format
FORMAT_SHORT_DURATION: Format
FORMAT_ISSUER: Format
FORMAT_GROUP_ROLES: Format
FORMAT_POLICY_TAGS: Format
FORMAT_DATE_OR_TIME: Format
FORMAT_QUEUE_SCOPE: Format
FORMAT_COUNTED_FIELD: Format
FORMAT_WEBHOOK_EVENT: Format
NAMES_UNSPECIFIED: Names
NAMES_NOTHING: Names
NAMES_QUEUE: Names
NAMES_JOB: Names
NAMES_ENTITY: Names
NAMES_JSON: Names
NAMES_NAMESPACE: Names
NAMES_CHAIN: Names
NAMES_PARENT: Names
NAMES_HOST: Names
CALLER_UNSPECIFIED: Caller
CALLER_ANYBODY: Caller
CALLER_KNOWN: Caller
CALLER_READER: Caller
CALLER_READER_OR_WORKER: Caller
CALLER_WORKER: Caller
CALLER_OPERATOR: Caller
CALLER_ADMIN: Caller
SCOPE_UNSPECIFIED: Scope
SCOPE_NONE: Scope
SCOPE_QUEUE: Scope
SCOPE_JOB: Scope
SCOPE_NAMESPACE: Scope
SCOPE_CLUSTER: Scope
SCOPE_WHOLE_NAMESPACE: Scope
SDK_CONVERSION_UNSPECIFIED: SdkConversion
SDK_CONVERSION_TIME_TEXT: SdkConversion
SDK_CONVERSION_UNIX_NANOSECONDS: SdkConversion
SDK_CONVERSION_DECIMAL_TEXT: SdkConversion
SDK_CONVERSION_JSON: SdkConversion
SDK_CONVERSION_JSON_LIST: SdkConversion
SDK_CONVERSION_PRIORITY_NUMBER: SdkConversion
SDK_CONVERSION_QUEUE_NAME: SdkConversion
SDK_CONVERSION_NEGATED: SdkConversion
SDK_CONVERSION_AT_LEAST_ONE: SdkConversion
SDK_CONVERSION_POLICY_TAGS: SdkConversion
SDK_CONVERSION_DELAY: SdkConversion
SDK_CONVERSION_LONGEST_BACKOFF: SdkConversion
FIELD_FIELD_NUMBER: _ClassVar[int]
field: _descriptor.FieldDescriptor
METHOD_FIELD_NUMBER: _ClassVar[int]
method: _descriptor.FieldDescriptor
ACCESS_FIELD_NUMBER: _ClassVar[int]
access: _descriptor.FieldDescriptor
CLI_FIELD_NUMBER: _ClassVar[int]
cli: _descriptor.FieldDescriptor
COMMAND_FIELD_NUMBER: _ClassVar[int]
command: _descriptor.FieldDescriptor
MESSAGE_FIELD_NUMBER: _ClassVar[int]
message: _descriptor.FieldDescriptor
SDK_FIELD_NUMBER: _ClassVar[int]
sdk: _descriptor.FieldDescriptor
SDK_GROUP_FIELD_NUMBER: _ClassVar[int]
sdk_group: _descriptor.FieldDescriptor
SDK_FIELD_FIELD_NUMBER: _ClassVar[int]
sdk_field: _descriptor.FieldDescriptor
SDK_TYPE_FIELD_NUMBER: _ClassVar[int]
sdk_type: _descriptor.FieldDescriptor
SDK_ENUM_FIELD_NUMBER: _ClassVar[int]
sdk_enum: _descriptor.FieldDescriptor

class FieldRules(_message.Message):
    __slots__ = ("json_text", "rest_name", "always", "hidden", "json_object", "unit", "keep_null", "names", "list_key", "known_only", "required", "max_length", "min_items", "max_items", "min", "max", "above", "words", "pattern", "format", "items", "refusal", "free_text", "rest_alias", "known_words", "expects_object", "max_bytes", "payload", "result_or_checkpoint", "truncate_bytes", "ignore_case", "rest_max_items", "not_empty", "overrides", "any_in_import", "engine_level", "for_handlers", "for_lists", "for_details", "for_follow_ups", "user_data")
    JSON_TEXT_FIELD_NUMBER: _ClassVar[int]
    REST_NAME_FIELD_NUMBER: _ClassVar[int]
    ALWAYS_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    JSON_OBJECT_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    KEEP_NULL_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    LIST_KEY_FIELD_NUMBER: _ClassVar[int]
    KNOWN_ONLY_FIELD_NUMBER: _ClassVar[int]
    REQUIRED_FIELD_NUMBER: _ClassVar[int]
    MAX_LENGTH_FIELD_NUMBER: _ClassVar[int]
    MIN_ITEMS_FIELD_NUMBER: _ClassVar[int]
    MAX_ITEMS_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    ABOVE_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    FREE_TEXT_FIELD_NUMBER: _ClassVar[int]
    REST_ALIAS_FIELD_NUMBER: _ClassVar[int]
    KNOWN_WORDS_FIELD_NUMBER: _ClassVar[int]
    EXPECTS_OBJECT_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    RESULT_OR_CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    TRUNCATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    IGNORE_CASE_FIELD_NUMBER: _ClassVar[int]
    REST_MAX_ITEMS_FIELD_NUMBER: _ClassVar[int]
    NOT_EMPTY_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    ANY_IN_IMPORT_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    FOR_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    FOR_LISTS_FIELD_NUMBER: _ClassVar[int]
    FOR_DETAILS_FIELD_NUMBER: _ClassVar[int]
    FOR_FOLLOW_UPS_FIELD_NUMBER: _ClassVar[int]
    USER_DATA_FIELD_NUMBER: _ClassVar[int]
    json_text: bool
    rest_name: str
    always: bool
    hidden: bool
    json_object: bool
    unit: str
    keep_null: bool
    names: Names
    list_key: str
    known_only: bool
    required: bool
    max_length: int
    min_items: int
    max_items: int
    min: float
    max: float
    above: float
    words: _containers.RepeatedScalarFieldContainer[str]
    pattern: str
    format: Format
    items: FieldRules
    refusal: str
    free_text: bool
    rest_alias: str
    known_words: str
    expects_object: bool
    max_bytes: int
    payload: bool
    result_or_checkpoint: bool
    truncate_bytes: int
    ignore_case: bool
    rest_max_items: int
    not_empty: bool
    overrides: _containers.RepeatedScalarFieldContainer[str]
    any_in_import: bool
    engine_level: int
    for_handlers: bool
    for_lists: bool
    for_details: bool
    for_follow_ups: bool
    user_data: bool
    def __init__(self, json_text: _Optional[bool] = ..., rest_name: _Optional[str] = ..., always: _Optional[bool] = ..., hidden: _Optional[bool] = ..., json_object: _Optional[bool] = ..., unit: _Optional[str] = ..., keep_null: _Optional[bool] = ..., names: _Optional[_Union[Names, str]] = ..., list_key: _Optional[str] = ..., known_only: _Optional[bool] = ..., required: _Optional[bool] = ..., max_length: _Optional[int] = ..., min_items: _Optional[int] = ..., max_items: _Optional[int] = ..., min: _Optional[float] = ..., max: _Optional[float] = ..., above: _Optional[float] = ..., words: _Optional[_Iterable[str]] = ..., pattern: _Optional[str] = ..., format: _Optional[_Union[Format, str]] = ..., items: _Optional[_Union[FieldRules, _Mapping]] = ..., refusal: _Optional[str] = ..., free_text: _Optional[bool] = ..., rest_alias: _Optional[str] = ..., known_words: _Optional[str] = ..., expects_object: _Optional[bool] = ..., max_bytes: _Optional[int] = ..., payload: _Optional[bool] = ..., result_or_checkpoint: _Optional[bool] = ..., truncate_bytes: _Optional[int] = ..., ignore_case: _Optional[bool] = ..., rest_max_items: _Optional[int] = ..., not_empty: _Optional[bool] = ..., overrides: _Optional[_Iterable[str]] = ..., any_in_import: _Optional[bool] = ..., engine_level: _Optional[int] = ..., for_handlers: _Optional[bool] = ..., for_lists: _Optional[bool] = ..., for_details: _Optional[bool] = ..., for_follow_ups: _Optional[bool] = ..., user_data: _Optional[bool] = ...) -> None: ...

class MethodRules(_message.Message):
    __slots__ = ("success_status", "flag_field", "flagged_status", "empty_unless", "status_word", "error_code", "raw_body", "body_optional", "error_code_always", "refused_with_400", "plain_errors", "known_only", "ignores_unknown", "warned_fields")
    SUCCESS_STATUS_FIELD_NUMBER: _ClassVar[int]
    FLAG_FIELD_FIELD_NUMBER: _ClassVar[int]
    FLAGGED_STATUS_FIELD_NUMBER: _ClassVar[int]
    EMPTY_UNLESS_FIELD_NUMBER: _ClassVar[int]
    STATUS_WORD_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    RAW_BODY_FIELD_NUMBER: _ClassVar[int]
    BODY_OPTIONAL_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_ALWAYS_FIELD_NUMBER: _ClassVar[int]
    REFUSED_WITH_400_FIELD_NUMBER: _ClassVar[int]
    PLAIN_ERRORS_FIELD_NUMBER: _ClassVar[int]
    KNOWN_ONLY_FIELD_NUMBER: _ClassVar[int]
    IGNORES_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    WARNED_FIELDS_FIELD_NUMBER: _ClassVar[int]
    success_status: int
    flag_field: str
    flagged_status: int
    empty_unless: str
    status_word: str
    error_code: str
    raw_body: str
    body_optional: bool
    error_code_always: bool
    refused_with_400: bool
    plain_errors: str
    known_only: bool
    ignores_unknown: bool
    warned_fields: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, success_status: _Optional[int] = ..., flag_field: _Optional[str] = ..., flagged_status: _Optional[int] = ..., empty_unless: _Optional[str] = ..., status_word: _Optional[str] = ..., error_code: _Optional[str] = ..., raw_body: _Optional[str] = ..., body_optional: _Optional[bool] = ..., error_code_always: _Optional[bool] = ..., refused_with_400: _Optional[bool] = ..., plain_errors: _Optional[str] = ..., known_only: _Optional[bool] = ..., ignores_unknown: _Optional[bool] = ..., warned_fields: _Optional[_Iterable[str]] = ...) -> None: ...

class Access(_message.Message):
    __slots__ = ("resource", "action", "caller", "scope", "cost", "unlimited", "daily", "app", "broader_action", "needs_data")
    RESOURCE_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    UNLIMITED_FIELD_NUMBER: _ClassVar[int]
    DAILY_FIELD_NUMBER: _ClassVar[int]
    APP_FIELD_NUMBER: _ClassVar[int]
    BROADER_ACTION_FIELD_NUMBER: _ClassVar[int]
    NEEDS_DATA_FIELD_NUMBER: _ClassVar[int]
    resource: str
    action: str
    caller: Caller
    scope: Scope
    cost: str
    unlimited: bool
    daily: bool
    app: bool
    broader_action: str
    needs_data: bool
    def __init__(self, resource: _Optional[str] = ..., action: _Optional[str] = ..., caller: _Optional[_Union[Caller, str]] = ..., scope: _Optional[_Union[Scope, str]] = ..., cost: _Optional[str] = ..., unlimited: _Optional[bool] = ..., daily: _Optional[bool] = ..., app: _Optional[bool] = ..., broader_action: _Optional[str] = ..., needs_data: _Optional[bool] = ...) -> None: ...

class Command(_message.Message):
    __slots__ = ("verb", "name", "adds_jobs", "may_need_archive", "engine_level")
    VERB_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDS_JOBS_FIELD_NUMBER: _ClassVar[int]
    MAY_NEED_ARCHIVE_FIELD_NUMBER: _ClassVar[int]
    ENGINE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    verb: int
    name: str
    adds_jobs: bool
    may_need_archive: bool
    engine_level: int
    def __init__(self, verb: _Optional[int] = ..., name: _Optional[str] = ..., adds_jobs: _Optional[bool] = ..., may_need_archive: _Optional[bool] = ..., engine_level: _Optional[int] = ...) -> None: ...

class CliCommand(_message.Message):
    __slots__ = ("command", "example", "summary", "note", "flags", "omit", "confirm", "success", "name", "columns", "empty", "alias")
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    EXAMPLE_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    OMIT_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    SUCCESS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    COLUMNS_FIELD_NUMBER: _ClassVar[int]
    EMPTY_FIELD_NUMBER: _ClassVar[int]
    ALIAS_FIELD_NUMBER: _ClassVar[int]
    command: str
    example: _containers.RepeatedScalarFieldContainer[str]
    summary: str
    note: _containers.RepeatedScalarFieldContainer[str]
    flags: str
    omit: str
    confirm: str
    success: _containers.RepeatedScalarFieldContainer[str]
    name: str
    columns: str
    empty: str
    alias: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, command: _Optional[str] = ..., example: _Optional[_Iterable[str]] = ..., summary: _Optional[str] = ..., note: _Optional[_Iterable[str]] = ..., flags: _Optional[str] = ..., omit: _Optional[str] = ..., confirm: _Optional[str] = ..., success: _Optional[_Iterable[str]] = ..., name: _Optional[str] = ..., columns: _Optional[str] = ..., empty: _Optional[str] = ..., alias: _Optional[_Iterable[str]] = ...) -> None: ...

class MessageRules(_message.Message):
    __slots__ = ("fast",)
    FAST_FIELD_NUMBER: _ClassVar[int]
    fast: bool
    def __init__(self, fast: _Optional[bool] = ...) -> None: ...

class SdkCall(_message.Message):
    __slots__ = ("name", "args", "result", "skip", "doc")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ARGS_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    DOC_FIELD_NUMBER: _ClassVar[int]
    name: str
    args: _containers.RepeatedScalarFieldContainer[str]
    result: str
    skip: bool
    doc: str
    def __init__(self, name: _Optional[str] = ..., args: _Optional[_Iterable[str]] = ..., result: _Optional[str] = ..., skip: _Optional[bool] = ..., doc: _Optional[str] = ...) -> None: ...

class SdkGroup(_message.Message):
    __slots__ = ("name", "doc", "extended")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DOC_FIELD_NUMBER: _ClassVar[int]
    EXTENDED_FIELD_NUMBER: _ClassVar[int]
    name: str
    doc: str
    extended: bool
    def __init__(self, name: _Optional[str] = ..., doc: _Optional[str] = ..., extended: _Optional[bool] = ...) -> None: ...

class SdkField(_message.Message):
    __slots__ = ("name", "skip", "doc", "conversion", "type", "words", "extra_words", "max", "lift", "default_number", "positional", "zero_is_unset", "go_disabled_doc", "rejects_zero", "per_call", "go_parameter")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    DOC_FIELD_NUMBER: _ClassVar[int]
    CONVERSION_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    EXTRA_WORDS_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    LIFT_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_NUMBER_FIELD_NUMBER: _ClassVar[int]
    POSITIONAL_FIELD_NUMBER: _ClassVar[int]
    ZERO_IS_UNSET_FIELD_NUMBER: _ClassVar[int]
    GO_DISABLED_DOC_FIELD_NUMBER: _ClassVar[int]
    REJECTS_ZERO_FIELD_NUMBER: _ClassVar[int]
    PER_CALL_FIELD_NUMBER: _ClassVar[int]
    GO_PARAMETER_FIELD_NUMBER: _ClassVar[int]
    name: str
    skip: bool
    doc: str
    conversion: SdkConversion
    type: str
    words: _containers.RepeatedScalarFieldContainer[str]
    extra_words: _containers.RepeatedScalarFieldContainer[str]
    max: int
    lift: _containers.RepeatedScalarFieldContainer[str]
    default_number: int
    positional: bool
    zero_is_unset: bool
    go_disabled_doc: str
    rejects_zero: bool
    per_call: bool
    go_parameter: str
    def __init__(self, name: _Optional[str] = ..., skip: _Optional[bool] = ..., doc: _Optional[str] = ..., conversion: _Optional[_Union[SdkConversion, str]] = ..., type: _Optional[str] = ..., words: _Optional[_Iterable[str]] = ..., extra_words: _Optional[_Iterable[str]] = ..., max: _Optional[int] = ..., lift: _Optional[_Iterable[str]] = ..., default_number: _Optional[int] = ..., positional: _Optional[bool] = ..., zero_is_unset: _Optional[bool] = ..., go_disabled_doc: _Optional[str] = ..., rejects_zero: _Optional[bool] = ..., per_call: _Optional[bool] = ..., go_parameter: _Optional[str] = ...) -> None: ...
