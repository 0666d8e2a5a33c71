"""Handlers that use Powertools as they would on Lambda. Each prints what it has parsed."""

from aws_lambda_powertools.utilities.batch import BatchProcessor, EventType, process_partial_response
from aws_lambda_powertools.utilities.data_classes import EventBridgeEvent, KafkaEvent, S3Event
from aws_lambda_powertools.utilities.parser import event_parser, models

processor = BatchProcessor(EventType.SQS, model=models.SqsRecordModel)


def halve(record):
    print("parsed", int(record.body) // 2, "in delivery", record.attributes.ApproximateReceiveCount)


def batch(event, context):
    return process_partial_response(event, halve, processor, context)


# moto leaves out fields that the parser's models of S3 and EventBridge require.
def s3(event, context):
    print("parsed", S3Event(event).object_key)


@event_parser(model=models.SnsModel)
def sns(event, context):
    print("parsed", event.Records[0].Sns.Message)


def eventbridge(event, context):
    print("parsed", EventBridgeEvent(event).detail["word"])


def kafka(event, context):
    for record, [parsed] in zip(KafkaEvent(event).records, models.KafkaSelfManagedEventModel(**event).records.values()):
        print("parsed", record.json_value["word"], record.decoded_headers["tag"].decode(), parsed.key.decode())
