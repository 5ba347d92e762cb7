"""Converts payloads and results to JSON and back, according to the types that a handler declares.

This module validates JSON types, dataclasses, `Literal` and `TypedDict`. Other types, such as dates, enums and models,
need pydantic; without it, they are rejected when the job is defined. A payload that would not reach its handler
unchanged is rejected before it is sent.
"""

from __future__ import annotations

import dataclasses
import json
import math
import re
import types
from collections.abc import Callable, Iterable, Mapping
from datetime import date, datetime, timedelta
from functools import partial
from typing import Any, Generic, Literal, TypeVar, Union, get_args, get_origin, get_type_hints, is_typeddict

from .errors import error_of

T = TypeVar("T")
_Check = Callable[[Any, str], Any]
_Known = dict[Any, _Check]
"""The checks of the classes that were already met, so that a class can contain itself."""
_MASK = "**********"
"""What pydantic writes in place of a secret."""
_SCALARS = frozenset({str, int, bool, type(None)})
_CONVERTED_KEY = re.compile(r'"(?:[-\d][-+.e\d]*|true|false|null)":')
"""Matches the keys that may have been numbers, booleans or None."""
_TIME_TAGS: dict[str, type[date]] = {"$corvo.datetime": datetime, "$corvo.date": date}


class _Missing:
    """The default of an omitted argument, where None would mean the JSON value null."""

    def __repr__(self) -> str:
        return "MISSING"

    def __reduce__(self) -> str:
        return "MISSING"  # the same one in another process


MISSING: Any = _Missing()


class _Unsupported(Exception):
    """The type is neither a JSON type nor made of JSON types."""


def json_text(value: object, what: str, encoder: json.JSONEncoder | None = None) -> str:
    """Serializes a value. Raises `TypeError` or `ValueError` with `what` in the message if JSON would lose a part."""
    if value is None:  # the result of most handlers
        return "null"
    try:
        text = (encoder or _ENCODER).encode(value)
        if not text.isascii():
            text.encode()  # raises for half of a surrogate pair
    except (TypeError, ValueError) as error:
        kind = ValueError if isinstance(error, ValueError) else TypeError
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


def parsed(text: str, empty: Any = None) -> Any:
    """Parses JSON text. An empty string means that there is no value, for which it returns `empty`."""
    return json.loads(text) if text else empty


class Codec(Generic[T]):
    """Turns values of one type into JSON text and back."""

    def __init__(self, declared: Any, what: str, *, keeps_times: bool = False) -> None:
        """With `keeps_times`, times are tagged, so that Python gets them back without a declared type."""
        self.what = what
        self._parse = _TIME_DECODER.decode if keeps_times else json.loads
        self._takes_all = declared in (Any, object)
        self._declared = declared
        self.encode: Callable[[T], str] = partial(json_text, what=what, encoder=_TIME_ENCODER if keeps_times else None)
        self.decode: Callable[[str], T] = self._decode
        try:
            is_time = keeps_times and declared in (datetime, date)
            self._check: _Check = partial(_exactly, declared) if is_time else _checker(declared, {})
        except _Unsupported as unsupported:
            self._use_pydantic(declared, unsupported)

    def checked(self, value: T) -> str:
        """JSON of a value. Raises `ValueError`, with the field, if `decode` would reject it or return another value."""
        text = self.encode(value)
        self.verify(value, text)
        return text

    def verify(self, value: T, text: str) -> None:
        """Raises `ValueError` unless `text`, the JSON of a value, is decoded as that value."""
        if not self._takes_all:
            _reject_changes(value, self.decode(text), self.what)

    @property
    def type_name(self) -> str:
        """The declared type, for error messages."""
        return self._declared.__name__ if isinstance(self._declared, type) else str(self._declared)

    def has_field(self, names: Iterable[str]) -> bool:
        """Whether the type is a class with one of these fields."""
        classes = getattr(self._declared, "__mro__", ())
        return any(name in getattr(one, "__annotations__", ()) for one in classes for name in names)

    def _decode(self, text: str) -> T:
        value: T = self._check(self._parse(text), self.what)
        return value

    def _use_pydantic(self, declared: Any, unsupported: _Unsupported) -> None:
        try:
            from pydantic import TypeAdapter  # noqa: PLC0415
        except ImportError:
            hint = "use JSON types and dataclasses of them, or install corvo-sdk[pydantic]"
            raise TypeError(f"{self.what}: {unsupported} cannot be serialized as JSON; {hint}") from None
        adapter: TypeAdapter[T] = TypeAdapter(declared)

        def encode(value: T) -> str:
            text = adapter.dump_json(value, by_alias=True).decode()
            if _MASK in text:
                _reject_secrets(value, self.what)
            return text

        self.encode, self.decode = encode, adapter.validate_json


