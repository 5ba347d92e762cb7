"""Converts values of a declared type with pydantic. Importing pydantic is slow, so this module is loaded on demand.

Validation is strict, and bytes are standard base64, which is what Go reads and writes. A pydantic model keeps its own
settings for both, because its application also uses it elsewhere.
"""

from base64 import b64decode, b64encode
from typing import Any

from pydantic import PydanticUndefinedAnnotation, PydanticUserError, TypeAdapter, ValidationError
from pydantic_core import (
    CoreConfig,
    CoreSchema,
    PydanticSerializationUnexpectedValue,
    SchemaSerializer,
    SchemaValidator,
    core_schema,
)

from .errors import TextBytesError

_SETTINGS: CoreConfig = {"strict": True, "ser_json_inf_nan": "constants"}
"""By default, pydantic would write NaN as null."""
_LISTED_ERRORS_MAX = 5
_COLLECTIONS: dict[str, type] = {"list": list, "dict": dict, "set": set, "frozenset": frozenset}


class TypedJson:
    """Serializes and validates one type. `what` names the value in errors."""

    def __init__(self, declared: Any, what: str, *, stays_in_python: bool) -> None:
        self._what = what
        try:
            adapter = TypeAdapter(declared)
            adapter.rebuild()
        except PydanticUndefinedAnnotation as error:
            remedy = "the types of a class's fields must be available at run time in the module that defines it"
            raise TypeError(f"{what}: {error.message}; {remedy}") from None
        except PydanticUserError as error:
            raise TypeError(f"{what}: {declared} cannot be serialized as JSON. {error.message}") from None
        schema = _with_our_settings(adapter.core_schema)
        if not stays_in_python:
            _reject_text_bytes(schema)
        self._validator = SchemaValidator(schema, _SETTINGS)
        self._serializer = SchemaSerializer(schema, _SETTINGS)

    def encode(self, value: object) -> str:
        """Serializes a value without checking its type, because `decode` explains a mismatch better."""
        return self._serializer.to_json(value, by_alias=True, warnings=False).decode()

    def decode(self, text: str) -> Any:
        """Parses and validates JSON. Raises `ValueError` with the paths of the invalid fields."""
        try:
            return self._validator.validate_json(text)
        except ValidationError as error:
            raise self._explained(error) from None

    def _explained(self, error: ValidationError) -> ValueError:
        problems = []
        for one in error.errors()[:_LISTED_ERRORS_MAX]:
            path = self._what + "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in one["loc"])
            problems.append(f"{path} is missing" if one["type"] == "missing" else f"{path}: {one['msg']}")
        return ValueError("; ".join(problems))


def _with_our_settings(node: Any) -> Any:
    """Copies a schema, makes its classes strict, and gives its bytes our encoding."""
    if type(node) in (list, tuple):
        return type(node)(map(_with_our_settings, node))
    if not isinstance(node, dict):
        return node
    if not isinstance(node.get("type"), str):  # These are the fields of a class, by name.
        return {name: _with_our_settings(part) for name, part in node.items()}
    has_serializer = node.get("serialization", {}).get("type") == "function-plain"
    if has_serializer or hasattr(node.get("cls"), "__pydantic_validator__"):
        return node
    if node["type"] == "bytes":
        return base64_schema(node)
    if node["type"] in ("dataclass", "typed-dict"):
        node = {**node, "config": {**_SETTINGS, **node.get("config", {})}}
    node = {key: part if key in ("default", "metadata") else _with_our_settings(part) for key, part in node.items()}
    kind = tuple if node.get("variadic_item_index") == 0 else _COLLECTIONS.get(node["type"])
    return _empty_if_null(node, kind) if kind and not node.get("min_length") else node


def _empty_if_null(node: Any, kind: type) -> CoreSchema:
    """Go writes a nil slice or map as null. A validator that ran first would make strict mode reject dates as text."""
    name = node.pop("ref", None)
    return core_schema.no_info_after_validator_function(
        lambda value: kind() if value is None else value, core_schema.nullable_schema(node), ref=name
    )


def _reject_text_bytes(node: Any, field: str = "", *, is_encoded: bool = False) -> None:
    """Rejects plain bytes in a model, because it would take the base64 text from Go for the data itself."""
    if type(node) in (list, tuple):
        for part in node:
            _reject_text_bytes(part, field, is_encoded=is_encoded)
    elif isinstance(node, dict) and not isinstance(node.get("type"), str):
        for name, part in node.items():
            _reject_text_bytes(part, name, is_encoded=is_encoded)
    elif isinstance(node, dict):
        # A model reads its fields in its own way, whatever the types around it do.
        is_encoded = node["type"] != "model" and (is_encoded or "serialization" in node)
        is_encoded = is_encoded or "val_json_bytes" in node.get("config", {})
        if node["type"] == "bytes" and not is_encoded:
            remedy = "Declare it as corvo.Bytes, or set val_json_bytes in the model's configuration."
            raise TextBytesError(f"pydantic would treat the bytes in the field {field} as UTF-8 text. {remedy}")
        parts = [part for key, part in node.items() if key not in ("default", "metadata", "serialization")]
        _reject_text_bytes(parts, field, is_encoded=is_encoded)


def base64_schema(of_bytes: Any) -> CoreSchema:
    """Wraps the schema of bytes, so that they are base64 in JSON. pydantic's own base64 has another alphabet."""
    inner = dict(of_bytes)
    name = inner.pop("ref", None)
    serializer = core_schema.plain_serializer_function_ser_schema(_to_base64, when_used="json")
    return core_schema.no_info_before_validator_function(_from_base64, inner, ref=name, serialization=serializer)


def _from_base64(value: object) -> object:
    if value is None:  # Go writes a nil slice as null.
        return b""
    return b64decode(value, validate=True) if isinstance(value, str) else value


def _to_base64(value: object) -> str:
    if not isinstance(value, (bytes, bytearray)):
        raise PydanticSerializationUnexpectedValue("expected bytes")  # A union then tries its next type.
    return b64encode(value).decode()
