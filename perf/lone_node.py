"""Figures between a program and the node of its machine, in Python and in C."""
import json
import os
import sys
import typing

import measure
from measure import Context
from node_pair import open_cluster

from local_cluster.programs import DATAPLANE

PROGRAMS = {"c": "api_calls", "python": "api_calls.py"}


def python_twin(build_dir: str) -> str:
    """From the build's own sources: the package needs the library of its own release."""
    with open(f"{build_dir}/meson-info/meson-info.json", encoding="utf-8") as file:
        return os.path.join(json.load(file)["directories"]["source"], "perf", PROGRAMS["python"])


def calls(mode: str, size: int, language: str) -> typing.Callable[[Context], float]:
    """What api_calls measures, or its twin in Python. The node polls on a CPU of its own."""
    def sample(context: Context) -> float:
        with open_cluster(context, DATAPLANE) as cluster:
            cluster.dataplane(cluster.config(
                1, (), ports=[{"kind": "null"}],
                cpu={"idle": "poll", "io": [context.cpus[0]]}))
            command = ([measure.find_program(context, PROGRAMS["c"])] if language == "c" else
                       [sys.executable, python_twin(context.build_dir), "--library",
                        os.path.join(context.build_dir, "dataplane/client/libringroad.so.0")])
            return measure.pick(measure.run_json(
                [*command, mode, "--socket", cluster.path("node-1.sock"), "--size", size,
                 "--seconds", context.seconds], 60, cpu=context.cpus[1]), "value")
    return sample
