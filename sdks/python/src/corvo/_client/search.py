"""The calls of `client.search` that are written by hand, because they take a job filter in a form of their own."""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from typing import Literal, get_args

from corvo.v1 import bulk_pb2, search_pb2 as pb

from .._core.conversions import items, not_empty, one_of, whole, without_none
from .._core.errors import report_damaged
from .._gen.calls_gen import SearchBase
from .._gen.types_gen import (
    BulkPreview,
    BulkResult,
    FoundJob,
    FoundJobs,
    JobFilter,
    decode_bulk_result,
    decode_found_jobs,
    encode_job_filter,
)
from .._gen.words_gen import BulkAction, JobState, Priority

_ALL_JOBS = JobFilter()


class Search(SearchBase):
    """Searches for jobs, changes many jobs at once, and reports on errors and activity. Use it as `client.search`."""

    async def page(
        self,
        filter: JobFilter = _ALL_JOBS,  # noqa: A002
        *,
        sort: str = "",
        order: Literal["asc", "desc"] = "desc",
        limit: int = 50,
        cursor: str = "",
        allow_partial: bool = False,
    ) -> FoundJobs:
        """Returns one page of the jobs that match the filter.

        Args:
            sort: `created_at` (default), `priority`, `started_at`, `completed_at` or `attempt`.
            limit: The page size, 1 to 1,000.
            cursor: The `cursor` from the previous page. Omit it for the first page.
            allow_partial: Lets a search that must read many jobs stop early, instead of failing with `DEADLINE`.
                The page then has `partial` set, and its `cursor` continues the search even if the page has no jobs.
        """
        request = pb.SearchJobsRequest(
            sort=sort, order=order, limit=whole("limit", limit, 1, 1_000), cursor=cursor, allow_partial=allow_partial
        )
        # The request has the conditions of a filter as its own fields, under the same numbers.
        request.MergeFromString(encode_job_filter(filter).SerializeToString())
        return decode_found_jobs(await self._connection.call(request, pb.SearchJobsResponse))

    async def jobs(
        self,
        filter: JobFilter = _ALL_JOBS,  # noqa: A002
        *,
        on_damaged: Callable[[str], object] | None = None,
    ) -> AsyncIterator[FoundJob]:
        """Iterates over all matching jobs, newest first, and loads them page by page, however long that takes.

        If the search needs payloads that are damaged on the server's disk, it first yields all other matches. It then
        passes those jobs' IDs to `on_damaged`, or raises a `DATA_LOST` error if you have not set that.
        """
        damaged: list[str] = []
        cursor: str | None = ""
        while cursor is not None:
            page = await self.page(filter, limit=200, cursor=cursor, allow_partial=True)
            for one in page.jobs:
                yield one
            damaged += page.damaged_job_ids
            cursor = page.cursor
        report_damaged(damaged, on_damaged)

    async def bulk(
        self,
        action: BulkAction,
        which: JobFilter | Sequence[str] | BulkPreview,
        *,
        move_to: str = "",
        priority: Priority | None = None,
        expected_count: int | None = None,
        background: bool = False,
        force: bool = False,
        if_state: Sequence[JobState] | None = None,
        request_id: str | None = None,
    ) -> BulkResult:
        """Applies an action to many jobs. More than 10,000 are processed in the background; see `task`.

        With `validate_only()`, the request is only checked, and `affected` is always 0. Use `preview` to count jobs.

        Args:
            which: The result of `preview`, a list of job IDs, or a filter whose conditions are not None or empty.
            move_to: The target queue for the action `move`.
            priority: The new priority for the action `change_priority`.
            expected_count: The number of jobs that you expect to select, which is required with a filter. The call
                fails with `SCOPE_CHANGED` if the number differs.
            background: True runs the action in the background even if only a few jobs match.
            force: True makes the action `cancel` stop jobs with steps at once. By default their handlers can undo
                their steps first.
            if_state: Skips the listed jobs that are in none of these states. A retry skips completed jobs unless you
                name that state.
        """
        if isinstance(which, Mapping):
            raise TypeError('which must not be a dict; write a filter as corvo.admin.JobFilter(queue="emails")')
        request = bulk_pb2.BulkRequest(
            action=action,
            move_to_queue=move_to,
            force=force,
            if_state=None if if_state is None else items("if_state", not_empty("if_state", if_state)),
            priority=None if priority is None else one_of("priority", priority, get_args(Priority)),
            expected_count=None if expected_count is None else whole("expected_count", expected_count, 0, 2**31 - 1),
            filter=encode_job_filter(without_none(which)) if isinstance(which, JobFilter) else None,
            token=which.token if isinstance(which, BulkPreview) else "",
            job_ids=() if isinstance(which, (JobFilter, BulkPreview)) else items("which", which),
        )
        setattr(request, "async", background)
        return decode_bulk_result(await self._change(request, bulk_pb2.BulkResponse, request_id))
