import os

import corvo
from loads import compute


@corvo.job(os.environ["BENCH_QUEUE"], process=True)
def handler(payload):
    compute(payload)
