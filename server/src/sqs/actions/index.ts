// Lists the actions of the Amazon SQS API.

import { SqsError } from "@corvo/transport";
import type { Action } from "../call.js";
import { forBatch, forOneMessage } from "./batch.js";
import { createQueue, deleteQueue, purgeQueue, setQueueAttributes, tagQueue, untagQueue } from "./change-queues.js";
import {
  getQueueAttributes,
  getQueueUrl,
  listDeadLetterSourceQueues,
  listQueues,
  listQueueTags,
} from "./read-queues.js";
import { deletion, visibilityChange } from "./receipts.js";
import { receiveMessage } from "./receive.js";
import { send } from "./send.js";

function unsupported(message: string): Action {
  return () => {
    throw new SqsError("UnsupportedOperation", message);
  };
}

const noPermissions = unsupported("Corvo has no permissions on queues. Give the API key a role and a queue scope.");
const noMoveTasks = unsupported("Corvo has no move tasks. Move the jobs with corvo bulk move, or in the dashboard.");

/** The actions by their names, such as `SendMessage`. */
export const actions: Readonly<Record<string, Action>> = {
  SendMessage: forOneMessage(send),
  SendMessageBatch: forBatch(send),
  ReceiveMessage: receiveMessage,
  DeleteMessage: forOneMessage(deletion),
  DeleteMessageBatch: forBatch(deletion),
  ChangeMessageVisibility: forOneMessage(visibilityChange),
  ChangeMessageVisibilityBatch: forBatch(visibilityChange),

  CreateQueue: createQueue,
  DeleteQueue: deleteQueue,
  PurgeQueue: purgeQueue,
  GetQueueUrl: getQueueUrl,
  ListQueues: listQueues,
  ListDeadLetterSourceQueues: listDeadLetterSourceQueues,
  GetQueueAttributes: getQueueAttributes,
  SetQueueAttributes: setQueueAttributes,
  ListQueueTags: listQueueTags,
  TagQueue: tagQueue,
  UntagQueue: untagQueue,

  AddPermission: noPermissions,
  RemovePermission: noPermissions,
  StartMessageMoveTask: noMoveTasks,
  CancelMessageMoveTask: noMoveTasks,
  ListMessageMoveTasks: noMoveTasks,
};
