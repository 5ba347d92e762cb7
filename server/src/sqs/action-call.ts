// Lets an action of the SQS API call Corvo's methods on behalf of its authenticated caller, and audits what it changes.

import type { DescMethod } from "@bufbuild/protobuf";
import type { Call, SqsExchange } from "@corvo/transport";
import { denied } from "../auth/permissions.js";
import type { Principal } from "../auth/principal.js";
import { type CommandCount, watchChanges } from "../rpc/changes.js";
import type { Action, SqsCall, SqsDeps } from "./call.js";

export class ActionCall implements SqsCall {
  private readonly audited: { call: Call; queue: string | undefined; count: Readonly<CommandCount> }[] = [];

  constructor(
    readonly deps: SqsDeps,
    readonly input: SqsCall["input"],
    readonly region: string,
    private readonly who: Principal,
    private readonly exchange: SqsExchange,
  ) {}

  /** A client that forges these headers misleads only itself, so they need no trusted proxy. */
  get baseUrl(): string {
    const { header } = this.exchange;
    const given = /^https?\b/.exec(header("x-forwarded-proto") ?? "")?.[0];
    return `${given ?? (this.deps.options.tls === undefined ? "http" : "https")}://${header("host") ?? "localhost"}`;
  }

  as(method: DescMethod, { items = 1, queue }: { items?: number; queue?: string } = {}): Call {
    const call = new MethodCall(method, this.who, this.exchange);
    const refusal = this.deps.guard.permit(call, items);
    if (refusal !== undefined) throw refusal;
    if (this.deps.guard.ruleOf(call)?.audited) this.audited.push({ call, queue, count: watchChanges(call) });
    return call;
  }

  may(method: DescMethod): boolean {
    return denied(this.who, this.deps.guard.ruleOf({ method })!) === undefined;
  }

  /**
   * Runs an action, and audits the calls that have changed something. The others are left out, because applications
   * create their queues again at every start.
   */
  async run(name: string, action: Action): Promise<object> {
    const { audit } = this.deps.guard;
    const startedMs = audit.clock.monotonicMs();
    let status = 500;
    try {
      const response = await action(this);
      status = 200;
      return response;
    } finally {
      for (const { call, queue, count } of this.audited) {
        const details = { subject: queue, decision: `Amazon SQS ${name}` };
        if (count.commands > 0) await audit.add(this.who, call, status, startedMs, details);
      }
    }
  }
}

/** A call of one of Corvo's methods within an SQS request. SQS clients would not read its response headers. */
class MethodCall implements Call {
  readonly protocol = "connect";
  readonly deadlineMs = undefined;

  constructor(
    readonly method: DescMethod,
    public principal: unknown,
    private readonly exchange: SqsExchange,
  ) {}

  get peer(): string {
    return this.exchange.peer;
  }
  get aborted(): boolean {
    return this.exchange.aborted;
  }
  onAbort(run: () => void): void {
    this.exchange.onAbort(run);
  }
  header(name: string): string | undefined {
    return this.exchange.header(name);
  }
  headers(): ReturnType<Call["headers"]> {
    return this.exchange.headers();
  }
  addHeader(): void {}
  addTrailer(): void {}
}
