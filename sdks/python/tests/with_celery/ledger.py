"""The Celery application of conformance/test/cluster/celery.proof.test.ts. Its tasks record their starts and ends.

`python -m ledger COUNT` sends that many tasks, of which every second one has `acks_late`.
"""

import os
import sys
import time
import warnings
from pathlib import Path

from celery import Celery

import corvo.celery

warnings.filterwarnings("ignore", ".*superuser privileges")
app = Celery("ledger", broker=os.environ["BROKER"], broker_transport_options={"lease": 5}, worker_proc_alive_timeout=60)
corvo.celery.install(app)


def pay(number: int) -> None:
    with Path(os.environ["LEDGER"]).open("a", buffering=1) as ledger:
        ledger.write(f"start {number}\n")
        time.sleep(0.02)
        ledger.write(f"end {number}\n")


early, late = app.task(name="early")(pay), app.task(name="late", acks_late=True)(pay)

if __name__ == "__main__":
    for number in range(int(sys.argv[1])):
        (late if number % 2 else early).apply_async([number], task_id=str(number))
