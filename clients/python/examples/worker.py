#!/usr/bin/env python3
"""A worker that sends the emails of a queue, eight at a time, until SIGTERM or Ctrl-C.

Usage: worker.py [HOST:PORT]
"""

import sys

import andyx
from andyx import blocking


def send(job: andyx.Job) -> None:
    """Returning acknowledges the job. An exception retries it after the queue's back-off."""
    if b"@" not in job.payload:
        raise andyx.Reject("invalid address")
    print(f"sent to {job.payload.decode()}", flush=True)


if __name__ == "__main__":
    with blocking.connect(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:6540") as client:
        client.work("emails", "mailer", send, concurrency=8)
