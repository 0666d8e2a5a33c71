"""Makes one boto3 call, or signs one request, per line of JSON on standard input."""

import json
import sys
from typing import Any

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

REGION = "eu-west-1"


def call(endpoint: str, key: list[str], operation: str, arguments: dict[str, Any], config: dict[str, Any]) -> Any:
    if operation == "sign":
        request = AWSRequest(url=endpoint, **arguments)
        SigV4Auth(Credentials(*key), "lambda", REGION).add_auth(request)
        return dict(request.headers)
    client = boto3.client(
        "lambda",
        REGION,
        endpoint_url=endpoint,
        aws_access_key_id=key[0],
        aws_secret_access_key=key[1],
        config=Config(**config),
    )
    try:
        response = getattr(client, operation)(**arguments)
    except ClientError as error:
        return error.response
    return {**response, "Payload": json.loads(response["Payload"].read() or "null")}


for line in sys.stdin:
    print(json.dumps(call(**json.loads(line))), flush=True)
