"""A Celery application that reports to the recorder. As a program, it queues a job for each id on standard input."""
import os
import sys
import threading
import time
import uuid

if os.environ.get("VERSION") == "broken":
    raise ImportError("this version cannot be imported")

from celery import Celery, signals
from events import handler, report

app = Celery("tasks", broker=os.environ["BROKER"])
app.conf.update(
    task_acks_late=True,
    task_reject_on_worker_lost=True,
    broker_transport_options={"visibility_timeout": 10},
    # A worker that waits for its broker looks healthy to any supervisor, so this one exits.
    broker_connection_retry=False,
    broker_connection_retry_on_startup=False,
    worker_enable_remote_control=False,
)


@app.task(name="job", autoretry_for=(OSError,), max_retries=None, default_retry_delay=2)
def job(id, until):
    """A delayed job takes no time, so that the time to recovery does not depend on the backlog."""
    time.sleep(max(0, until - time.time()))
    handler({"id": id}, None)


@signals.worker_ready.connect
def start_heartbeat(**_):
    def beat(process=uuid.uuid4().hex):
        while True:
            report(f"worker {os.environ['VERSION']} {process}")
            time.sleep(0.25)

    threading.Thread(target=beat, daemon=True).start()


def restore_jobs():
    """Queues the unacknowledged jobs of dead workers again. Workers do the same, but only every 100 s."""
    channel = app.connection().channel()
    while True:
        channel.qos.restore_visible(num=100, interval=1)
        time.sleep(1)


if __name__ == "__main__":
    threading.Thread(target=restore_jobs, daemon=True).start()
    for line in sys.stdin:
        job.delay(line.strip(), time.time() + 0.4)
