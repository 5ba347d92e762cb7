from __future__ import annotations

import sys
from dataclasses import dataclass, field
from datetime import date
from typing import Any, Literal, NotRequired, TypedDict

import pytest

import corvo
from corvo.payload import Codec
from corvo.testing import recorder


@dataclass
class Address:
    city: str
    floor: int | None = None


@dataclass
class Person:
    name: str
    size: float
    kind: Literal["a", "b"] = "a"
    addresses: list[Address] = field(default_factory=list)
    labels: dict[str, int] | None = None


class Options(TypedDict):
    fast: bool
    level: NotRequired[int]


@pytest.mark.parametrize(
    ("declared", "value", "text"),
    [
        (Any, {"a": [1, None]}, '{"a":[1,null]}'),
        (str, "ä\n", '"ä\\n"'),
        (int | None, None, "null"),
        (Options, {"fast": True}, '{"fast":true}'),
        (list[Address], [Address("x"), Address("y", 3)], '[{"city":"x","floor":null},{"city":"y","floor":3}]'),
        (
            Person,
            Person("a", 1.5, "b", [], {"x": 1}),
            '{"name":"a","size":1.5,"kind":"b","addresses":[],"labels":{"x":1}}',
        ),
        (date, date(2026, 12, 24), '"2026-12-24"'),  # pydantic
        (list[date], [date(2026, 12, 24)], '["2026-12-24"]'),
    ],
)
def test_values_survive_json(declared: Any, value: Any, text: str) -> None:
    codec: Codec[Any] = Codec(declared, "payload")
    assert codec.encode(value) == text
    assert codec.decode(text) == value


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[]", r"payload: \[\] is not an object"),
        ('{"size": 1}', r"payload\.name is missing"),
        ('{"name": 1, "size": 1}', r"payload\.name: 1 is not text"),
        ('{"name": "a", "size": true}', r"payload\.size: true is not a number"),
        ('{"name": "a", "size": 1, "kind": "c"}', r"payload\.kind: \"c\" is not one of 'a', 'b'"),
        (
            '{"name": "a", "size": 1, "addresses": [{"city": "x", "floor": "1"}]}',
            r"addresses\[0\]\.floor: \"1\" is",
        ),
    ],
)
def test_wrong_payloads_are_named(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Codec(Person, "payload").decode(text)


def test_newer_producers_may_send_more() -> None:
    assert Codec(Address, "payload").decode('{"city": "x", "zip": "1"}') == Address("x")


def test_types_without_json_are_refused_when_the_job_is_defined(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pydantic", None)
    with pytest.raises(TypeError, match=r"payload: date has no JSON; use JSON types .* corvo-sdk\[pydantic\]"):

        @corvo.job("dates")
        async def dates(task: date) -> None: ...


def test_values_without_json_are_refused() -> None:
    with pytest.raises(TypeError, match="payload: a set has no JSON"):
        corvo.add("q", {1})
    with pytest.raises(ValueError, match="payload: Out of range float"):
        corvo.add("q", float("nan"))


@pytest.mark.parametrize(
    ("declared", "payload", "message"),
    [
        (Address, Address("x", "1"), r'payload\.floor: "1" is not a whole number'),  # type: ignore[arg-type]
        (Address, Person("a", 1), r"payload\.city is missing"),
        (Address, "x", 'payload: "x" is not an object'),
        (dict[str, date], {"due": "soon"}, r"due\n.* valid date"),  # pydantic
    ],
)
@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
async def test_enqueue_refuses_what_the_worker_would_refuse(declared: Any, payload: Any, message: str) -> None:
    client = recorder()
    with pytest.raises(ValueError, match=message):
        await client.enqueue(corvo.define_job("q", declared), payload)
    assert client.added == []


def test_steps_of_a_chain_may_lack_what_the_server_adds() -> None:
    class Next(TypedDict):
        previous_result: str

    step = corvo.Step(corvo.define_job("next", Next), {})
    assert corvo.add("first", 1, chain=corvo.Chain([step]))._request.chain.steps[1].payload_json == "{}"
