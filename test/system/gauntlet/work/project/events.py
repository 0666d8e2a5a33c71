"""A handler that connects to the database, and then reports its event's id to the recorder."""
import os
import socket
import xml.dom  # The runtime does not import this package, so its damage fails only the loading of this file.


def address(variable):
    host, port = os.environ[variable].split(":")
    return host, int(port)


def report(text):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as recorder:
        recorder.sendto(text.encode(), address("RECORDER"))


def handler(event, context):
    if os.environ.get("FAILS"):
        report(f"failed {event['id']}")
        raise RuntimeError("this version always fails")
    socket.create_connection(address("DATABASE"), timeout=1).close()
    report(event["id"])
