"""Runs a Celery task for each line of input; see e2e/libraries_events_workloads_test.go.

The worker imports this module too. Each process uses its URL for the broker and the results.
"""

import contextlib
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import celery
from celery.result import AsyncResult

JOBS_AT_ONCE = 2
URL = os.environ["PRODUCER_URL" if __name__ == "__main__" else "WORKER_URL"]

app = celery.Celery("jobs", broker=URL, backend=URL)


@app.task(name="echo")
def echo(job: str) -> str:
    return job


def report(*words: object) -> None:
    os.write(sys.stdout.fileno(), (" ".join(map(str, words)) + "\n").encode())


def fetch(result: AsyncResult) -> bool:
    """Waits for a result, and reports if it was stored without waking its subscriber."""
    try:
        with contextlib.suppress(celery.exceptions.TimeoutError):
            result.get(timeout=3)
            return True
        if result.ready():
            report("error", "missed result")
    except Exception as error:  # noqa: BLE001  (the test compares every kind)
        report("error", error)
    return False


def run(job: str) -> None:
    try:
        result = echo.delay(job)
    except Exception as error:  # noqa: BLE001  (the test compares every kind)
        report("rejected", job, error)
        return
    report("accepted", job)
    while not fetch(result):
        time.sleep(0.1)
    report("done", result.result)


if __name__ == "__main__":
    with ThreadPoolExecutor(JOBS_AT_ONCE) as threads:
        for line in sys.stdin:
            threads.submit(run, line.strip())
