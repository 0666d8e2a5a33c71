# /// script
# dependencies = ["numpy", "onnx", "onnxruntime"]
# ///
"""Each step evaluates a perceptron with 8 MiB of random weights in ONNX Runtime, on one thread."""

import time

import numpy
import onnxruntime
from onnx import TensorProto, helper, numpy_helper

LAYERS = 8
WIDTH = 512


def generate_model() -> bytes:
    random = numpy.random.default_rng(1)
    nodes = []
    weights = []
    for layer in range(LAYERS):
        matrix = random.normal(0, (2 / WIDTH) ** 0.5, (WIDTH, WIDTH)).astype("float32")
        weights.append(numpy_helper.from_array(matrix, f"w{layer}"))
        nodes.append(helper.make_node("MatMul", [f"x{layer}", f"w{layer}"], [f"y{layer}"]))
        nodes.append(helper.make_node("Relu", [f"y{layer}"], [f"x{layer + 1}"]))
    first, last = (helper.make_tensor_value_info(f"x{at}", TensorProto.FLOAT, [1, WIDTH]) for at in (0, LAYERS))
    graph = helper.make_graph(nodes, "perceptron", [first], [last], weights)
    return helper.make_model(graph, ir_version=8, opset_imports=[helper.make_opsetid("", 17)]).SerializeToString()


OPTIONS = onnxruntime.SessionOptions()
OPTIONS.intra_op_num_threads = 1
SESSION = onnxruntime.InferenceSession(generate_model(), OPTIONS, providers=["CPUExecutionProvider"])
INPUT = {"x0": numpy.ones((1, WIDTH), "float32")}


def handler(event: dict[str, int]) -> dict[str, float]:
    start = time.perf_counter()
    for _ in range(event["steps"]):
        SESSION.run(None, INPUT)
    return {"ms": 1000 * (time.perf_counter() - start)}
