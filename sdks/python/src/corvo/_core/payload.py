"""Converts payloads and results to JSON and back, according to the types that a handler declares.

pydantic validates declared types (see typed_json.py). This module adds the rule that nothing changes unnoticed: a
payload that would not reach its handler unchanged is rejected before it is sent.
"""

import dataclasses
import json
import math
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime, timedelta
from functools import cached_property, partial
from typing import Annotated, Any, cast

from .errors import error_of
from .foreign_errors import is_about_binary_data
lazy from .typed_json import TypedJson, base64_schema

_MASK = "**********"
"""What pydantic writes in place of a secret."""
_SCALARS = frozenset({str, int, bool, type(None)})
_CONVERTED_KEY = re.compile(r'"(?:[-\d][-+.e\d]*|true|false|null)":')
"""Matches the keys that may have been numbers, booleans or None."""
_SURROGATE = re.compile(r"[\ud800-\udfff]")
MISSING: Any = sentinel("MISSING")
"""The default of an omitted argument, where None would mean the JSON value null."""


class _Base64:
    """Gives a field of a pydantic model the encoding that bytes have in all other types."""

    def __get_pydantic_core_schema__(self, source: Any, handler: Callable[[Any], Any]) -> Any:
        return base64_schema(handler(source))


Bytes = Annotated[bytes, _Base64()]
"""Binary data in a pydantic model, which would treat plain `bytes` as UTF-8 text. It is sent as base64."""


def json_text(value: object, what: str) -> str:
    """Serializes a value. Raises `TypeError` or `ValueError` with `what` in the message if JSON would lose a part."""
    if value is None:  # the result of most handlers
        return "null"
    try:
        text = _ENCODER.encode(value)
        if not text.isascii():
            text.encode()  # raises for half of a surrogate pair
    except (TypeError, ValueError) as error:
        kind = ValueError if isinstance(error, ValueError) else TypeError
        _reject_parts(value, what, _value_problem if kind is ValueError else partial(_type_problem, error), kind)
        raise kind(f"{what}: {error}") from None
    if "{" in text and _CONVERTED_KEY.search(text):
        _reject_other_keys(value, what)
    return text


def optional_json(value: object, what: str) -> str:
    """JSON of a value. `MISSING` is the empty text, which the server reads as "not given"."""
    return "" if value is MISSING else json_text(value, what)


def object_json(value: Mapping[str, Any] | None, what: str) -> str:
    """Serializes a JSON object. None becomes an empty string, which means that the value is not given."""
    if not (value is None or isinstance(value, Mapping)):
        raise error_of(f"{what} must be a JSON object", reason="INVALID_JSON", code="invalid_argument", field=what)
    return "" if value is None else json_text(value, what)


ENCODED_MARK = "#"
"""An encoded value is this mark and an envelope. JSON never starts with it."""


def parsed(text: str, empty: Any = None) -> Any:
    """Parses JSON text. It returns `empty` for an empty string, which means no value, and None for an encoded value."""
    if text.startswith(ENCODED_MARK):
        return None
    return json.loads(text) if text else empty


