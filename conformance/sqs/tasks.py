"""A Celery application on its SQS transport. As a script, it starts a task, and then uses boto3 directly."""

import json
import os
from typing import Any

import boto3
from celery import Celery, Task

ENDPOINT = os.environ["AWS_ENDPOINT_URL"]

app = Celery("tasks", broker=ENDPOINT.replace("http://", "sqs://"))


@app.task(bind=True, acks_late=True)
def greet(task: Task, name: str) -> None:
    if task.request.retries == 0:
        raise task.retry(countdown=0)
    print(f"Hello {name}, after {task.request.retries} retry")


def use_boto3() -> None:
    sqs = boto3.client("sqs", endpoint_url=ENDPOINT)

    def receive(url: str, wait_seconds: int) -> list[dict[str, Any]]:
        response = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=wait_seconds, MessageAttributeNames=["All"])
        return list(response.get("Messages", []))

    try:
        sqs.get_queue_url(QueueName="boto3")
    except sqs.exceptions.QueueDoesNotExist as error:
        print(error.response["Error"]["Code"])

    dead_letters = sqs.create_queue(QueueName="boto3-dead")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=dead_letters, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 1})
    queue = sqs.create_queue(QueueName="boto3", Attributes={"RedrivePolicy": policy})["QueueUrl"]

    attributes = {"bytes": {"DataType": "Binary", "BinaryValue": b"\x00\xff"}}
    sqs.send_message(QueueUrl=queue, MessageBody='{ "a" :1.0}', MessageAttributes=attributes)
    [message] = receive(queue, 20)
    sqs.change_message_visibility(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=0)
    print("after the last delivery:", receive(queue, 0))

    [message] = receive(dead_letters, 20)
    print("dead letter:", message["Body"], message["MessageAttributes"]["bytes"]["BinaryValue"].hex())


if __name__ == "__main__":
    greet.delay("Zoë")
    use_boto3()
