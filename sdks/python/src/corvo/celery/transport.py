"""The kombu transport. It routes published messages to queues, and passes fetched jobs to consumers."""

import hashlib
import os
import socket
import sys
import time
import uuid
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from itertools import count
from typing import Any

import kombu.message
from celery import current_app
from kombu.transport import virtual

import corvo

from . import broadcasts
from .fetcher import Fetcher
from .leases import Delivery, leases_of, log
from .messages import TaskCall, call_of, message_of, options_of, payload_of
from .settings import is_temporary, settings_of, shared_client
from .worker import is_worker_stopping

_fetcher_numbers = count(1)


class BrokerUnavailableError(ConnectionError):
    """Corvo could not be reached in time. Celery retries the operation, and then raises `OperationalError`."""


@contextmanager
def _connection_errors() -> Iterator[None]:
    try:
        yield
    except corvo.CorvoError as error:
        if is_temporary(error):
            raise BrokerUnavailableError(str(error)) from error
        raise


class Message(kombu.message.Message):
    """A message whose delivery tag is its `Delivery`, which a sender therefore cannot forge."""

    def __init__(self, delivery: Delivery, channel: Channel) -> None:
        super().__init__(channel=channel, delivery_tag=delivery, **message_of(delivery.job))

    def decode(self) -> Any:
        """Deserializes the body. Celery acknowledges a message that it cannot decode, which must not complete a job."""
        try:
            return super().decode()
        except Exception as error:
            self.delivery_tag.fail(f"The message could not be decoded: {error}")
            raise


