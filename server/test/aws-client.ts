// Clients of the AWS SDK for a server of a test. They have an endpoint, a region and credentials, so they look nothing up.
import { SQS, type SQSClientConfig } from "@aws-sdk/client-sqs";
import { admin } from "./auth-server.js";
import { cleanUps } from "./clean-up.js";
import type { Rest } from "./rest.js";

process.env.AWS_EC2_METADATA_DISABLED = "true";

export interface Credentials {
  accessKeyId: string;
  secretAccessKey: string;
}

/** A server without keys accepts these from a local client. */
const anyCredentials: Credentials = { accessKeyId: "any", secretAccessKey: "any" };

/** The client does not retry, so that a test sees the first response. */
export function awsClient(endpoint: string, credentials = anyCredentials, more: SQSClientConfig = {}): SQS {
  const client = new SQS({
    endpoint,
    region: "eu-west-1",
    credentials,
    maxAttempts: 1,
    defaultsMode: "standard",
    ...more,
  });
  cleanUps.push(() => client.destroy());
  return client;
}

/** Creates an API key as the admin, and returns its credentials for SQS. */
export async function sqsKey(rest: Rest, fields: object): Promise<Credentials & { key: string; keyHash: string }> {
  const { api_key: key, key_hash: keyHash } = (await rest.post("auth/keys", { name: "sqs", ...fields }, admin)).json;
  const { json } = await rest.post(`auth/keys/${keyHash}/sqs-credentials`, {}, admin);
  return { accessKeyId: json.access_key_id, secretAccessKey: json.secret_access_key, key, keyHash };
}

/** Sends a message to a new queue, receives it and deletes it. Returns the queue's URL and the body that has arrived. */
export async function roundTrip(
  sqs: SQS,
  QueueName: string,
  MessageBody: string,
): Promise<[url?: string, body?: string]> {
  const { QueueUrl } = await sqs.createQueue({ QueueName });
  await sqs.sendMessage({ QueueUrl, MessageBody });
  const [{ Body, ReceiptHandle }] = (await sqs.receiveMessage({ QueueUrl })).Messages ?? [];
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
  return [QueueUrl, Body];
}

/** Returns the status and the name of the error with which a request fails, or `ok`. */
export function outcomeOf(request: Promise<unknown>): Promise<string> {
  return request.then(
    () => "ok",
    (error) => `${error.$metadata?.httpStatusCode} ${error.name}`,
  );
}
