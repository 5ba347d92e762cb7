"""The administrative calls that need more than the generated code in calls_gen.py provides.

Each class extends the generated class of its group. Searches and schedules have modules of their own.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields

from corvo.v1 import batch_pb2, budget_pb2

from .._core.conversions import items, queue_name
from .._gen.calls_gen import AccessBase, BatchesBase, BudgetsBase
from .._gen.types_gen import BudgetInfo, Identity, Permission, decode_budget_info
from .._gen.words_gen import OnExceed
from .._transport.connection import Connection
from .enqueue_calls import Callback, callback_fields


@dataclass(frozen=True, slots=True)
class CallerIdentity(Identity):
    """Your identity, with a shortcut for checking your permissions."""

    def may(self, method: str) -> bool:
        """Returns whether you may call a method of the API, for example `JobService/CancelJob`."""
        return any(one.allowed and one.method == f"/corvo.v1.{method}" for one in self.capabilities)


class Access(AccessBase):
    """Manages API keys, roles and namespaces, and reads the audit log. Use it as `client.access`."""

    async def who_am_i(self) -> CallerIdentity:
        """Returns your identity and tells you which methods you may call."""
        identity = await super().who_am_i()
        return CallerIdentity(*(getattr(identity, field.name) for field in fields(identity)))

    async def set_role(
        self,
        name: str,
        permissions: Mapping[str, Sequence[str]] | Sequence[Permission],
        *,
        request_id: str | None = None,
    ) -> None:
        """Creates a custom role, or replaces the permissions of an existing role.

        Args:
            permissions: The allowed actions for each kind of resource, such as `{"jobs": ["read", "retry"]}`. You can
                also pass the `permissions` of a `Role`.
        """
        if isinstance(permissions, Mapping):
            permissions = [Permission(kind, list(items("actions", actions))) for kind, actions in permissions.items()]
        await super().set_role(name, permissions, request_id=request_id)


class Batches(BatchesBase):
    """Creates batches, and reads batches, chains, dependencies and child jobs. Use it as `client.batches`."""

    _connection: Connection

    async def create(self, callback: Callback | None = None, *, request_id: str | None = None) -> str:
        """Creates an open batch and returns its ID.

        Enqueue jobs with that ID as `batch_id`, and then call `seal`. When the batch is sealed and all its jobs have
        finished, the server enqueues `callback`. If you already know all the jobs, use `client.enqueue_batch`.
        """
        request = batch_pb2.CreateBatchRequest(**callback_fields(callback))
        return (await self._change(request, batch_pb2.CreateBatchResponse, request_id)).batch_id


class Budgets(BudgetsBase):
    """Manages spending limits, and reports token usage and cost. Use it as `client.budgets`."""

    async def set(
        self,
        *,
        queue: str | None = None,
        tag: str | None = None,
        daily_usd: float | None = None,
        per_job_usd: float | None = None,
        remove_daily_usd: bool = False,
        remove_per_job_usd: bool = False,
        on_exceed: OnExceed | None = None,
        all_namespaces: bool = False,
        request_id: str | None = None,
    ) -> BudgetInfo:
        """Creates or updates a budget. An update keeps the settings that you omit.

        If you raise a limit, the jobs that it was holding can run again.

        Args:
            queue, tag: The queue, or the tag as `key:value`, whose jobs the budget covers. The default is all jobs.
            daily_usd, per_job_usd: The limits in US dollars per UTC day and per job. A new budget needs at least one.
            remove_daily_usd, remove_per_job_usd: Removes one of the two limits.
            on_exceed: Whether exceeding the budget holds jobs (the default), rejects requests, or only emits an event.
            all_namespaces: Makes all namespaces share a global or tag budget. Only the server's admin can do this.
        """
        scope, target = _scope(queue, tag)
        request = budget_pb2.SetBudgetRequest(
            scope=scope,
            target=target,
            daily_usd=daily_usd,
            per_job_usd=per_job_usd,
            remove_daily_usd=remove_daily_usd,
            remove_per_job_usd=remove_per_job_usd,
            on_exceed=on_exceed,
            all_namespaces=all_namespaces,
        )
        return decode_budget_info((await self._change(request, budget_pb2.SetBudgetResponse, request_id)).budget)

    async def delete(
        self,
        *,
        queue: str | None = None,
        tag: str | None = None,
        all_namespaces: bool = False,
        request_id: str | None = None,
    ) -> None:
        """Deletes a budget and releases the jobs that it was holding. It succeeds even if the budget does not exist."""
        scope, target = _scope(queue, tag)
        request = budget_pb2.DeleteBudgetRequest(scope=scope, target=target, all_namespaces=all_namespaces)
        await self._change(request, budget_pb2.DeleteBudgetResponse, request_id)


def _scope(queue: str | None, tag: str | None) -> tuple[str, str]:
    if queue is not None and tag is not None:
        raise ValueError("a budget applies to either a queue or a tag; pass only one of them")
    if queue is not None:
        return "queue", queue_name(queue)
    return ("tag", tag) if tag is not None else ("global", "*")
