// Tells the users of old AWS SDKs, which speak the query protocol of SQS, to update them.

import type { ServerResponse } from "node:http";
import type { NodeRequest, NodeResponse } from "@corvo/transport";
import { awsAuthorizationOf } from "../auth/aws-credentials.js";
import { headerOf } from "../auth/credential.js";

const advice =
  "Corvo serves only the JSON protocol of Amazon SQS, and this client uses the older query protocol. Update the AWS SDK or the SQS client to a version from 2024 or later.";

/** These clients show the message only if it is in XML. */
const body = `<?xml version="1.0"?><ErrorResponse><Error><Type>Sender</Type><Code>AWS.SimpleQueueService.UnsupportedOperation</Code><Message>${advice}</Message></Error></ErrorResponse>`;

/** Rejects a request that is signed for SQS although it is not in the JSON protocol. Returns whether it did. */
export function refuseQueryProtocol(req: NodeRequest, res: NodeResponse): boolean {
  if (awsAuthorizationOf(headerOf(req))?.service !== "sqs") return false;
  (res as ServerResponse).writeHead(400, { "content-type": "text/xml" }).end(body);
  return true;
}
