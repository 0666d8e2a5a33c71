"""Gives `logging` the root handler that it has on Lambda."""

from __future__ import annotations

import os
import sys
import time

from fsched_call import CurrentCall

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

FORMAT = "[%(levelname)s]\t%(asctime)s.%(msecs)03dZ\t%(aws_request_id)s\t%(message)s\n"
LEVELS = {"TRACE": 10, "DEBUG": 10, "INFO": 20, "WARN": 30, "WARNING": 30, "ERROR": 40, "FATAL": 50, "CRITICAL": 50}


def configure(logging: Any) -> None:
    class LambdaLoggerHandler(logging.Handler):
        def emit(self, record: Any) -> None:
            try:
                text = self.format(record)
                sys.stderr.write(text if text.endswith("\n") else f"{text}\n")
            except Exception:
                self.handleError(record)

    def add_request(record: Any) -> bool:
        record.aws_request_id, record.tenant_id = CurrentCall.request_id() or "", None
        return True

    handler = LambdaLoggerHandler()
    logging.Formatter.converter = time.gmtime
    handler.setFormatter(logging.Formatter(FORMAT, "%Y-%m-%dT%H:%M:%S"))
    handler.addFilter(add_request)
    logging.root.addHandler(handler)
    level = LEVELS.get(os.environ.get("AWS_LAMBDA_LOG_LEVEL", "").upper())
    if level:
        logging.root.setLevel(level)
    basic_config = logging.basicConfig

    def configure_level(**options: Any) -> None:
        """With a root handler, `basicConfig` does nothing, and a function would lose the records that it asked for."""
        if options.get("level") is not None and not level and logging.root.handlers == [handler]:
            logging.root.setLevel(options["level"])
        basic_config(**options)

    logging.basicConfig = configure_level
