"""Tests of a handler need no server."""

from payments import Charge
from worker import charge

from corvo.testing import work


async def test_declined_is_not_charged_again() -> None:
    assert (await work(charge, Charge("declined"))).outcome == "discard"


async def test_a_limit_delays_the_next_attempt() -> None:
    done = await work(charge, Charge("busy"))
    assert done.outcome == "retry"
    assert done.error.after == 30
