// What `send` does with a change whose response was lost.

import { create, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { ErrorDetailSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { isOutcomeUnknown } from "./errors.js";
import { send } from "./send.js";

const lost = new ConnectError("Failed to fetch", Code.Unknown);

function rejection(reason: string, code: Code): ConnectError {
  const error = new ConnectError(reason, code);
  const value = toBinary(ErrorDetailSchema, create(ErrorDetailSchema, { reason }));
  error.details.push({ type: ErrorDetailSchema.typeName, value });
  return error;
}

/** A form whose requests fail with these errors in turn, and then succeed. `press` resolves with the error, if any. */
function form(queue: string, errors: ConnectError[]) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const requestIds = new Set<string>();
  const unary = async (...[, , , , input]: Parameters<Transport["unary"]>) => {
    requestIds.add((input as { requestId: string }).requestId);
    if (errors.length > 0) throw errors.shift();
    return { message: undefined };
  };
  const call = { method: WorkerService.method.enqueue, input: { queue }, command: "" };
  const unanswered = new Map<string, string>();
  async function press(): Promise<unknown> {
    const outcome = send({ unary } as unknown as Transport, call, unanswered).catch((cause: unknown) => cause);
    await vi.runAllTimersAsync();
    return await outcome;
  }
  return { press, requestIds };
}

test.each([
  ["NOT_LEADER", Code.Unavailable],
  ["RATE_LIMITED", Code.ResourceExhausted],
])("a change stays unanswered if its response is lost and the next attempts get %s", async (reason, code) => {
  const { press, requestIds } = form(reason, [lost, rejection(reason, code), rejection(reason, code)]);
  const failure = await press();
  while ((await press()) !== undefined);
  expect(requestIds.size).toBe(1);
  expect(isOutcomeUnknown(failure)).toBe(true);
});

test("any other error is the response to the change", async () => {
  const [invalid, leaderless] = [
    rejection("INVALID_VALUE", Code.InvalidArgument),
    rejection("NOT_LEADER", Code.Unavailable),
  ];
  expect(await form("invalid", [lost, invalid]).press()).toBe(invalid);
  expect(await form("leaderless", [leaderless]).press()).toBe(leaderless);
});
