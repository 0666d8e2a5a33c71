"""Multiplies two square matrices. Also runs as a script: python3 app.py SIZE"""

import numpy as np


def handler(event: dict) -> dict:
    """The trace of a triangle of ones times its transpose is 1 + 2 + ... + size."""
    size = event.get("size", 100)
    lower = np.tri(size)
    product = lower @ lower.T.copy()
    return {"size": size, "trace": int(product.trace())}


if __name__ == "__main__":
    import json
    import sys

    print(json.dumps(handler({"size": int(sys.argv[1])} if sys.argv[1:] else {})))
