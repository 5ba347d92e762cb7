"""The Python client and worker for Corvo, a job queue.

```python
@corvo.job("resize", max_attempts=5)
async def resize(task: Resize) -> str: ...

async with corvo.connect() as client, corvo.Worker(client, [resize]):
    print(await client.call(resize, Resize("cat.png", 64)))
```

The types of the administrative calls, such as `JobFilter` and `QueueInfo`, are in `corvo.admin`.
"""

from . import admin as admin, outbox as outbox
from ._client.client import Client as Client, connect as connect
from ._client.enqueue_calls import Batch as Batch, Callback as Callback, add as add
from ._client.finished import JobFailedError as JobFailedError
from ._client.step_calls import (
    JobSteps as JobSteps,
    OutputEntry as OutputEntry,
    Signalled as Signalled,
    StepInfo as StepInfo,
    StepUndo as StepUndo,
    UnreadSignal as UnreadSignal,
)
from ._client.sync_client import SyncClient as SyncClient, connect_sync as connect_sync
from ._client.work_calls import (
    Acked as Acked,
    Committed as Committed,
    FailedAttempt as FailedAttempt,
    Heartbeat as Heartbeat,
    Lease as Lease,
    WorkerFacts as WorkerFacts,
)
from ._core.codecs import (
    Codec as Codec,
    CodecContext as CodecContext,
    Encoded as Encoded,
    encryption as encryption,
    offload as offload,
)
from ._core.enqueued import Enqueued as Enqueued
from ._core.errors import (
    BudgetExceededError as BudgetExceededError,
    CallTimeoutError as CallTimeoutError,
    CorvoError as CorvoError,
    Interrupted as Interrupted,
    InvalidRequestError as InvalidRequestError,
    JobCancelledError as JobCancelledError,
    NotFoundError as NotFoundError,
    OutOfSpaceError as OutOfSpaceError,
    OverloadedError as OverloadedError,
    PayloadTooLargeError as PayloadTooLargeError,
    PermissionDeniedError as PermissionDeniedError,
    QuotaExceededError as QuotaExceededError,
    RequestIdReusedError as RequestIdReusedError,
    SoftTimeLimitError as SoftTimeLimitError,
    StaleFenceError as StaleFenceError,
    StaleHoldError as StaleHoldError,
    StepFailed as StepFailed,
    UnauthenticatedError as UnauthenticatedError,
    UnavailableError as UnavailableError,
    WrongStateError as WrongStateError,
)
from ._core.payload import Bytes as Bytes
from ._gen.flow_types import Flow as Flow, Sequence as Sequence, Use as Use
from ._gen.types_gen import *  # noqa: F403 (its `__all__` lists only the everyday types, such as `JobInfo`)
from ._gen.words_gen import *  # noqa: F403
from ._jobs.cron import Cron as Cron
from ._jobs.fetched_job_gen import FetchedJob as FetchedJob
from ._jobs.flow import Collect as Collect, LimitReport as LimitReport
from ._jobs.job import JobDefinition as JobDefinition, NewJob as NewJob, define_job as define_job
from ._jobs.job_options_gen import *  # noqa: F403
from ._jobs.jsonable import jsonable as jsonable
from ._jobs.outcome import (
    Cancel as Cancel,
    Continue as Continue,
    Discard as Discard,
    Done as Done,
    Hold as Hold,
    Outcome as Outcome,
    RateLimited as RateLimited,
    Release as Release,
    Retry as Retry,
    Snooze as Snooze,
    Usage as Usage,
)
from ._jobs.pattern import Pattern as Pattern
from ._transport.connection import SDK_VERSION
from ._transport.servers import Tls as Tls
from ._worker.attempt import AroundJob as AroundJob, Middleware as Middleware
from ._worker.current import current_job as current_job, current_step as current_step
from ._worker.delivery import Job as Job, SyncJob as SyncJob
from ._worker.handler import job as job
from ._worker.worker import Worker as Worker
from ._worker.worker_options import WorkerEvent as WorkerEvent, log_event as log_event
from .steps.calls import Child as Child, SyncChild as SyncChild
from .steps.log_handler import LogHandler as LogHandler
from .steps.results import Approval as Approval, Undo as Undo, Winner as Winner
from .steps.step_run import StepRun as StepRun

__version__ = SDK_VERSION
