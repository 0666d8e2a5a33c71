"""Makes one boto3 call, or signs one request, per line of JSON on standard input.

The operation is a method of the client, "wait NAME", "paginate NAME", "sign", or "model" for the route and errors of
each operation. {"$zip": {PATH: TEXT}} stands for an archive.
"""

import functools
import io
import json
import sys
import zipfile
from typing import Any

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

REGION = "eu-west-1"


def decode(value: dict[str, Any]) -> Any:
    if "$zip" not in value:
        return value
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as writer:
        for path, text in value["$zip"].items():
            writer.writestr(zipfile.ZipInfo(path), text)
    return archive.getvalue()


@functools.cache
def client_for(service: str, endpoint: str, key_id: str, secret: str, config: str) -> Any:
    return boto3.client(
        service,
        REGION,
        endpoint_url=endpoint,
        aws_access_key_id=key_id,
        aws_secret_access_key=secret,
        config=Config(**json.loads(config)),
    )


def call(endpoint: str, key: list[str], operation: str, arguments: dict[str, Any], config: dict[str, Any]) -> Any:
    if operation == "sign":
        request = AWSRequest(url=endpoint, **arguments)
        SigV4Auth(Credentials(*key), "lambda", REGION).add_auth(request)
        return dict(request.headers)
    client = client_for("sts" if operation == "get_caller_identity" else "lambda", endpoint, *key, json.dumps(config))
    if operation == "model":
        model = client.meta.service_model
        return {
            each.name: {**each.http, "errors": {e.name: e.metadata["error"]["httpStatusCode"] for e in each.error_shapes}}
            for each in map(model.operation_model, model.operation_names)
        }
    kind, _, name = operation.rpartition(" ")
    try:
        if kind == "wait":
            return client.get_waiter(name).wait(**arguments) or {}
        if kind == "paginate":
            return list(client.get_paginator(name).paginate(**arguments))
        response = getattr(client, name)(**arguments)
    except ClientError as error:
        return error.response
    if "Payload" in response:
        response["Payload"] = json.loads(response["Payload"].read() or "null")
    if "EventStream" in response:
        response["EventStream"] = list(response["EventStream"])
        for event in response["EventStream"]:
            if "PayloadChunk" in event:
                event["PayloadChunk"]["Payload"] = event["PayloadChunk"]["Payload"].decode("latin-1")
    return response


for line in sys.stdin:
    print(json.dumps(call(**json.loads(line, object_hook=decode)), default=str), flush=True)
