"""JSON of payloads and results, after the types that a handler declares.

JSON types, dataclasses of them, `Literal` and `TypedDict` are checked here. Any other type (dates, decimals, enums,
models) is left to pydantic, and without pydantic refused when the job is defined.
"""

from __future__ import annotations

import dataclasses
import json
import types
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Generic, Literal, TypeVar, Union, get_args, get_origin, get_type_hints, is_typeddict

from .errors import error_of

T = TypeVar("T")
_Check = Callable[[Any, str], Any]


class _Missing:
    """Of an argument that was not given, where None is the JSON value null."""

    def __repr__(self) -> str:
        return "MISSING"

    def __reduce__(self) -> str:
        return "MISSING"  # the same one in another process


MISSING: Any = _Missing()


class _Unsupported(Exception):
    """The type is neither a JSON type nor made of JSON types."""


def json_text(value: object, what: str) -> str:
    """JSON of a value. Raises `TypeError` or `ValueError`, with `what`, if it has none."""
    try:
        text = json.dumps(value, default=_fields, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        text.encode()
    except (TypeError, ValueError) as error:
        kind = ValueError if isinstance(error, ValueError) else TypeError
        raise kind(f"{what}: {error}") from None
    return text


def optional_json(value: object, what: str) -> str:
    """JSON of a value. `MISSING` is the empty text, which the server reads as "not given"."""
    return "" if value is MISSING else json_text(value, what)


def object_json(value: Mapping[str, Any] | None, what: str) -> str:
    """JSON of an object. None: not given."""
    if not (value is None or isinstance(value, Mapping)):
        raise error_of(
            f"invalid {what}: expected an object", reason="INVALID_JSON", code="invalid_argument", field=what
        )
    return "" if value is None else json_text(value, what)


def parsed(text: str, empty: Any = None) -> Any:
    """The value of a JSON text. An empty text is no value."""
    return json.loads(text) if text else empty


class Codec(Generic[T]):
    """Turns values of one type into JSON text and back."""

    def __init__(self, declared: Any, what: str) -> None:
        self.what = what
        self._takes_all = declared in (Any, object)
        self.encode: Callable[[T], str] = partial(json_text, what=what)
        self.decode: Callable[[str], T] = self._decode
        try:
            self._check = _checker(declared)
        except _Unsupported as unsupported:
            self._use_pydantic(declared, unsupported)

    def checked(self, value: T) -> str:
        """JSON of a value. Raises `ValueError`, with the field, if `decode` would refuse it."""
        text = self.encode(value)
        if not self._takes_all:
            self.decode(text)
        return text

    def _decode(self, text: str) -> T:
        value: T = self._check(json.loads(text), self.what)
        return value

    def _use_pydantic(self, declared: Any, unsupported: _Unsupported) -> None:
        try:
            from pydantic import TypeAdapter  # noqa: PLC0415
        except ImportError:
            hint = "use JSON types and dataclasses of them, or install corvo-sdk[pydantic]"
            raise TypeError(f"{self.what}: {unsupported} has no JSON; {hint}") from None
        adapter: TypeAdapter[T] = TypeAdapter(declared)
        self.encode = lambda value: adapter.dump_json(value, by_alias=True).decode()
        self.decode = adapter.validate_json


def _fields(value: object) -> dict[str, Any]:
    """What a dataclass contains, or what a pydantic model says."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    dump = getattr(value, "model_dump", None)
    if callable(dump):
        return dict(dump(mode="json", by_alias=True))
    raise TypeError(f"a {type(value).__name__} has no JSON")


def _checker(declared: Any) -> _Check:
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
        return partial(_list, _checker(arguments[0]))
    if origin in (dict, Mapping) and arguments[0] is str:
        return partial(_dict, _checker(arguments[1]))
    if origin is Literal:
        return partial(_literal, arguments)
    if origin in (Union, types.UnionType):
        return _union(arguments)
    return _object(declared)


def _object(declared: Any) -> _Check:
    """A dataclass or a `TypedDict`."""
    is_data = isinstance(declared, type) and dataclasses.is_dataclass(declared)
    if hasattr(declared, "__pydantic_validator__") or not (is_data or is_typeddict(declared)):
        raise _Unsupported(getattr(declared, "__name__", str(declared)))
    try:
        hints = get_type_hints(declared, include_extras=True)
    except NameError as error:
        raise TypeError(f"{declared.__name__}: {error}; its types must be known where it is defined") from None
    if is_typeddict(declared):
        # `__required_keys__` is wrong where annotations are texts (`from __future__ import annotations`).
        said = {name: getattr(get_origin(hint), "_name", "") for name, hint in hints.items()}
        required = frozenset(
            name
            for name, word in said.items()
            if word == "Required" or (name in declared.__required_keys__ and word != "NotRequired")
        )
        return partial(_members, dict, {name: _checker(_bare(hint)) for name, hint in hints.items()}, required)
    fields = [field for field in dataclasses.fields(declared) if field.init]
    missing = dataclasses.MISSING
    needed = frozenset(f.name for f in fields if f.default is missing and f.default_factory is missing)
    return partial(_members, declared, {field.name: _checker(hints[field.name]) for field in fields}, needed)


def _bare(hint: Any) -> Any:
    """Without `Required` and `NotRequired`."""
    return get_args(hint)[0] if getattr(get_origin(hint), "_name", "") in ("Required", "NotRequired") else hint


def _union(members: tuple[Any, ...]) -> _Check:
    """Several types of which at most one is an object, so that it is clear which one is meant."""
    checks = [_checker(member) for member in members]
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
_NAMES = {str: "text", int: "a whole number", bool: "true or false", list: "a list", dict: "an object"}


def _wrong(where: str, wanted: str, value: Any) -> ValueError:
    shown = json.dumps(value, ensure_ascii=False)
    return ValueError(f"{where}: {shown if len(shown) <= 40 else shown[:40] + '...'} is not {wanted}")


def _null(value: Any, where: str) -> Any:
    if value is None or value == {}:  # the server's word for no result
        return None
    raise _wrong(where, "null", value)


def _exactly(kind: type, value: Any, where: str) -> Any:
    if type(value) is kind:
        return value
    raise _wrong(where, _NAMES[kind], value)


def _number(value: Any, where: str) -> Any:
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
    """Unknown members are left out: a producer may be newer than its workers."""
    if not isinstance(value, dict):
        raise _wrong(where, _NAMES[dict], value)
    for name in required:
        if name not in value:
            raise ValueError(f"{where}.{name} is missing")
    return make(**{name: check(value[name], f"{where}.{name}") for name, check in checks.items() if name in value})
