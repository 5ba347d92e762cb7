// Tests the adapter between Connect services and the transport.

import { create, toBinary } from "@bufbuild/protobuf";
import type { Interceptor, ServiceImpl } from "@connectrpc/connect";
import { AdminService, RestoreRequestSchema, RestoreResponseSchema } from "@corvo/gen/corvo/v1/admin_pb.js";
import { EventService, ListEventsRequestSchema, ListEventsResponseSchema } from "@corvo/gen/corvo/v1/event_pb.js";
import { ManualClock } from "@corvo/protocol";
import type { BidiHandler, Call, Handler, Route, ServerStreamHandler, UnaryHandler } from "@corvo/transport";
import { expect, it, test } from "vitest";
import { decode } from "../util/messages.js";
import type { RpcDeps } from "./deps.js";
import { deriveMethod } from "./derived-methods.js";
import { serviceRoutes } from "./service.js";

function call(): Call & { abort(): void; headersOut: [string, string][] } {
  const headersOut: [string, string][] = [];
  const runs: (() => void)[] = [];
  const one = {
    method: EventService.method.listEvents,
    protocol: "connect" as const,
    header: () => undefined,
    *headers() {},
    addHeader: (name: string, value: string) => void headersOut.push([name, value]),
    addTrailer() {},
    peer: "",
    deadlineMs: undefined,
    aborted: false,
    onAbort: (run: () => void) => void runs.push(run),
    principal: undefined,
    headersOut,
    abort() {
      one.aborted = true;
      for (const run of runs) run();
    },
  };
  return one;
}

function handler<H extends Handler>(routes: Route[], name: string): H {
  return routes.find(({ method }) => method.name === name)!.handler as H;
}

const restore = (impl: ServiceImpl<typeof AdminService>["restore"]): BidiHandler =>
  handler(serviceRoutes(new ManualClock(), AdminService, { restore: impl }), "Restore");
const part = (text: string): Uint8Array =>
  toBinary(RestoreRequestSchema, create(RestoreRequestSchema, { data: Buffer.from(text) }));
const nothing = { send() {}, end() {} };

it("runs interceptors in their order around a method, and sends the headers that it sets", async () => {
  const order: string[] = [];
  const noted =
    (name: string): Interceptor =>
    (next) =>
    async (request) => {
      order.push(name);
      const response = await next(request);
      order.push(`${name} after`);
      return response;
    };
  const implementation: ServiceImpl<typeof EventService> = {
    listEvents({ afterSeq }, context) {
      order.push("method");
      context.responseHeader.set("x-seen", String(afterSeq));
      return { lastSeq: afterSeq + 1n };
    },
  };
  const list = handler<UnaryHandler>(
    serviceRoutes(new ManualClock(), EventService, implementation, [noted("first"), noted("second")]),
    "ListEvents",
  );
  const caller = call();
  const request = toBinary(ListEventsRequestSchema, create(ListEventsRequestSchema, { afterSeq: 7n }));
  expect(decode(ListEventsResponseSchema, await list.handle(caller, request)).lastSeq).toBe(8n);
  expect(order).toEqual(["first", "second", "method", "second after", "first after"]);
  expect(caller.headersOut).toEqual([["x-seen", "7"]]);
  await expect(list.handle(caller, Uint8Array.of(10, 200))).rejects.toMatchObject({
    code: "invalid_argument",
    reason: "INVALID_MESSAGE",
  });
});

it("ends a stream of responses with its call, even while the method waits", async () => {
  let waits = (): void => {};
  const waiting = new Promise<void>((resolve) => {
    waits = resolve;
  });
  const routes = serviceRoutes(new ManualClock(), AdminService, {
    async *backup() {
      yield { data: Buffer.from("one") };
      waits();
      await new Promise(() => {}); // This never resolves.
    },
  });
  const sent: Uint8Array[] = [];
  const caller = call();
  const done = handler<ServerStreamHandler>(routes, "Backup").handle(caller, new Uint8Array(0), {
    send: (message) => void sent.push(message),
    end() {},
  });
  await waiting;
  caller.abort();
  await done;
  expect(sent).toHaveLength(1);
});

it("hands a stream of requests to the method one by one, and answers at its end", async () => {
  const stream = restore(async (requests) => {
    let text = "";
    for await (const { data } of requests) text += Buffer.from(data).toString();
    return { clusterId: text };
  });
  const sent: Uint8Array[] = [];
  const open = stream.open(call(), { send: (message) => void sent.push(Buffer.from(message)), end() {} });
  const reused = part("ab");
  await open.message(reused);
  reused.fill(0); // The transport may overwrite a request once it has been handed over.
  await open.message(part("cd"));
  await open.end();
  expect(sent.map((bytes) => decode(RestoreResponseSchema, bytes).clusterId)).toEqual(["abcd"]);
});

it("reports the error of a method that stops reading its requests", async () => {
  const open = restore(async (requests) => {
    for await (const _ of requests) throw new Error("one restore at a time");
    return {};
  }).open(call(), nothing);
  const rest = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) await open.message(part("x"));
    await open.end();
  };
  await expect(rest()).rejects.toThrow("one restore at a time");
});

it("ends the requests of a method when the caller is gone", async () => {
  let seen: unknown;
  let over = (): void => {};
  const ended = new Promise<void>((resolve) => {
    over = resolve;
  });
  const caller = call();
  const open = restore(async (requests) => {
    try {
      for await (const _ of requests);
    } catch (cause) {
      seen = cause;
    } finally {
      over();
    }
    return {};
  }).open(caller, nothing);
  await open.message(part("x"));
  caller.abort();
  await ended;
  expect(seen).toMatchObject({ code: "canceled" });
});

test("a method that is neither a command nor a query of the engine needs a handler", () => {
  expect(() => deriveMethod({} as RpcDeps, EventService.method.listEvents)).toThrow(
    "Nothing implements the rpc ListEvents",
  );
});
