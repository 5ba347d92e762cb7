"""Handlers with a pattern, and the option `--pattern`. The conformance suite runs such handlers against a server."""

from typing import Any

import pytest

import corvo
from corvo.command import CommandError, _chosen
from corvo.testing import work


@corvo.job(corvo.Pattern("thumbnails.*"))
async def thumbnail(_: Any, job: corvo.Job[Any]) -> str:
    return job.queue


async def test_the_helper_needs_a_matching_queue():
    assert (await work(thumbnail, 1, queue="thumbnails.small")).result == "thumbnails.small"
    with pytest.raises(ValueError, match="pass a queue"):
        await work(thumbnail, 1)


def test_a_pattern_cannot_be_enqueued_or_have_job_options():
    with pytest.raises(ValueError, match="is a pattern"):
        corvo.add(thumbnail, 1)
    with pytest.raises(TypeError, match="where you enqueue"):
        corvo.job(corvo.Pattern("a.*"), max_attempts=2)(lambda: None)


def test_the_command_selects_handlers_by_a_pattern():
    mail, small, other = map(corvo.define_job, ["mail", "thumbnails.small", "other"])
    jobs = [small, thumbnail, other, mail]
    assert _chosen(jobs, ["mail"], [corvo.Pattern("thumbnails.*")]) == [mail, small, thumbnail]
    with pytest.raises(CommandError, match="matches no handler"):
        _chosen(jobs, None, [corvo.Pattern("videos.*")])
