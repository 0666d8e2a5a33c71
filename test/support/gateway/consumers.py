"""Gives each event on standard input to the library that its line names, and prints the result as a line of JSON."""
import asyncio, base64, json, sys

import flask
from aws_lambda_powertools.event_handler import APIGatewayHttpResolver, APIGatewayRestResolver, Response
from aws_lambda_powertools.shared.cookies import Cookie
from aws_lambda_powertools.utilities.data_classes import api_gateway_authorizer_event as authorizers
from aws_lambda_powertools.utilities.parser import models
from mangum import Mangum
from samcli.local.apigw.event_constructor import construct_v1_event, construct_v2_event_http
from samcli.local.apigw.path_converter import PathConverter
from starlette.applications import Starlette
from starlette.responses import Response as StarletteResponse
from starlette.routing import Route


def powertools(event):
    is_v2 = event.get("version") == "2.0"
    is_url = is_v2 and event["routeKey"] == "$default"
    model = models.APIGatewayProxyEventV2Model if is_v2 else models.APIGatewayProxyEventModel
    (models.LambdaFunctionUrlModel if is_url else model).model_validate(event)
    app = APIGatewayHttpResolver() if is_v2 else APIGatewayRestResolver()

    @app.post("/items/<item>")
    def reverse(item):
        request = app.current_event
        body = base64.b64decode(request.body) if request.is_base64_encoded else request.body.encode()
        seen = [item, request.resolved_query_string_parameters["tag"], request.headers["x-name"]]
        cookies = [Cookie("a", "1", secure=False), Cookie("b", "2", secure=False)]
        return Response(201, "image/png", body[::-1], {"x-seen": json.dumps(seen)}, cookies)

    return app.resolve(event, None)


def authorize(event):
    """Allows GET for all items but one, with Powertools' edition of AWS's authorizer blueprint."""
    if event["type"] == "TOKEN":
        models.ApiGatewayAuthorizerToken.model_validate(event)
    elif event["version"] == "1.0":
        models.ApiGatewayAuthorizerRequest.model_validate(event)
    else:
        models.ApiGatewayAuthorizerRequestV2.model_validate(event)
    arn = authorizers.parse_api_gateway_arn(event.get("methodArn") or event["routeArn"])
    policy = authorizers.APIGatewayAuthorizerResponse(
        "ann", arn.region, arn.aws_account_id, arn.api_id, arn.stage, {"plan": "free"}
    )
    policy.allow_route("GET", "/items/*")
    policy.deny_route("*", "/items/secret")
    return policy.asdict()


async def reverse(request):
    name = request.headers["x-name"].encode("latin-1").decode()
    seen = [request.path_params["item"], request.query_params.getlist("tag"), name]
    response = StarletteResponse((await request.body())[::-1], 201, {"x-seen": json.dumps(seen)}, "image/png")
    response.set_cookie("a", "1")
    response.set_cookie("b", "2")
    return response


def mangum(event):
    return Mangum(Starlette(routes=[Route("/items/{item}", reverse, methods=["POST"])]), "off")(event, None)


def sam(request):
    """The event that `sam local start-api` makes of a request."""
    app = flask.Flask(__name__)
    rule = PathConverter.convert_path_to_flask(request["route"])
    app.add_url_rule(rule, rule, methods=[request["method"]])
    body = base64.b64decode(request["body"])
    with app.test_request_context(request["target"], method=request["method"], headers=request["headers"], data=body):
        if request["payload"] == "1.0":
            return construct_v1_event(flask.request, 80, ["image/png"], "Prod")
        key = f"{request['method']} {request['route']}"
        return construct_v2_event_http(flask.request, 80, ["image/png"], "$default", route_key=key)


asyncio.set_event_loop(asyncio.new_event_loop())
for line in sys.stdin:
    name, value = json.loads(line)
    print(json.dumps({"powertools": powertools, "authorize": authorize, "mangum": mangum, "sam": sam}[name](value)), flush=True)
