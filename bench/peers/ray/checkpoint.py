"""The job of bench/cases/checkpoints.ts, with the pickle file of Ray's page on actor checkpointing. Reads lines
"FILE BYTES STEPS" and answers each with a line of JSON: the wait for each checkpoint, in milliseconds."""

import json
import os
import pickle
import sys
import time

import numpy
import ray

out = os.fdopen(os.dup(1), "w", buffering=1)
os.dup2(2, 1)  # What Ray itself prints goes to stderr.


@ray.remote
class Model:
    def train(self, path, size, steps):
        weights, waits = numpy.empty(size // 8), []
        for _ in range(steps):
            numpy.random.default_rng().random(out=weights)
            since = time.perf_counter()
            with open(path, "wb") as file:
                pickle.dump({"weights": weights}, file)
            waits.append((time.perf_counter() - since) * 1000)
            time.sleep(1)  # The kernel is still writing the file, which would delay the next checkpoint.
        return waits


ray.init(num_cpus=2, include_dashboard=False, configure_logging=False, log_to_driver=False, _node_ip_address="127.0.0.1")
print(json.dumps({"ray": ray.__version__}), file=out)
for line in sys.stdin:
    path, size, steps = line.split()
    model = Model.remote()
    print(json.dumps(ray.get(model.train.remote(path, int(size), int(steps)))), file=out)
ray.shutdown()
