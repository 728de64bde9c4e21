"""The job of bench/cases/training.ts, as the ImmortalActor of Ray's page on actor checkpointing. Reads lines
"DIRECTORY WEIGHTS STEPS CHECKPOINT_EVERY FATAL_STEP STEP_MS" and answers each with a line of JSON."""

import json
import math
import os
import pickle
import sys
import time

import numpy
import ray

out = os.fdopen(os.dup(1), "w", buffering=1)
os.dup2(2, 1)  # What Ray itself prints goes to stderr.


def take_step(weights, step, passes, trace):
    with open(trace, "a") as file:
        file.write(f"{step} {os.getpid()} {time.time()}\n")
    indexes, change = numpy.arange(len(weights), dtype=float), numpy.empty_like(weights)
    for target in range(step, step + passes):
        numpy.subtract(weights, indexes, out=change)
        change -= target
        change *= 0.001
        weights -= change


@ray.remote(max_restarts=-1, max_task_retries=-1)
class Trainer:
    def __init__(self, path, size):
        self.path = path
        if os.path.exists(path):
            with open(path, "rb") as file:
                self.state = pickle.load(file)
        else:
            self.state = {"step": 0, "weights": numpy.zeros(size)}

    def train(self, steps, every, passes, trace):
        state = self.state
        while state["step"] < steps:
            take_step(state["weights"], state["step"], passes, trace)
            state["step"] += 1
            if state["step"] % every == 0:
                with open(self.path, "wb") as file:
                    pickle.dump(state, file)
        return state["weights"].sum()


def plain_loop(size, steps, passes, trace):
    weights, since = numpy.zeros(size), time.perf_counter()
    for step in range(steps):
        take_step(weights, step, passes, trace)
    return weights.sum(), time.perf_counter() - since


def steps_in(trace, least=0):
    """Waits for that many lines. Each has a step, a process and a time."""
    while True:
        with open(trace, "a+") as file:
            file.seek(0)
            lines = file.read().split("\n")[:-1]
        if len(lines) >= least:
            return [(int(step), int(pid), float(at)) for step, pid, at in map(str.split, lines)]
        time.sleep(0.02)


def kill(trace, after):
    """Kills the actor's process when it has begun so many steps. Returns the time and the steps that this costs."""
    before = steps_in(trace, after)
    step, pid, _ = before[-1]
    since = time.time()
    os.kill(pid, 9)
    again, _, at = steps_in(trace, len(before) + 1)[len(before)]
    return (at - since) * 1000, step - again


def measure(directory, size, steps, every, fatal_step, step_ms):
    passes = math.ceil(step_ms / 1000 * every * 20 / plain_loop(size, every, 20, os.devnull)[1])
    total, plain = plain_loop(size, steps, passes, os.devnull)
    actor, trace = Trainer.remote(f"{directory}/calm.pkl", size), f"{directory}/calm"
    ray.get(actor.train.remote(0, every, passes, trace))
    since = time.perf_counter()
    assert ray.get(actor.train.remote(steps, every, passes, trace)) == total
    ratio = (time.perf_counter() - since) / plain

    actor, trace = Trainer.remote(f"{directory}/killed.pkl", size), f"{directory}/killed"
    actor.train.remote(steps, every, passes, trace)
    again_ms, repeated = kill(trace, fatal_step + 1)
    os.remove(f"{directory}/killed.pkl")  # Another machine does not have the file.
    _, repeated_without_disk = kill(trace, fatal_step + 2 + repeated)
    ray.kill(actor)
    return {
        "plain": plain,
        "ratio": ratio,
        "againMs": again_ms,
        "repeated": repeated,
        "repeatedWithoutDisk": repeated_without_disk,
    }


ray.init(num_cpus=2, include_dashboard=False, configure_logging=False, log_to_driver=False, _node_ip_address="127.0.0.1")
print(json.dumps({"ray": ray.__version__}), file=out)
for line in sys.stdin:
    directory, *numbers = line.split()
    print(json.dumps(measure(directory, *map(int, numbers))), file=out)
ray.shutdown()
