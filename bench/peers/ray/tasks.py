"""Tasks for three Ray actors, each of which gets its next task when it is free. Every result is checked.
Reads lines "KIND MS", runs tasks of that kind for so long, and answers with their number."""

import json
import os
import sys
import time

import numpy
import ray

WORKERS = 3
BATCH = 1000
FLOATS = 2**18

out = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)  # What Ray itself prints goes to stderr.


def tell(value):
    out.write(json.dumps(value) + "\n")
    out.flush()


def ends_of(data):
    return 0 if data is None else float(data[0]) + float(data[-1])


@ray.remote(num_cpus=0)
class Worker:
    def __init__(self):
        self.megabyte = numpy.zeros(FLOATS, numpy.float32)

    def take(self, n, data=None):
        return n + ends_of(data)

    def take_all(self, numbers):
        return [self.take(n) for n in numbers]

    def give(self, n):
        self.megabyte.fill(n)
        return self.megabyte


def run(ms, submit, holds):
    """`submit(worker, n)` begins task n, and `holds(n, result)` checks it. Returns the number of tasks."""
    until = time.perf_counter() + ms / 1000
    free, running, count = list(workers), {}, 0
    while True:
        while free and time.perf_counter() < until:
            worker = free.pop()
            running[submit(worker, count)] = (worker, count)
            count += 1
        if not running:
            return count
        (ready,), _ = ray.wait(list(running))
        worker, n = running.pop(ready)
        assert holds(n, ray.get(ready)), f"task {n} has a wrong result"
        free.append(worker)


def batch_at(n):
    return list(range(n * BATCH, (n + 1) * BATCH))


def take_distinct(worker, n):
    megabyte.fill(n)
    return worker.take.remote(n, megabyte)


def with_repeated(ms, data):
    return run(ms, lambda worker, n: worker.take.remote(n, data), lambda n, result: result == n + ends_of(repeated))


KINDS = {
    "single": lambda ms: run(ms, lambda worker, n: worker.take.remote(n), lambda n, result: result == n),
    "batches": lambda ms: BATCH
    * run(ms, lambda worker, n: worker.take_all.remote(batch_at(n)), lambda n, result: result == batch_at(n)),
    "distinct": lambda ms: run(ms, take_distinct, lambda n, result: result == 3 * n),
    "repeated": lambda ms: with_repeated(ms, repeated),
    "put": lambda ms: with_repeated(ms, ray.put(repeated)),
    "result": lambda ms: run(ms, lambda worker, n: worker.give.remote(n), lambda n, result: ends_of(result) == 2 * n),
}

megabyte = numpy.zeros(FLOATS, numpy.float32)
repeated = numpy.random.rand(FLOATS).astype(numpy.float32)
ray.init(num_cpus=2, include_dashboard=False, configure_logging=False, log_to_driver=False, _node_ip_address="127.0.0.1")
workers = [Worker.remote() for _ in range(WORKERS)]
ray.get([worker.take.remote(0) for worker in workers])
tell({"ready": True, "ray": ray.__version__})
for line in sys.stdin:
    kind, ms = line.split()
    tell(KINDS[kind](int(ms)))
ray.shutdown()
