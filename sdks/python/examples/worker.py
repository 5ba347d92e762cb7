"""Which errors are worth another try."""

from payments import CardDeclined, Charge, RateLimited, pay

import corvo


def by_type(error: Exception) -> corvo.Outcome | None:
    match error:
        case RateLimited():
            return corvo.Retry(after=error.seconds)
        case CardDeclined():
            return corvo.Discard(str(error))
    return None  # the job's own back-off


@corvo.job("charges", on_error=by_type)
def charge(task: Charge) -> None:  # blocking code: runs in a thread
    pay(task.order)
