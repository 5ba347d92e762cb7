"""Enqueue jobs in a transaction of your own database, so that a job exists only if the transaction commits.

These functions insert a row into the table `corvo_outbox`, and `corvo outbox relay` moves committed rows to Corvo.
`corvo outbox schema` prints the SQL that creates the table. This module imports no database driver.
"""

import inspect
import json
import sys
import uuid
from collections.abc import Coroutine, Sequence
from typing import Any, NamedTuple, Unpack

from google.protobuf.json_format import MessageToDict

from ._core.codecs import Codec, in_thread
from ._core.coder import Coder
from ._core.payload import ENCODED_MARK
from ._jobs.job import JobDefinition, enqueue_request
from ._jobs.job_options_gen import EnqueueOptions
from ._transport.coding import open_codings

__all__ = ["Row", "add", "add_async", "row"]

type _Codecs = Codec | Sequence[Codec] | None

_INSERT = "INSERT INTO corvo_outbox (key, job) VALUES "
_PLACEHOLDERS = {"qmark": "(?, ?)", "format": "(%s, %s)", "pyformat": "(%s, %s)"}
_IN_TRANSACTION = (2, 3)  # These are libpq's numbers for an open transaction, and for one that has failed.
_NO_TRANSACTION = (
    "The outbox needs an open transaction, or a rollback would not remove the job. Pass a connection on which a "
    "transaction has begun, such as inside Django's transaction.atomic(). To add a job without a transaction, insert "
    "the values of outbox.row() yourself"
)


class Row(NamedTuple):
    """The values of the columns `key` and `job`.

    Attributes:
        key: The job's idempotency key if it has one, and otherwise a random UUID.
        job: The job as JSON, in the form that `POST /api/v1/enqueue` takes.
    """

    key: str
    job: str


def add[In](
    tx: Any, job: JobDefinition[In, Any] | str, payload: In, *, codec: _Codecs = None, **options: Unpack[EnqueueOptions]
) -> str:
    """Inserts a job through your transaction, and returns the key of its row. It never commits or rolls back.

    Args:
        tx: A DB-API connection or cursor (psycopg, psycopg2, sqlite3), a SQLAlchemy `Session` or `Connection`, or
            Django's `connection`. In autocommit mode, it must have an open transaction.
        job: A definition, or the name of a queue.
        payload: A value of the definition's type.
        codec: The codec that you pass to `connect`. While a client has one, this is required, and `[]` means none.
        **options: The options of `enqueue`, except for `request_id`. A `delay` counts from the moment at which the
            relay sends the job.

    Raises:
        ValueError, TypeError: An argument is invalid, and nothing was inserted. Errors of the database pass through.
    """
    values = row(job, payload, codec=codec, **options)
    result = _insert(tx, values)
    if isinstance(result, Coroutine):
        result.close()
        raise TypeError(f"{type(tx).__name__} is asynchronous, so use `await outbox.add_async(...)`")
    return values.key


async def add_async[In](
    tx: Any, job: JobDefinition[In, Any] | str, payload: In, *, codec: _Codecs = None, **options: Unpack[EnqueueOptions]
) -> str:
    """Like `add`, for psycopg, asyncpg, aiosqlite, or SQLAlchemy's `AsyncSession` or `AsyncConnection`."""
    if codec is None:
        values = row(job, payload, **options)
    else:
        values = await in_thread(lambda: row(job, payload, codec=codec, **options))
    result = _insert(tx, values)
    if inspect.isawaitable(result):
        await result
    return values.key


def row[In](
    job: JobDefinition[In, Any] | str, payload: In, *, codec: _Codecs = None, **options: Unpack[EnqueueOptions]
) -> Row:
    """Returns the values of a row, so that you can insert it with any library. Arguments and errors are as in `add`."""
    request = enqueue_request(job, payload, options)
    if request.request_id:
        raise ValueError("request_id cannot be used in an outbox: use idempotency_key instead")
    if codec is not None:
        Coder(codec).encode_jobs([request])
    elif open_codings:
        raise TypeError("a client has a codec, but this job would be stored without it: pass the argument codec")
    fields = MessageToDict(request, preserving_proto_field_name=True)
    if request.codeq_trace_state:
        fields["tracestate"] = fields.pop("codeq_trace_state")
    return Row(request.idempotency_key or str(uuid.uuid4()), _rest_json(fields))