class Channel(virtual.Channel):
    """Keeps exchanges and bindings in this process, as kombu's other virtual transports do."""

    def __init__(self, connection: Transport, **options: Any) -> None:
        super().__init__(connection, **options)
        self.settings = connection.settings
        self.client = shared_client(self.settings)
        self._pid = os.getpid()
        self._consumed: dict[str, tuple[str, str, Callable[[Message], None], bool]] = {}
        """For each of Corvo's queues, the consumer's tag, kombu's name for the queue, the callback and `no_ack`."""

    @cached_property
    def fetcher(self) -> Fetcher:
        """Starts on first use, so a channel that only publishes has no threads."""
        transport = self.connection
        transport.open_wake_up()
        return Fetcher(leases_of(self.settings), next(_fetcher_numbers), lambda item: transport.arrived(self, item))

    # Declaring queues.

    def queue_declare(self, queue: str | None = None, passive: bool = False, **options: Any) -> Any:
        """Corvo creates a queue for its first job, so only a passive declaration makes a request, for its size."""
        queue = queue or str(uuid.uuid4())
        if options.get("auto_delete"):
            self.connection.auto_deleted[queue] = bool(options.get("durable"))
        with _connection_errors():
            size = self.client.queue(self._stored_name(queue)).pending if passive else 0
        return virtual.base.queue_declare_ok_t(queue, size, 0)

    def queue_bind(self, queue: str, exchange: str = "", routing_key: str = "", *args: Any, **options: Any) -> None:
        """Remembers the bindings of temporary queues separately, because senders find those on the server."""
        kind = self.typeof(exchange).type
        is_listener = queue in self.connection.auto_deleted and kind != "direct"
        # A durable queue of a topic exchange is meant for tasks, which must not vanish with their worker.
        if exchange.endswith(".pidbox") or (
            is_listener and (kind == "fanout" or not self.connection.auto_deleted[queue])
        ):
            self.connection.temporary[queue] = (exchange, routing_key)
        else:
            super().queue_bind(queue, exchange, routing_key, *args, **options)

    def _stored_name(self, queue: str) -> str:
        is_for_results = queue in self.connection.auto_deleted and queue not in self.state.queue_index
        return broadcasts.results_queue(queue) if is_for_results else queue

    def _purge(self, queue: str) -> int:
        name = self._stored_name(queue)
        with _connection_errors():
            size = self.client.validate_only().clear_queue(name).would_delete or 0
            self.client.clear_queue(name)
        return size

    def after_reply_message_received(self, queue: str) -> None:
        """Deletes the queue for replies. Without the permission to do so, it is left to the workers."""
        with suppress(corvo.CorvoError):
            self.client.with_options(tries=1).destroy_queue(broadcasts.reply_queue(self.connection.temporary[queue][1]))

    # Publishing.

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **_: Any) -> None:
        """Enqueues one job for each queue that the message is routed to, atomically."""
        properties, call = message["properties"], call_of(message)
        properties["delivery_info"].update(exchange=exchange, routing_key=routing_key)
        # A retry must have the same request ID. kombu retries with the same properties, and Celery with the same call.
        request_id = properties.setdefault("delivery_tag", (call and call.request_id) or uuid.uuid4().hex)
        if call:
            call.request_id = request_id
        queues = self._bound_queues(exchange, routing_key, call)
        if not exchange and not call and "correlation_id" in properties:
            queues = [broadcasts.results_queue(routing_key)]
        payload, kind = payload_of(message), self.typeof(exchange).type
        with _connection_errors():
            if not queues and kind == "topic" and not call:
                self.connection.events.send(exchange, payload)
                return
            if not queues and kind == "direct" and not call:
                queues = [broadcasts.reply_queue(routing_key)]
            if not queues and kind != "fanout":
                raise ValueError(
                    f"No queue is bound to the exchange {exchange!r} with the routing key {routing_key!r}. "
                    "Add that queue to task_queues, or name it with the option queue."
                )
            if kind == "fanout":
                queues += broadcasts.listeners(self.client, exchange)
                request_id += hashlib.sha256(repr(queues).encode()).hexdigest()[:8]
            options = options_of(message, call, self.settings)
            if len(queues) == 1:
                self.client.enqueue(queues[0], payload, **{**options, "request_id": request_id})
            else:
                self.client.enqueue_many([corvo.add(one, payload, **options) for one in queues], request_id=request_id)
        if call:
            call.request_id = None

    def _bound_queues(self, exchange: str, routing_key: str, call: TaskCall | None) -> list[str]:
        if exchange and call:  # Other brokers know the bindings that the workers have declared.
            for queue in list(call.app.amqp.queues.values()):
                if queue.name not in self.state.queue_index:
                    queue(self).declare()
        return sorted(self._lookup(exchange, routing_key))

    # Consuming.

    def basic_consume(self, queue: str, no_ack: bool, callback: Any, consumer_tag: str, **_: Any) -> None:
        """Starts to fetch from a queue."""
        name = self._stored_name(queue)
        if binding := self.connection.temporary.get(queue):
            exchange, routing_key = binding
            if self.typeof(exchange).type == "direct":
                name = broadcasts.reply_queue(routing_key)
            else:
                name = broadcasts.listener_queue(exchange)
                try:
                    with _connection_errors():
                        self.fetcher.listen(name)
                except corvo.PermissionDeniedError:
                    if not exchange.endswith(".pidbox") and not self.fetcher.pool:  # A worker keeps its other queues.
                        raise
                    broadcasts.warn_without_permission()
                    return
        elif self.fetcher.pool:
            self._check_scope(name)
        self._consumed[name] = (consumer_tag, queue, callback, no_ack)
        self._update_fetcher()

    def _check_scope(self, queue: str) -> None:
        """Rejects a queue that the API key cannot reach, which would make the fetches for all queues fail."""
        try:
            self.client.validate_only().with_options(tries=1).enqueue(queue, {})
        except corvo.PermissionDeniedError:
            current_app.amqp.queues.deselect(queue)  # Otherwise Celery would ask for it again when it reconnects.
            raise
        except corvo.CorvoError:
            pass  # The queue may be full, for example.

    def basic_cancel(self, consumer_tag: str) -> None:
        """Stops fetching from a consumer's queue."""
        self._consumed = {name: consumer for name, consumer in self._consumed.items() if consumer[0] != consumer_tag}
        self._update_fetcher()

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        """Limits how many jobs the channel has, including those whose tasks are running."""
        self.fetcher.prefetch_count = prefetch_count
        self.fetcher.wake()

    def _update_fetcher(self) -> None:
        if self._pid == os.getpid():
            self.fetcher.use_queues(self._consumed)

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Message | None:
        """Returns a queue's next message, or None if it is empty."""
        with _connection_errors():
            while deliveries := self.fetcher.fetch([self._stored_name(queue)], 1, wait=0):
                if message := self._message(deliveries[0], no_ack):
                    return message
        return None

    def deliver(self, delivery: Delivery) -> bool:
        """Passes a job to its consumer, and returns whether it has done so."""
        if delivery.has_ended or delivery.job.queue not in self._consumed:
            delivery.release(unstarted=True)
            return False
        _, queue, callback, no_ack = self._consumed[delivery.job.queue]
        message = self._message(delivery, no_ack)
        if not message or not self._matches(queue, message.delivery_info.get("routing_key", "")):
            delivery.complete()
            return False
        try:
            callback(message)
        except Exception as error:
            if not self.fetcher.pool or delivery.is_in_pool or isinstance(error, BrokerUnavailableError):
                raise
            # Celery would exit, and the job would then stop one worker after another.
            log.exception("Celery could not accept %s.", delivery.job)
            delivery.fail(f"Celery could not accept the message: {error!r}")
        return True

    def _matches(self, queue: str, routing_key: str) -> bool:
        """Every listener of a topic exchange gets all messages, and applies its own pattern."""
        exchange, pattern = self.connection.temporary.get(queue, ("", ""))
        kind = self.typeof(exchange)
        if kind.type != "topic":
            return True
        return bool(kind.lookup([kind.prepare_bind(queue, exchange, pattern, None)], exchange, routing_key, None))

    def _message(self, delivery: Delivery, no_ack: bool) -> Message | None:
        delivery.is_delivered = True
        try:
            message = Message(delivery, self)
        except Exception as error:  # noqa: BLE001 - the payload can be anything
            delivery.fail(f"The job is not a Celery message, so send it with Celery or move it elsewhere ({error!r}).")
            return None
        if no_ack:
            delivery.complete()
        return message

    def message_to_python(self, raw_message: Message) -> Message:
        """The channel only creates complete messages."""
        return raw_message

    def basic_ack(self, delivery_tag: Delivery, multiple: bool = False) -> None:
        """Completes a job, unless the end of its task decides that."""
        if multiple:
            raise NotImplementedError("Corvo does not support multiple=True. Acknowledge each message.")
        if not delivery_tag.is_in_pool:
            delivery_tag.complete()

    def basic_reject(self, delivery_tag: Delivery, requeue: bool = False) -> None:
        """Releases a job or makes it dead, unless the end of its task decides that."""
        if delivery_tag.is_in_pool:
            return
        if requeue:
            delivery_tag.release()
        elif isinstance(error := sys.exception(), KeyError) and error.args != ("task",):
            # Celery rejects a message while it handles the exception that says why.
            delivery_tag.fail(f"The task {error} is not registered. Make the worker import its module.")
        else:
            delivery_tag.fail(f"Celery has rejected the message: {error!r}" if error else "The message was rejected.")

    def close(self) -> None:
        """Returns the jobs that have not started. A forked process leaves them to its parent."""
        if not self.closed and "fetcher" in vars(self) and self._pid == os.getpid():
            self._consumed = {}
            self.fetcher.close()
        super().close()


