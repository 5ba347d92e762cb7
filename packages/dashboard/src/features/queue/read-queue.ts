// Reads a queue when the user begins to edit it. The polled list of queues has no versions, and can be seconds old.
import { createClient } from "@connectrpc/connect";
import { type Queue, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { transport } from "../../api/transport.js";
import { showError } from "../../components/act.js";

/** Shows the error and resolves with undefined if the request fails. */
export async function readQueue(name: string): Promise<Queue | undefined> {
  try {
    return (await createClient(QueueService, transport).getQueue({ name })).queue;
  } catch (cause) {
    showError(cause);
    return undefined;
  }
}
