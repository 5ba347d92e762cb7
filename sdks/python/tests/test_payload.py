import math
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from decimal import Decimal
from functools import wraps
from types import ModuleType
from typing import Any, Literal, NotRequired, TypedDict
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, Field, SecretStr, field_serializer

import corvo
from corvo._core.payload import Codec
from corvo.command import CommandError, find_jobs
from corvo.steps.results import codec_for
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
        (date, date(2026, 12, 24), '"2026-12-24"'),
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
        ("[]", r"payload: .* an object"),
        ('{"size": 1}', r"payload\.name is missing"),
        ('{"name": 1, "size": 1}', r"payload\.name: .* valid string"),
        ('{"name": "a", "size": true}', r"payload\.size: .* valid number"),
        ('{"name": "a", "size": 1, "kind": "c"}', r"payload\.kind: .* 'a' or 'b'"),
        (
            '{"name": "a", "size": 1, "addresses": [{"city": "x", "floor": "1"}]}',
            r"addresses\[0\]\.floor: .* valid integer",
        ),
    ],
)
def test_wrong_payloads_are_named(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Codec(Person, "payload").decode(text)


def test_newer_producers_may_send_more() -> None:
    assert Codec(Address, "payload").decode('{"city": "x", "zip": "1"}') == Address("x")


def test_types_without_json_are_refused_when_the_job_is_defined() -> None:
    with pytest.raises(TypeError, match=r"payload: .*Client.* cannot be serialized as JSON"):
        corvo.define_job("q", corvo.Client)


@pytest.mark.parametrize("value", [{1}, b"a", Decimal(1), date.min, math.nan, math.inf, "\ud83d"], ids=ascii)
@pytest.mark.parametrize("declared", [Any, dict[str, Any]])
def test_values_without_json_are_refused(declared: Any, value: Any) -> None:
    codec: Codec[Any] = Codec(declared, "value")
    for encode in (codec.checked, codec.encode):
        with pytest.raises((TypeError, ValueError), match=r"value\.a\[0\] "):
            encode({"a": [value]})


@pytest.mark.parametrize(
    ("declared", "payload", "message"),
    [
        (Address, Address("x", "1"), r"payload\.floor: .* valid integer"),  # type: ignore[arg-type]
        (Address, Person("a", 1), r"payload.*city"),
        (Address, "x", "payload: .* an object"),
        (dict[str, date], {"due": "soon"}, r"due: .* valid date"),
    ],
)
async def test_enqueue_refuses_what_the_worker_would_refuse(declared: Any, payload: Any, message: str) -> None:
    client = recorder()
    with pytest.raises(ValueError, match=message):
        await client.enqueue(corvo.define_job("q", declared), payload)
    assert client.added == []


def test_callbacks_are_checked_against_their_definitions() -> None:
    typed, unique = corvo.define_job("typed", Address), corvo.define_job("unique", unique_key="k")
    with pytest.raises(ValueError, match=r"payload\.city is missing"):
        recorder().sync.enqueue_batch([], corvo.Callback(typed, {}))
    with pytest.raises(ValueError, match="'unique' has unique_key, which a callback cannot have"):
        recorder().sync.enqueue_batch([], corvo.Callback(unique))


@dataclass
class Folder:
    files: list[File]


@dataclass
class File:
    content: Folder | None


def test_recursive_types_work() -> None:
    @dataclass
    class Tree:
        children: list[Tree]

    for value in (Tree([Tree([Tree([])])]), Folder([File(Folder([File(None)]))])):
        codec: Codec[Any] = Codec(type(value), "payload")
        assert codec.decode(codec.checked(value)) == value
    with pytest.raises(ValueError, match=r"children\[0\]\.children is missing"):
        Codec(Tree, "payload").decode('{"children": [{}]}')


class Login(BaseModel):
    password: SecretStr


class Revealed(Login):
    @field_serializer("password", when_used="json")
    def reveal(self, password: SecretStr) -> str:
        return password.get_secret_value()


class Loose(BaseModel):
    anything: Any = None
    at: datetime | None = None
    hidden: int = Field(0, exclude=True)


class Wider(Loose):
    more: int = 1


@pytest.mark.parametrize(
    ("declared", "payload", "message"),
    [
        (Login, Login(password="x"), r"payload\.password is a secret"),
        (Any, {"logins": [Login(password="x")]}, r"Login\.password is a secret"),
        (Loose, Loose(anything=[date(2026, 1, 2)]), r"payload\.anything\[0\] is datetime\.date"),
        (Loose, Loose(anything=float("nan")), r"payload\.anything is nan"),
        (Loose, Loose(hidden=1), r"payload\.hidden is 1, but the handler would receive 0"),
        (list[int], None, "but the handler would receive"),
        (float, 2**60 + 1, "but the handler would receive"),
        (list[float | None], [math.inf], r"payload\[0\] is inf"),
        (Address, {"city": "x", "flor": 1}, r"payload\.flor would be lost"),
        (Loose, Wider(), r"payload\.more would be lost"),
        (Options, {"fast": True, "levle": 1}, r"payload\.levle would be lost"),
        (Any, {"a": [{1: "x"}]}, r"payload\.a\[0\] has the key 1"),
        (Any, frozendict({1: "x"}), "payload has the key 1"),
    ],
)
def test_a_value_that_would_change_is_rejected(declared: Any, payload: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        corvo.add(corvo.define_job("q", declared), payload)


@pytest.mark.parametrize(
    ("declared", "payload"),
    [
        (Revealed, Revealed(password="x")),
        (Loose, Loose(anything={"id": 1234567890123456789, "stars": "*" * 10})),
        (list[int], [2**70 + 1]),
        (list[Decimal], [Decimal("0.10000000000000000001")]),
        (None | dict[str, int], {}),
        (dict[str, bytes | int | None], {"a": b"\xff", "b": 1, "c": None}),
        (tuple[set[int], str], ({1}, "NaN")),
        (dict[int, date], {1: date(2026, 1, 2)}),
    ],
)
def test_a_value_arrives_unchanged(declared: Any, payload: Any) -> None:
    codec: Codec[Any] = Codec(declared, "payload")
    assert codec.decode(codec.checked(payload)) == payload


def test_a_time_in_a_repeated_hour_is_accepted() -> None:
    at = datetime(2026, 10, 25, 2, 30, tzinfo=ZoneInfo("Europe/Madrid"), fold=1)
    assert "02:30:00+01:00" in Codec(Loose, "payload").checked(Loose(at=at))


@dataclass
class Upload:
    data: bytes


class UploadModel(BaseModel):
    data: corvo.Bytes


class TextModel(BaseModel):
    data: bytes


@pytest.mark.parametrize("kind", [Upload, UploadModel])
def test_bytes_have_the_encoding_of_go(kind: Any) -> None:
    codec: Codec[Any] = Codec(kind, "payload")
    assert codec.checked(kind(data=b"%PDF\xe2\xe3\xfb\xff")) == '{"data":"JVBERuLj+/8="}'
    assert codec.decode('{"data":null}') == kind(data=b"")
    with pytest.raises(ValueError, match=r"payload\.data"):
        codec.decode('{"data":"not base64!"}')


class Envelope(BaseModel):
    inner: TextModel

    @field_serializer("inner")
    def _written(self, inner: TextModel) -> Any:
        return inner


@pytest.mark.parametrize("kind", [list[TextModel], Envelope])
def test_plain_bytes_in_a_model_are_rejected_wherever_another_language_may_write_them(kind: Any) -> None:
    for declare in (
        lambda: corvo.define_job("q", kind),
        lambda: corvo.define_job("q", int, kind),
        lambda: codec_for(kind),
    ):
        with pytest.raises(TypeError, match=r"field data .* corvo\.Bytes"):
            declare()


def test_the_result_of_a_step_may_have_plain_bytes_that_are_text() -> None:
    codec = codec_for(TextModel, stays_in_python=True)
    assert codec.decode(codec.checked(TextModel(data=b"text"))) == TextModel(data=b"text")
    with pytest.raises(ValueError, match=r"result\.data is binary data.* corvo\.Bytes"):
        codec.checked(TextModel(data=b"\xff"))


def test_the_decorator_needs_parentheses() -> None:
    def resize(size: int) -> None: ...

    with pytest.raises(TypeError, match=r'@corvo\.job\("resize"\)'):
        corvo.job(resize)  # type: ignore[call-overload]


def test_a_decorator_above_corvo_job_does_not_hide_the_handler() -> None:
    @wraps(corvo.job("q")(lambda: None))
    def timed() -> None: ...

    tasks = ModuleType("tasks")
    vars(tasks)["timed"] = timed
    with pytest.raises(CommandError, match=r"tasks\.timed .* above"):
        find_jobs([tasks])


@pytest.mark.parametrize(
    ("declared", "text", "expected"),
    [
        (Person, '{"name":"a","size":1,"addresses":null,"labels":null,"more":1}', Person("a", 1.0)),
        (tuple[dict[str, int], set[int], tuple[int, ...]], "[null,null,null]", ({}, set(), ())),
        (list[datetime], '["2026-01-02T03:04:05.123456789Z"]', [datetime(2026, 1, 2, 3, 4, 5, 123456, UTC)]),
    ],
)
def test_json_from_go_and_typescript_is_accepted(declared: Any, text: str, expected: Any) -> None:
    assert Codec(declared, "payload").decode(text) == expected


def test_a_result_keeps_what_its_type_lacks() -> None:
    assert '"more":1' in Codec(Loose, "result").encode(Wider())


def test_the_second_parameter_must_be_the_job() -> None:
    def typed(doc: int, force: bool) -> None: ...
    def with_default(doc, force=None): ...
    def plain(doc, job): ...
    def optional(doc: int, job: corvo.SyncJob[int] | None = None) -> None: ...

    for handler in (typed, with_default):
        with pytest.raises(TypeError, match="force expects another value"):
            corvo.job("q")(handler)
    assert [corvo.job("q")(handler).takes for handler in (plain, optional)] == [2, 2]


@pytest.mark.parametrize(
    "options", [{"depends_on": "job_1"}, {"backoff_max": 0}, {"backoff_base": math.inf}, {"unique_key": "\ud83d"}]
)
def test_an_option_that_would_change_its_meaning_is_rejected(options: Any) -> None:
    with pytest.raises((TypeError, ValueError), match=f"{next(iter(options))} must be"):
        corvo.add("q", 1, **options)


async def test_handlers_receive_what_their_types_promise(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue)
    async def echo(upload: Upload | None, job: corvo.Job) -> Upload | None:
        await job.sleep_until("past", datetime(2020, 1, 1, tzinfo=UTC))
        return upload

    @corvo.job(f"{queue}.empty")
    async def empty(task: dict[str, int] | None) -> dict[str, int] | None:
        return task

    upload = Upload(b"%PDF\xe2\xe3")
    async with corvo.Worker(client, [echo, empty]):
        assert await client.call(echo, upload, scheduled_at=datetime.now(UTC)) == upload
        assert [await client.call(empty, one) for one in ({}, None)] == [{}, None]


async def test_artifacts_that_cannot_be_stored_are_not_retried(client: corvo.Client, queue: str) -> None:
    @corvo.job(queue, backoff="none")
    async def charge() -> None:
        raise corvo.Done(artifacts=[corvo.Artifact(name="a", url="s3://a")] * 101)

    async with corvo.Worker(client, [charge]):
        job = await client.finished((await client.enqueue(charge, None)).id)
    assert (job.state, job.attempt) == ("dead", 1)