class Transport(virtual.Transport):
    """The kombu transport for `corvo://` and `corvos://` URLs."""

    Channel = Channel
    can_parse_url = True
    driver_type = driver_name = "corvo"
    connection_errors = (BrokerUnavailableError,)
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"])
    )

    def __init__(self, client: Any, **options: Any) -> None:
        super().__init__(client, **options)
        self.settings = settings_of(client)
        self.events = broadcasts.Events(shared_client(self.settings))
        self.auto_deleted: dict[str, bool] = {}
        """The queues that were declared with `auto_delete`, and whether they are also durable."""
        self.temporary: dict[str, tuple[str, str]] = {}
        """The exchange and the routing key of each temporary queue."""
        self._inbox: deque[tuple[Channel, Delivery | Exception]] = deque()
        self._wake_up: tuple[socket.socket, socket.socket] | None = None
        self._hub: Any = None

    def driver_version(self) -> str:
        """Returns the SDK's version."""
        return corvo.__version__

    def establish_connection(self) -> Any:
        """Checks that a server responds, so that Celery's settings for connection retries apply."""
        client = shared_client(self.settings)
        with _connection_errors(), suppress(corvo.PermissionDeniedError):
            client.with_options(
                request_timeout=self.client.connect_timeout or None, tries=len(self.settings.urls)
            ).server_info()
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        """Closes all channels."""
        super().close_connection(connection)
        if self._hub and self._wake_up:
            self._hub.remove(self._wake_up[0])
        for end in self._wake_up or ():
            end.close()
        self._wake_up = self._hub = None

    def open_wake_up(self) -> socket.socket:
        """Returns a socket that is readable when jobs have arrived."""
        if not self._wake_up:
            self._wake_up = socket.socketpair()
            self._wake_up[1].setblocking(False)
        return self._wake_up[0]

    def arrived(self, channel: Any, item: Delivery | Exception) -> None:
        """Takes a job or an error from a fetcher's thread."""
        self._inbox.append((channel, item))
        if wake_up := self._wake_up:
            with suppress(OSError):  # A full socket is readable anyway.
                wake_up[1].send(b"!")

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        """Lets the worker's event loop deliver the jobs."""
        self._hub = loop
        loop.add_reader(self.open_wake_up(), self._deliver_arrived, 0)

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        """Delivers all jobs that have arrived, or else waits for one. Raises `TimeoutError` if none comes."""
        until = None if timeout is None else time.monotonic() + timeout
        wait: float | None = 0.0
        while not self._deliver_arrived(wait):
            wait = None if until is None else until - time.monotonic()
            if wait is not None and wait <= 0:
                raise TimeoutError

    def _deliver_arrived(self, wait: float | None) -> bool:
        wake_up, has_delivered = self.open_wake_up(), False
        wake_up.settimeout(wait)
        with suppress(TimeoutError, BlockingIOError):
            wake_up.recv(65_536)
        for _ in range(len(self._inbox)):
            # A solo pool runs its tasks in this loop, and must not start another one during a shutdown.
            if not self._inbox or (self._inbox[0][0].fetcher.pool and is_worker_stopping()):
                break
            channel, item = self._inbox.popleft()
            if isinstance(item, Exception):
                raise item
            channel.fetcher.is_delivering = True
            try:
                has_delivered |= channel.deliver(item)
            finally:
                channel.fetcher.is_delivering = False
                channel.fetcher.wake()
        return has_delivered