def _fields(value: object) -> dict[str, Any]:
    """Returns the fields of a dataclass or a pydantic model."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    dump = getattr(value, "model_dump", None)
    if callable(dump):
        fields = dict(dump(mode="json", by_alias=True))
        if _MASK in repr(fields):
            _reject_secrets(value, type(value).__name__)
        return fields
    raise TypeError(f"a {type(value).__name__} cannot be serialized as JSON")


_ENCODER = json.JSONEncoder(default=_fields, ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def _tagged_time(value: object) -> dict[str, Any]:
    for tag, kind in _TIME_TAGS.items():
        if isinstance(value, kind):
            return {tag: value.isoformat()}
    return _fields(value)


def _untagged_time(fields: dict[str, Any]) -> Any:
    if len(fields) == 1 and (tag := next(iter(fields))) in _TIME_TAGS:
        return _TIME_TAGS[tag].fromisoformat(fields[tag])
    return fields


_TIME_ENCODER = json.JSONEncoder(default=_tagged_time, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
_TIME_DECODER = json.JSONDecoder(object_hook=_untagged_time)


def _parts(value: Any) -> Mapping[Any, Any] | None:
    """Returns what a container, a dataclass or a pydantic model holds, by key. None: it is a single value."""
    if isinstance(value, Mapping):
        return value
    if isinstance(value, (list, tuple)):
        return dict(enumerate(value))
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return dict(value) if hasattr(value, "model_dump") else None


def _inside(where: str, key: object) -> str:
    return f"{where}.{key}" if isinstance(key, str) else f"{where}[{key!r}]"


def _reject_secrets(value: Any, where: str) -> None:
    if hasattr(value, "get_secret_value") and value.get_secret_value() != _MASK:
        remedy = (
            "Payloads are stored as plain text, so send the secret's ID, or add a field serializer that reveals it."
        )
        raise ValueError(f"{where} is a secret, so the handler would receive it as {_MASK}. {remedy}")
    for key, part in (_parts(list(value) if isinstance(value, (set, frozenset)) else value) or {}).items():
        _reject_secrets(part, _inside(where, key))


def _reject_other_keys(value: Any, where: str) -> None:
    """`json.dumps` would silently turn a key like 1 or None into a string."""
    if type(value) in _SCALARS or hasattr(value, "model_dump"):
        return
    is_mapping = isinstance(value, dict)
    for key, part in (value if is_mapping else _parts(value) or {}).items():
        if is_mapping and not isinstance(key, str):
            raise ValueError(f"{where} has the key {key!r:.40}, which JSON would turn into a string. Use string keys.")
        if type(part) not in _SCALARS:
            _reject_other_keys(part, _inside(where, key))


def _reject_changes(sent: Any, received: Any, where: str) -> None:
    """Compares a value with what its handler would get. A tuple may become a list."""
    if _is_same(sent, received):
        return
    if isinstance(sent, Mapping) and not isinstance(received, Mapping):
        return  # the caller gave the JSON form of a class, which is meant to be converted
    parts, arrived = _parts(sent), _parts(received)
    if parts is not None and arrived is not None:
        for key, part in parts.items():
            if key not in arrived:
                raise ValueError(f"{_inside(where, key)} would be lost, because the declared type does not include it")
            _reject_changes(part, arrived[key], _inside(where, key))
    elif type(sent) is not type(received) or _has_equality(type(sent)):
        remedy = "Declare its exact type, and check its validators and serializers."
        raise ValueError(f"{where} is {sent!r:.40}, but the handler would receive {received!r:.40}. {remedy}")


def _has_equality(kind: Any) -> bool:
    return kind.__eq__ is not object.__eq__


def _is_same(sent: Any, received: Any) -> bool:
    if isinstance(sent, datetime) and isinstance(received, datetime) and sent.tzinfo and received.tzinfo:
        return sent - received == timedelta(0)  # `==` is false in the hour that daylight saving time repeats
    if isinstance(sent, float) and isinstance(received, float) and math.isnan(sent):
        return math.isnan(received)
    try:
        return bool(sent == received)
    except (TypeError, ValueError):  # arrays compare element by element
        return type(sent) is type(received)


def _checker(declared: Any, known: _Known) -> _Check:
    """A function that checks a parsed value, and makes dataclasses of objects."""
    if declared in (Any, object):
        return lambda value, _: value
    if declared is None or declared is type(None):
        return _null
    if declared in (str, bool, int):
        return partial(_exactly, declared)
    if declared is float:
        return _number
    if declared in (list, dict):
        return partial(_exactly, declared)
    origin, arguments = get_origin(declared), get_args(declared)
    if origin is list:
        return partial(_list, _checker(arguments[0], known))
    if origin in (dict, Mapping) and arguments[0] is str:
        return partial(_dict, _checker(arguments[1], known))
    if origin is Literal:
        return partial(_literal, arguments)
    if origin in (Union, types.UnionType):
        return _union(arguments, known)
    if not isinstance(declared, type):
        raise _Unsupported(str(declared))
    if declared not in known:
        known[declared] = lambda value, where: known[declared](value, where)  # for its own fields, until it is complete
        known[declared] = _object(declared, known)
    return known[declared]


def _object(declared: Any, known: _Known) -> _Check:
    """A dataclass or a `TypedDict`."""
    is_data = dataclasses.is_dataclass(declared)
    if hasattr(declared, "__pydantic_validator__") or not (is_data or is_typeddict(declared)):
        raise _Unsupported(declared.__name__)
    try:
        hints = get_type_hints(declared, localns={one.__name__: one for one in known}, include_extras=True)
    except NameError as error:
        remedy = "its field types must be available at run time in the module that defines it"
        raise TypeError(f"{declared.__name__}: {error}; {remedy}") from None
    if is_typeddict(declared):
        # `__required_keys__` is wrong where annotations are texts (`from __future__ import annotations`).
        said = {name: getattr(get_origin(hint), "_name", "") for name, hint in hints.items()}
        required = frozenset(
            name
            for name, word in said.items()
            if word == "Required" or (name in declared.__required_keys__ and word != "NotRequired")
        )
        return partial(_members, dict, {name: _checker(_bare(hint), known) for name, hint in hints.items()}, required)
    fields = [field for field in dataclasses.fields(declared) if field.init]
    missing = dataclasses.MISSING
    needed = frozenset(f.name for f in fields if f.default is missing and f.default_factory is missing)
    return partial(_members, declared, {field.name: _checker(hints[field.name], known) for field in fields}, needed)


def _bare(hint: Any) -> Any:
    """Without `Required` and `NotRequired`."""
    return get_args(hint)[0] if getattr(get_origin(hint), "_name", "") in ("Required", "NotRequired") else hint


def _union(members: tuple[Any, ...], known: _Known) -> _Check:
    """Several types of which at most one is an object, so that it is clear which one is meant."""
    checks = [_checker(member, known) for member in members]
    if sum(isinstance(member, type) and member not in _PLAIN for member in members) > 1:
        raise _Unsupported(" | ".join(getattr(member, "__name__", str(member)) for member in members))

    def check(value: Any, where: str) -> Any:
        errors = []
        for one in checks:
            try:
                return one(value, where)
            except ValueError as error:
                errors.append(str(error))
        raise ValueError("; ".join(errors))

    return check


_PLAIN = (str, int, float, bool, type(None), list, dict)
_NAMES = {str: "a string", int: "a whole number", bool: "true or false", list: "a list", dict: "an object"}


def _wrong(where: str, wanted: str, value: Any) -> ValueError:
    shown = json.dumps(value, ensure_ascii=False, default=str)
    return ValueError(f"{where}: {shown if len(shown) <= 40 else shown[:40] + '...'} is not {wanted}")


def _null(value: Any, where: str) -> Any:
    if value is None or value == {}:  # the server stores a missing result as {}
        return None
    raise _wrong(where, "null", value)


def _exactly(kind: type, value: Any, where: str) -> Any:
    if type(value) is kind:
        return value
    raise _wrong(where, _NAMES.get(kind) or f"a {kind.__name__}", value)


def _number(value: Any, where: str) -> Any:
    if type(value) is int and abs(value) > 2**53:
        return value  # a float would lose digits
    if type(value) in (int, float):
        return float(value)
    raise _wrong(where, "a number", value)


def _literal(allowed: tuple[Any, ...], value: Any, where: str) -> Any:
    if any(value == one and type(value) is type(one) for one in allowed):
        return value
    raise _wrong(where, f"one of {', '.join(map(repr, allowed))}", value)


def _list(item: _Check, value: Any, where: str) -> Any:
    if not isinstance(value, list):
        raise _wrong(where, _NAMES[list], value)
    return [item(one, f"{where}[{i}]") for i, one in enumerate(value)]


def _dict(item: _Check, value: Any, where: str) -> Any:
    if not isinstance(value, dict):
        raise _wrong(where, _NAMES[dict], value)
    return {name: item(one, f"{where}.{name}") for name, one in value.items()}


def _members(make: Any, checks: dict[str, _Check], required: frozenset[str], value: Any, where: str) -> Any:
    """Builds an object, and ignores unknown fields because a producer may be newer than its workers."""
    if not isinstance(value, dict):
        raise _wrong(where, _NAMES[dict], value)
    for name in required:
        if name not in value:
            raise ValueError(f"{where}.{name} is missing")
    return make(**{name: check(value[name], f"{where}.{name}") for name, check in checks.items() if name in value})
