"""Handlers with one habit each. The event is {KIND: KIB}, where KIB is about the size of the data."""

import functools
import json
import random
import zlib

RANDOM = random.Random(1)


@functools.cache
def records(kib: int) -> list[dict[str, object]]:
    return [{"id": 1000 + index, "label": f"item {index}"} for index in range(3 * kib)]


@functools.cache
def text(kib: int) -> bytes:
    return RANDOM.randbytes(512 * kib).hex().encode()


KINDS = {
    "idle": lambda kib: len(text(kib)) + sum(step * step % 7 for step in range(50_000)),
    "compress": lambda kib: len(zlib.compress(text(kib), 1)),
    "json": lambda kib: len(json.loads(json.dumps(records(kib)))),
    "random": lambda kib: sum(len(each["label"]) for each in RANDOM.choices(records(kib), k=6 * kib)),
    "scan": lambda kib: text(kib).find(b"x"),
    "fresh": lambda kib: len(text(kib).upper()),
}


def handler(event: dict[str, int]) -> list[int]:
    return [KINDS[kind](kib) for kind, kib in event.items()]