class Codec[T]:
    """Turns values of one type into JSON text and back."""

    def __init__(self, declared: Any, what: str, *, stays_in_python: bool = False) -> None:
        """A value that `stays_in_python` may have fields of plain `bytes`, which other languages would misread."""
        self.what = what
        self.declared = declared
        self._stays_in_python = stays_in_python
        self._takes_all = declared in (Any, object)
        # Jobs that only pass IDs around never have to import pydantic.
        self._is_scalar = isinstance(declared, type) and declared in _SCALARS
        if not (self._takes_all or self._is_scalar):
            _ = self._typed  # A type without a JSON form fails where the job is defined.

    @cached_property
    def _typed(self) -> TypedJson:
        return TypedJson(self.declared, self.what, stays_in_python=self._stays_in_python)

    def checked(self, value: T) -> str:
        """Serializes a payload. Raises `ValueError`, with the field, unless `decode` would return the same value."""
        if self._takes_all or (self._is_scalar and type(value) is self.declared):
            return json_text(value, self.what)
        try:
            text = self._typed.encode(value)
        except ValueError as error:
            _reject_parts(value, self.what, _binary_problem if is_about_binary_data(error) else _value_problem)
            raise ValueError(f"{self.what}: {error}") from None
        if _MASK in text:
            _reject_parts(value, self.what, _secret_problem)
        if "NaN" in text or "Infinity" in text:
            json_text(json.loads(text), self.what)
        self.verify(value, text)
        return text

    def encode(self, value: T) -> str:
        """Serializes a result. If it does not fit its type, it is kept as plain JSON, because the work is done."""
        if self._takes_all or value is None:
            return json_text(value, self.what)
        try:
            return self.checked(value)
        except ValueError:
            _reject_parts(value, self.what, _value_problem)  # A model would write NaN as null.
            with suppress(TypeError):
                return json_text(value, self.what)
            raise

    def decode(self, text: str) -> T:
        """Parses JSON. Raises `ValueError`, with the field, if it does not fit the type."""
        value: T
        if self._takes_all or self._is_scalar:
            value = json.loads(text)
            if self._takes_all or type(value) is self.declared:
                return value
        try:
            value = self._typed.decode(text)
        except ValueError:
            if text == "{}":  # The server stores a missing value as {}.
                with suppress(ValueError):
                    if self._typed.decode("null") is None:
                        return cast(T, None)
            raise
        return value

    def verify(self, value: T, text: str) -> None:
        """Raises `ValueError` unless `text`, the JSON of a value, is decoded as that value."""
        if not self._takes_all:
            _reject_changes(value, self.decode(text), self.what)

    def require_same(self, text: str, problem: str) -> None:
        """Raises `ValueError`, with the field and `problem`, if decoding `text` twice gives different values."""
        if not (self._takes_all or self._is_scalar):
            _reject_changes(self.decode(text), self.decode(text), self.what, problem)

    @property
    def type_name(self) -> str:
        """The declared type, for error messages."""
        return self.declared.__name__ if isinstance(self.declared, type) else str(self.declared)


class _Unserializable(TypeError):
    """Its argument is the part of a value that has no JSON form."""


