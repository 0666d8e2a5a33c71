"""The neighbour's handler. It logs `lines` lines, and returns about `bytes` bytes of short strings."""

ITEM = '"abcdefgh",'


def handler(event):
    order = event.get("queryStringParameters") or event
    for number in range(int(order.get("lines", 0))):
        print(f"{number:06} " + "handled an order. " * 5)
    count = int(order.get("bytes", 0)) // len(ITEM) + 1
    if "rawPath" in event:
        return {"statusCode": 200, "body": ITEM * count}
    return ["abcdefgh"] * count
