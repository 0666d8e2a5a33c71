"""Checks documents against a schema before they are stored. Size: documents, some 1.3 KiB of dictionaries each."""
import sys

ADDRESS = {"type": dict, "fields": {"street": {"type": str, "most": 40}, "code": {"type": int, "most": 99999}}}
SCHEMA = {
    "type": dict,
    "fields": {
        "id": {"type": int, "most": 1000000},
        "name": {"type": str, "most": 20},
        "address": ADDRESS,
        "tags": {"type": list, "items": {"type": str, "most": 8}},
    },
}


def errors(value, schema):
    if type(value) is not schema["type"]:
        return 1
    if "fields" in schema:
        fields = schema["fields"]
        return sum([errors(value[name], field) if name in value else 1 for name, field in fields.items()])
    if "items" in schema:
        return sum([errors(item, schema["items"]) for item in value])
    return int((value if schema["type"] is int else len(value)) > schema["most"])


def main(size):
    documents = [
        {
            "id": number,
            "name": f"person {number}",
            "address": {"street": f"{number} Long Street", "code": number * 37 % 101000},
            "tags": [f"tag {number * tag % 1999}" for tag in range(3)],
        }
        for number in range(size)
    ]
    wrong = 0
    for _ in range(max(1, min(20, 9000 // size))):
        wrong += sum([errors(document, SCHEMA) for document in documents])
    print(wrong)


main(int(sys.argv[-1]))
