import { create, toBinary } from "@bufbuild/protobuf";
import { ApiKeyCommandSchema, EndSessionCommandSchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { DeleteApiKeyRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "../../../test/kit.js";

const laterMs = Date.UTC(2200, 0, 1);
const hashOf = (i: number): string => String(i).padStart(64, "0");
const setKey = (keyHash: string) => ({
  verb: Verb.SET_API_KEY,
  body: toBinary(ApiKeyCommandSchema, create(ApiKeyCommandSchema, { keyHash })),
});
const deleteKey = (keyHash: string) => ({
  verb: Verb.DELETE_API_KEY,
  body: toBinary(DeleteApiKeyRequestSchema, create(DeleteApiKeyRequestSchema, { keyHash })),
});
function signOut(user: string, expiresAtMs = laterMs) {
  const command = { id: Buffer.from("id"), user: Buffer.from(user), expiresAtMs: BigInt(expiresAtMs) };
  return {
    verb: Verb.END_SESSION,
    body: toBinary(EndSessionCommandSchema, create(EndSessionCommandSchema, command)),
  };
}

test("a deleted key leaves no sign-outs, not even one that was on its way", () => {
  const bench = new Bench();
  const [gone, kept] = [hashOf(1), hashOf(2)];
  bench.applyAll([setKey(gone), setKey(kept), signOut(gone), signOut(kept), deleteKey(gone), signOut(gone)]);
  expect([gone, kept].map((user) => bench.engine.signOuts(user).ids.length)).toEqual([0, 1]);
});

test("100,000 sign-outs of keys keep nobody else from signing out", () => {
  const bench = new Bench();
  for (let i = 0; i < 6250; i++) bench.applyAll([setKey(hashOf(i)), ...Array(16).fill(signOut(hashOf(i)))]);
  bench.applyAll([signOut("person"), signOut("person", laterMs + 1)]);
  expect(bench.engine.signOuts("person")).toEqual({ ids: [expect.any(String)], allUntilMs: laterMs });
});

test("a sign-out outlasts a clock that is ahead, and is forgotten when its session's time has been served", () => {
  const bench = new Bench();
  bench.applyAll([signOut("person", bench.nowMs + 1000)]);
  bench.setClock(5000);
  bench.applyAll([signOut("other")]);
  expect(bench.engine.signOuts("person").ids).toHaveLength(1);
  bench.nowMs += 1000;
  bench.applyAll([signOut("other")]);
  expect(bench.engine.signOuts("person").ids).toHaveLength(0);
});
