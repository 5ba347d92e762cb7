"""Corvo as Celery's broker. Install it with `pip install 'corvo-sdk[celery]'`.

```python
app = Celery("shop", broker="corvo://localhost:8080")
corvo.celery.install(app)
```

Use `corvos://` for TLS, and separate the nodes of a cluster with semicolons. The API key comes from `CORVO_API_KEY`,
or from the URL, as in `corvo://:KEY@localhost:8080`. `broker_transport_options` accepts these options:

- `lease`: How many seconds pass until Corvo notices that a worker has died, 3 to 86,400. Default: 60.
- `timeout`: For how many seconds a request is retried, before Celery's own retries begin. Default: 10.
- `namespace`: The namespace to work in. Default: `CORVO_NAMESPACE`, or else the API key's namespace.
- `priority_order`: With `"rabbitmq"`, 9 is the highest priority, and with `"redis"`, 0 is. Until you set it, sending
  a priority above 0 raises `ImproperlyConfigured`.
- `queue_order_strategy`: With `"priority"`, a worker serves a queue only when the queues before it are empty.
  Default: `"round_robin"`.

A misspelling of one of these raises `ImproperlyConfigured`. Another broker's option is ignored with a warning.
"""

from typing import Any

from celery import signals
from celery.worker.consumer import Mingle
from kombu.transport import TRANSPORT_ALIASES

from .control import Control
from .messages import Sender
from .worker import TrackTasks, with_mixin

__all__ = ["install"]

TRANSPORT_ALIASES.update(corvo="corvo.celery.transport:Transport", corvos="corvo.celery.transport:Transport")
Mingle.compatible_transports.add("corvo")  # A starting worker then learns the revocations from the others.


def install(app: Any) -> None:
    """Prepares a Celery application for `corvo://` URLs. It changes nothing while the application has another broker.

    A task can then have the option `corvo_flow`, which is a `corvo.Flow`, or a function that gets the task's arguments
    and returns one. Sending the task raises `ValueError` if that flow has a sequence.
    """
    app.amqp_cls = with_mixin(Sender, app.amqp_cls)
    if amqp := vars(app).get("amqp"):  # An instance that is already in use knows the application's queues, so it stays.
        amqp.__class__ = app.amqp_cls
        vars(amqp).pop("send_task_message", None)
    app.steps["consumer"].add(TrackTasks)
    app.control_cls = with_mixin(Control, app.control_cls)
    vars(app).pop("control", None)  # Celery has cached an instance if the application has already used it.


def _install_in_worker(sender: Any, **_: Any) -> None:
    """Without `install`, a worker would complete a job as soon as its task starts."""
    install(sender.app)


signals.worker_init.connect(_install_in_worker)
