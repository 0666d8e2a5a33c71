"""Runs the tests that `selection.json` selects, in alphabetical order."""

import json
import sys
import time
import unittest
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent


class LiveResult(unittest.TextTestResult):
    """Prints the time of each start, and each failure at once, because a whole run takes minutes."""

    def startTest(self, test: unittest.TestCase) -> None:
        self.stream.write(f"[{time.monotonic():4.0f} s] ")
        super().startTest(test)

    def addError(self, test: unittest.TestCase, error: Any) -> None:
        super().addError(test, error)
        self.stream.writeln(self.errors[-1][1])

    def addFailure(self, test: unittest.TestCase, error: Any) -> None:
        super().addFailure(test, error)
        self.stream.writeln(self.failures[-1][1])


loader = unittest.TestLoader()
selection = json.loads((HERE / "selection.json").read_text())
patterns = selection["patterns"]
loader.testNamePatterns = [f"*{pattern}*" for pattern in patterns] or None
suite = loader.discover(str(HERE), selection["files"])
if suite.countTestCases() == 0:
    sys.exit(f"no test matches {' or '.join(patterns)}")
result = unittest.TextTestRunner(verbosity=2, resultclass=LiveResult).run(suite)
sys.exit(0 if result.wasSuccessful() else 1)
