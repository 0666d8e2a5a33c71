"""Calls the function "hello" twice: once for its answer, and once without waiting."""

import json
import os
import urllib.request


def invoke(name, event, **headers):
    request = urllib.request.Request(
        f"{os.environ['FSCHED_API']}/functions/{name}/invoke",
        data=json.dumps(event).encode(),
        headers={"Authorization": f"Bearer {os.environ['FSCHED_API_TOKEN']}", **headers},
    )
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.load(response)


def handler(event):
    greeting = invoke("hello", event)
    accepted = invoke("hello", event, Prefer="respond-async")
    return {"greeting": greeting["message"], "run_id": accepted["run_id"]}
