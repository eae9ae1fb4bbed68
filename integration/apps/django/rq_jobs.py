"""An RQ worker with its scheduler runs immediate and delayed jobs.
With BACKEND_URL, its maintenance locks must survive a flush."""

import os
import subprocess
import sys
from datetime import timedelta

from redis import Redis
from rq import Queue

URL = os.environ["REDIS_URL"]

queue = Queue(connection=Redis.from_url(URL))
worker = subprocess.Popen([sys.executable, "-m", "rq.cli", "worker", "--with-scheduler", "--url", URL])
try:
    jobs = [queue.enqueue("operator.add", i, 1) for i in range(5)]
    jobs.append(queue.enqueue_in(timedelta(seconds=2), "operator.add", 5, 1))
    assert [job.latest_result(timeout=120).return_value for job in jobs] == [1, 2, 3, 4, 5, 6]
finally:
    worker.terminate()
    worker.wait()

if "BACKEND_URL" in os.environ:
    cleanup_lock = queue.started_job_registry.cleanup_lock_key
    assert queue.acquire_maintenance_lock() and queue.connection.set(cleanup_lock, 1, nx=True, ex=300)
    Redis.from_url(os.environ["BACKEND_URL"]).flushall()
    assert not queue.acquire_maintenance_lock() and queue.connection.exists(cleanup_lock)
