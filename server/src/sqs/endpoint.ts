// Serves the requests of Amazon SQS clients: it authenticates the caller, reads the request, runs the action in the
// caller's shard, and reports the outcome.

import type { Clock } from "@corvo/protocol";
import {
  type Budget,
  type BufferedRequest,
  type BufferedResponse,
  type NodeRequest,
  type NodeResponse,
  type OnError,
  RpcError,
  SqsError,
  SqsExchange,
  sqsActionOf,
  type TransportLimits,
  toSqsError,
} from "@corvo/transport";
import { awsAuthorizationOf } from "../auth/aws-credentials.js";
import { confined } from "../auth/principal.js";
import type { ForwardRules } from "../forwarding/forward-rules.js";
import type { Metrics } from "../monitoring/metrics/metrics.js";
import type { NamespaceShards } from "../shards/namespaces.js";
import { detach } from "../util/uncaught.js";
import { ActionCall } from "./action-call.js";
import type { Action, SqsDeps } from "./call.js";
import { Signatures } from "./signature.js";

interface EndpointDeps {
  readonly actions: Readonly<Record<string, Action>>;
  readonly shards: readonly SqsDeps[];
  readonly namespaces: NamespaceShards;
  readonly rules: ForwardRules;
  readonly metrics: Metrics;
  readonly clock: Clock;
  readonly limits: TransportLimits;
  readonly budget: Budget;
  readonly onError: OnError;
}

export class SqsEndpoint {
  private readonly signatures: Signatures;

  constructor(private readonly deps: EndpointDeps) {
    this.signatures = new Signatures(deps.shards[0].guard.directory);
  }

  /** Serves a request if it comes from an SQS client. Returns whether it did. */
  serve(req: NodeRequest | BufferedRequest, res: NodeResponse | BufferedResponse): boolean {
    const { method: verb = "", url = "", headers: header } = req;
    const name = sqsActionOf(verb, header);
    if (name === undefined || !this.deps.rules.isSqs({ verb, path: url.split("?", 1)[0], header })) return false;
    detach("serving an SQS request", this.respond(name, new SqsExchange(this.deps, req, res)));
    return true;
  }

  private async respond(name: string, exchange: SqsExchange): Promise<void> {
    const { actions, clock, metrics, onError } = this.deps;
    const startedMs = clock.monotonicMs();
    const route = `AmazonSQS.${Object.hasOwn(actions, name) ? name : "unknown"}`;
    metrics.inProgress(1);
    try {
      exchange.end(await this.run(name, exchange));
    } catch (thrown) {
      const error = toSqsError(thrown);
      if (error.cause !== undefined) onError(error.cause, route, exchange.requestId);
      if (thrown instanceof RpcError && thrown.reason === "RATE_LIMITED") metrics.throttled("POST", route);
      exchange.end(error);
    } finally {
      metrics.inProgress(-1);
      metrics.requestEnded("POST", route, exchange.status, clock.monotonicMs() - startedMs);
    }
  }

  private async run(name: string, exchange: SqsExchange): Promise<object> {
    const { actions, shards, namespaces, clock } = this.deps;
    const [{ guard }] = shards;
    const authorization = awsAuthorizationOf(exchange.header);
    const claimed = guard.claimedBy(exchange.header, exchange.peer, authorization);
    if (claimed instanceof RpcError) throw authorization === undefined && !guard.directory.open ? notSigned() : claimed;
    const body = await exchange.read(claimed);
    if (claimed.identity.credential !== "none") {
      if (authorization === undefined) throw notSigned();
      await this.signatures.verify(exchange, body, authorization, claimed.identity, clock.nowMs());
    }

    if (!Object.hasOwn(actions, name))
      throw new SqsError("InvalidAction", `Amazon SQS has no action ${JSON.stringify(name.slice(0, 100))}.`);
    const input = SqsExchange.parse(body);
    const who = await namespaces.withShard(claimed);
    if (who instanceof RpcError) throw who;
    const deps = shards[namespaces.shardOfCaller(who)];
    const region = authorization?.region || "us-east-1";
    // Even an admin of the whole server sees only the queues of its own namespace.
    return new ActionCall(deps, input, region, confined(who), exchange).run(name, actions[name]);
  }
}

function notSigned(): SqsError {
  return new SqsError(
    "MissingAuthenticationToken",
    "Sign the request with AWS Signature Version 4. Get the credentials for an API key with: corvo key sqs NAME",
  );
}