def _fields(value: object) -> dict[str, Any]:
    """Returns the fields of a dataclass or a pydantic model."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    dump = getattr(value, "model_dump", None)
    if callable(dump):
        fields = dict(dump(mode="json", by_alias=True))
        if _MASK in repr(fields):
            _reject_parts(value, type(value).__name__, _secret_problem)
        return fields
    raise _Unserializable(value)


_ENCODER = json.JSONEncoder(default=_fields, ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def _parts(value: Any) -> Mapping[Any, Any] | None:
    """Returns what a container, a dataclass or a pydantic model holds, by key. None: it is a single value."""
    if isinstance(value, Mapping):
        return value
    if isinstance(value, (list, tuple)):
        return dict(enumerate(value))
    if isinstance(value, type):
        return None
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return dict(value) if hasattr(value, "model_dump") else None


def _inside(where: str, key: object) -> str:
    return f"{where}.{key}" if isinstance(key, str) else f"{where}[{key!r}]"


def _reject_parts(
    value: Any, where: str, problem_of: Callable[[Any], str], kind: type[Exception] = ValueError, *outer: int
) -> None:
    """Raises an error with the path of the first part that has a problem. `outer` has the IDs of its containers."""
    if problem := ("contains itself" if id(value) in outer else problem_of(value)):
        raise kind(f"{where} {problem}") from None
    for key, part in (_parts(list(value) if isinstance(value, (set, frozenset)) else value) or {}).items():
        _reject_parts(part, _inside(where, key), problem_of, kind, *outer, id(value))


def reject_sets(value: object, what: str) -> None:
    """Raises `ValueError`, with the field, if a value that has to be the same in every process contains a set."""
    problem = "is a set, whose order differs from one process to the next. Use a sorted list."
    _reject_parts(value, what, lambda part: problem if isinstance(part, (set, frozenset)) else "")


def _secret_problem(value: Any) -> str:
    if not hasattr(value, "get_secret_value") or value.get_secret_value() == _MASK:
        return ""
    remedy = "Payloads are stored as plain text, so send the secret's ID, or add a field serializer that reveals it."
    return f"is a secret, so the handler would receive it as {_MASK}. {remedy}"


def _value_problem(value: object) -> str:
    if isinstance(value, float) and not math.isfinite(value):
        return f"is {value}, which JSON cannot represent. Use None or a string."
    if isinstance(value, str) and _SURROGATE.search(value):
        return "is not valid Unicode. Use bytes for binary data."
    return ""


def _type_problem(error: Exception, value: object) -> str:
    if not isinstance(error, _Unserializable) or value is not error.args[0]:
        return ""
    if isinstance(value, Exception):
        return f"is an exception: {value}"
    return f"has the type {type(value).__name__}, which JSON lacks. Convert it, or declare its type."


def _binary_problem(value: object) -> str:
    if isinstance(value, bytes) and value.decode(errors="replace").encode() != value:
        return "is binary data. Declare it as bytes, or as corvo.Bytes in a pydantic model."
    return _value_problem(value)


def _reject_other_keys(value: Any, where: str) -> None:
    """`json.dumps` would silently turn a key like 1 or None into a string."""
    if type(value) in _SCALARS or hasattr(value, "model_dump"):
        return
    is_mapping = isinstance(value, (dict, frozendict))
    for key, part in (value if is_mapping else _parts(value) or {}).items():
        if is_mapping and not isinstance(key, str):
            raise ValueError(f"{where} has the key {key!r:.40}, which JSON would turn into a string. Use string keys.")
        if type(part) not in _SCALARS:
            _reject_other_keys(part, _inside(where, key))


def _reject_changes(sent: Any, received: Any, where: str, problem: str = "") -> None:
    """Compares a value with what its handler would get. A tuple may become a list. `problem` explains a difference."""
    if _is_same(sent, received):
        return
    if isinstance(sent, Mapping) and not isinstance(received, Mapping):
        _reject_unknown_fields(sent, received, where)
        return
    parts, arrived = _parts(sent), _parts(received)
    if parts is not None and arrived is not None:
        for key, part in parts.items():
            if key not in arrived:
                raise _lost(where, key)
            _reject_changes(part, arrived[key], _inside(where, key), problem)
    elif type(sent) is not type(received) or _has_equality(type(sent)):
        remedy = "Declare its exact type, and check its validators and serializers."
        problem = problem or f"is {sent!r:.40}, but the handler would receive {received!r:.40}. {remedy}"
        raise ValueError(f"{where} {problem}")


def _reject_unknown_fields(sent: Any, received: Any, where: str) -> None:
    """Checks the JSON form of a class, whose values are meant to be converted. A model has its own rule for this."""
    parts, arrived = _parts(sent), _parts(received)
    if parts is None or arrived is None or hasattr(received, "__pydantic_validator__"):
        return
    for key, part in parts.items():
        if key in arrived:
            _reject_unknown_fields(part, arrived[key], _inside(where, key))
        elif dataclasses.is_dataclass(received):
            raise _lost(where, key)


def _lost(where: str, key: object) -> ValueError:
    return ValueError(f"{_inside(where, key)} would be lost, because the declared type does not include it")


def _has_equality(kind: Any) -> bool:
    return kind.__eq__ is not object.__eq__


def _is_same(sent: Any, received: Any) -> bool:
    if isinstance(sent, datetime) and isinstance(received, datetime) and sent.tzinfo and received.tzinfo:
        return sent - received == timedelta(0)  # `==` is false in the hour that daylight saving time repeats
    if isinstance(sent, float) and isinstance(received, float) and math.isnan(sent):
        return math.isnan(received)
    try:
        return bool(sent == received)
    except TypeError, ValueError:  # arrays compare element by element
        return type(sent) is type(received)
