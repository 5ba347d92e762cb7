"""The Python client and worker for Corvo, a job queue.

@corvo.job("resize", max_attempts=5)
async def resize(task: Resize) -> str: ...

async with corvo.connect() as client, corvo.Worker(client, [resize]):
    print(await client.call(resize, Resize("cat.png", 64)))

The types of the administrative calls, such as `JobFilter` and `QueueInfo`, are in `corvo.admin`.
"""

from . import admin as admin, outbox as outbox
from .attempt import AroundJob as AroundJob, Middleware as Middleware
from .client import Client as Client, connect as connect
from .connection import SDK_VERSION
from .cron import Cron as Cron
from .current import current_job as current_job, current_step as current_step
from .delivery import Job as Job, SyncJob as SyncJob
from .enqueue_calls import Batch as Batch, Callback as Callback, add as add
from .errors import (
    BudgetExceededError as BudgetExceededError,
    CallTimeoutError as CallTimeoutError,
    CorvoError as CorvoError,
    Interrupted as Interrupted,
    InvalidRequestError as InvalidRequestError,
    JobCancelled as JobCancelled,
    JobCancelledError as JobCancelledError,
    JobFailedError as JobFailedError,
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
from .fetched_job import FetchedJob as FetchedJob
from .flow import Collect as Collect, Flow as Flow, LimitReport as LimitReport, Sequence as Sequence, Use as Use
from .job import (
    Enqueued as Enqueued,
    JobDefinition as JobDefinition,
    NewJob as NewJob,
    define_job as define_job,
    job as job,
)
from .job_options import Agent as Agent, EnqueueOptions as EnqueueOptions
from .job_ref import IdempotencyKey as IdempotencyKey, JobRef as JobRef, UniqueJob as UniqueJob
from .jsonable import jsonable as jsonable
from .outcome import (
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
from .pattern import Pattern as Pattern
from .payload import Bytes as Bytes
from .servers import Tls as Tls
from .step_calls import (
    JobSteps as JobSteps,
    OutputEntry as OutputEntry,
    Signalled as Signalled,
    StepInfo as StepInfo,
    UnreadSignal as UnreadSignal,
)
from .steps.calls import Child as Child
from .steps.log_handler import LogHandler as LogHandler
from .steps.results import Approval as Approval, Winner as Winner
from .steps.step_run import StepRun as StepRun, UndoRun as UndoRun
from .steps.sync_calls import SyncChild as SyncChild
from .sync_client import SyncClient as SyncClient, connect_sync as connect_sync
from .types_gen import *  # noqa: F403 (its `__all__` lists only the everyday types, such as `JobInfo`)
from .work_calls import (
    Acked as Acked,
    Committed as Committed,
    FailedAttempt as FailedAttempt,
    Heartbeat as Heartbeat,
    Lease as Lease,
    WorkerFacts as WorkerFacts,
)
from .worker import Worker as Worker
from .worker_options import WorkerEvent as WorkerEvent, log_event as log_event

__version__ = SDK_VERSION
