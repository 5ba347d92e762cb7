// A queue of a test, with short forms of the SQS actions on its messages.
import type { Message, ReceiveMessageRequest, SendMessageRequest, SQS } from "@aws-sdk/client-sqs";

let queues = 0;

export class TestQueue {
  constructor(
    readonly sqs: SQS,
    readonly name: string,
    readonly QueueUrl = name,
  ) {}

  /** Creates a queue with a new name. */
  static async create(sqs: SQS, Attributes: Record<string, string> = {}): Promise<TestQueue> {
    const QueueName = `queue-${++queues}${Attributes.FifoQueue ? ".fifo" : ""}`;
    return new TestQueue(sqs, QueueName, (await sqs.createQueue({ QueueName, Attributes })).QueueUrl);
  }

  /** Returns a `RedrivePolicy` with this queue as its target. */
  asTarget(maxReceiveCount: number): string {
    return JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:eu-west-1:000000000000:${this.name}`, maxReceiveCount });
  }

  send(MessageBody = "hello", more: Partial<SendMessageRequest> = {}) {
    return this.sqs.sendMessage({ QueueUrl: this.QueueUrl, MessageBody, ...more });
  }

  async receive(more: Partial<ReceiveMessageRequest> = {}): Promise<Message[]> {
    const request: ReceiveMessageRequest = {
      QueueUrl: this.QueueUrl,
      MaxNumberOfMessages: 10,
      MessageSystemAttributeNames: ["All"],
    };
    return (await this.sqs.receiveMessage({ ...request, ...more })).Messages ?? [];
  }

  async bodies(more: Partial<ReceiveMessageRequest> = {}): Promise<(string | undefined)[]> {
    return (await this.receive(more)).map(({ Body }) => Body);
  }

  delete({ ReceiptHandle }: Message) {
    return this.sqs.deleteMessage({ QueueUrl: this.QueueUrl, ReceiptHandle });
  }

  hide({ ReceiptHandle }: Message, VisibilityTimeout: number) {
    return this.sqs.changeMessageVisibility({ QueueUrl: this.QueueUrl, ReceiptHandle, VisibilityTimeout });
  }

  async attributes(): Promise<Record<string, string>> {
    return (await this.sqs.getQueueAttributes({ QueueUrl: this.QueueUrl, AttributeNames: ["All"] })).Attributes ?? {};
  }
}

export function jobIdOf({ MessageId = "" }: { MessageId?: string }): string {
  return `job_${MessageId.replaceAll("-", "").slice(0, -6)}`;
}