def _insert(tx: Any, values: Row) -> Any:
    """Executes the statement in the way of the library that `tx` comes from. The result may be awaitable."""
    packages = [base.__module__.partition(".")[0] for base in type(tx).__mro__]
    if "sqlalchemy" in packages and hasattr(tx, "execute"):
        return _insert_with_sqlalchemy(tx, values)
    if "aiosqlite" in packages and hasattr(tx, "execute"):
        return _insert_with_aiosqlite(tx, values)
    if "asyncpg" in packages and hasattr(tx, "execute"):
        if not (hasattr(tx, "is_in_transaction") and tx.is_in_transaction()):
            raise TypeError(_NO_TRANSACTION)
        return tx.execute(_INSERT + "($1, $2)", *values)
    styles = ("format" if name == "django" else getattr(sys.modules.get(name), "paramstyle", "") for name in packages)
    placeholders = next((_PLACEHOLDERS[style] for style in styles if style in _PLACEHOLDERS), None)
    if placeholders and hasattr(tx, "execute"):
        _require_transaction(getattr(tx, "connection", tx))
        return tx.execute(_INSERT + placeholders, tuple(values))
    if placeholders and hasattr(tx, "cursor"):
        with tx.cursor() as cursor:
            _require_transaction(getattr(cursor, "connection", tx))
            return cursor.execute(_INSERT + placeholders, tuple(values))
    raise TypeError(
        f"outbox.add cannot execute a statement with {type(tx).__name__}. Pass a connection or a session, "
        "or insert the values of outbox.row() yourself"
    )


def _insert_with_sqlalchemy(tx: Any, values: Row) -> Any:
    if hasattr(tx, "session_factory"):  # A scoped session returns the current session when it is called.
        tx = tx()
    if hasattr(tx, "run_sync"):
        return tx.run_sync(_insert_with_sqlalchemy, values)
    connection = tx if hasattr(tx, "dialect") else tx.connection()
    # The statement would begin the transaction anyway, and an application's listener may send BEGIN only then.
    begun = None if connection.in_transaction() else connection.begin()
    driver = connection.connection.dbapi_connection
    try:
        if connection.dialect.driver == "aiosqlite":
            driver.run_async(_require_aiosqlite_transaction)
        else:
            _require_transaction(driver)
    except TypeError:
        if begun is not None:
            begun.rollback()
        raise
    return tx.execute(sys.modules["sqlalchemy"].text(_INSERT + "(:key, :job)"), values._asdict())


async def _insert_with_aiosqlite(tx: Any, values: Row) -> None:
    await _require_aiosqlite_transaction(tx if hasattr(tx, "cursor") else tx._conn)
    await tx.execute(_INSERT + "(?, ?)", tuple(values))


async def _require_aiosqlite_transaction(connection: Any) -> None:
    """Checks the sqlite3 connection inside, on its own thread, because aiosqlite does not pass on `autocommit`."""
    await connection._execute(_require_transaction, connection._conn)


def _require_transaction(connection: Any) -> None:
    """Rejects a DB-API connection that has no transaction, and would not begin one for the statement."""
    autocommit = getattr(connection, "autocommit", False) is True
    if hasattr(connection, "in_transaction"):  # sqlite3
        autocommit = autocommit or connection.isolation_level is None
        has_begun = connection.in_transaction
    else:  # psycopg and psycopg2
        status = connection.info.transaction_status if hasattr(connection, "info") else None
        # In a pipeline, the status says only that statements are under way. psycopg counts its transaction blocks.
        has_begun = status in _IN_TRANSACTION or getattr(connection, "_num_transactions", 0) > 0
    if autocommit and not has_begun:
        raise TypeError(_NO_TRANSACTION)


def _rest_json(value: Any) -> str:
    """Turns the JSON form of a message into a body for the REST API.

    A field such as `payload_json`, a string that contains JSON, becomes the field `payload` with that JSON as its
    value. A sequence's mode becomes a word in lower case.
    """
    if isinstance(value, list):
        return "[" + ",".join(map(_rest_json, value)) + "]"
    if not isinstance(value, dict):
        return json.dumps(value)
    if "mode" in value:
        value = {**value, "mode": value["mode"].removeprefix("SEQUENCE_MODE_").lower()}
    return "{" + ",".join(_rest_field(name, item) for name, item in value.items()) + "}"


def _rest_field(name: str, value: Any) -> str:
    if not name.endswith("_json"):
        return f'"{name}":{_rest_json(value)}'
    name = name.removesuffix("_json")
    return f'"encoded_{name}":{value[1:]}' if value.startswith(ENCODED_MARK) else f'"{name}":{value}'
