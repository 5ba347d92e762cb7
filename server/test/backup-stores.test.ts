// How a backup copes with stores that lack a feature or reject a request.
import { hash } from "node:crypto";
import { promises, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { ManualClock } from "@corvo/protocol";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Bucket } from "../src/backup/continuous/bucket.js";
import { TestBucket } from "./backup-bucket.js";
import { temporaryDirectory } from "./harness.js";

let credentials: string;
const setAccessKey = (id: string) =>
  writeFileSync(credentials, `[test]\naws_access_key_id=${id}\naws_secret_access_key=secret\n`);

beforeEach(() => {
  credentials = join(temporaryDirectory(), "credentials");
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", credentials).stubEnv("AWS_PROFILE", "test");
  setAccessKey("OLD");
});

afterEach(() => {
  vi.unstubAllEnvs().unstubAllGlobals().restoreAllMocks();
  syncBuiltinESMExports();
});

/** Returns a bucket whose pauses take no time. */
function bucketAt(url: string): Bucket {
  const clock = new ManualClock();
  const after = clock.after.bind(clock);
  clock.after = (ms, run) => {
    if (ms < 10_000) setImmediate(() => clock.jump(ms));
    return after(ms, run);
  };
  return new Bucket({ ...new TestBucket().options, url, region: "test", store: undefined }, clock);
}

function s3With(respond: (headers: Headers, url: URL, body: Uint8Array) => Response): Bucket {
  vi.stubGlobal("fetch", async (url: URL, { headers, body }: { headers: Headers; body: Uint8Array }) =>
    respond(headers, url, body),
  );
  return bucketAt("s3://test");
}

const failure = (status: number, code: string) => new Response(`<Error><Code>${code}</Code></Error>`, { status });

test("a service that rejects conditional writes still accepts objects", async () => {
  const bucket = s3With((headers) => (headers.has("if-none-match") ? failure(501, "NotImplemented") : new Response()));
  expect(await bucket.hasConditionalWrites()).toBe(false);
});

test("every write has Content-MD5, which a bucket with Object Lock requires", async () => {
  const bucket = s3With((headers, _url, body) =>
    headers.get("content-md5") === hash("md5", body, "base64") ? new Response() : failure(400, "InvalidRequest"),
  );
  expect([await bucket.putJson("x", {}), await bucket.putJson("y", {}, true)]).toEqual([true, true]);
});

test("a proxy's page with status 200 is neither a stored, a damaged nor a deleted object, nor a listing", async () => {
  const page = "<html><body><p>We will be back soon.<br></body></html>";
  const bucket = s3With(() => new Response(page, { headers: { etag: '"1"' } }));
  for (const request of [
    () => bucket.putJson("x", {}),
    () => bucket.get("x"),
    () => bucket.list("x"),
    () => bucket.delete(["x"]),
  ])
    await expect(request()).rejects.toThrow("does not come from an S3 service");

  const listingWith = (bytes: number) =>
    s3With((_headers, { search }) => {
      const listing = `<ListBucketResult><Contents><Key>x</Key><Size>${bytes}</Size></Contents></ListBucketResult>`;
      return new Response(search ? listing : page);
    });
  await expect(listingWith(500).get("x")).rejects.toThrow("does not come from an S3 service");
  await expect(listingWith(page.length).get("x")).rejects.toThrow("has been changed");
});

test("a folder without hard links still accepts objects", async () => {
  vi.spyOn(promises, "link").mockRejectedValue(Object.assign(new Error("no links"), { code: "EPERM" }));
  syncBuiltinESMExports();
  const bucket = bucketAt(`file://${temporaryDirectory()}`);
  expect([await bucket.hasConditionalWrites(), await bucket.getJson("write-test")]).toEqual([false, {}]);
});

test.each([
  [503, "SlowDown"],
  [400, "RequestTimeout"],
])("%i %s is retried briefly, or for a minute by a patient bucket", async (status, code) => {
  const respond = vi.fn(() => failure(status, code));
  const bucket = s3With(respond);
  await expect(bucket.get("x")).rejects.toThrow(code);
  expect(respond).toHaveBeenCalledTimes(3);
  bucket.isPatient = true;
  await expect(bucket.get("x")).rejects.toThrow(code);
  expect(respond.mock.calls.length).toBeGreaterThan(50);
});

test.each([
  [403, "InvalidAccessKeyId"],
  [400, "ExpiredToken"],
])("credentials are read again after %i %s", async (status, code) => {
  const bucket = s3With((headers) => {
    setAccessKey("NEW");
    return headers.get("authorization")!.includes("NEW") ? new Response() : failure(status, code);
  });
  expect(await bucket.putJson("x", {})).toBe(true);
});

test("a listing that is out of order is an error", async () => {
  const store = new TestBucket();
  store.list = async function* () {
    for (const name of "ba") yield { name, bytes: 1 };
  };
  await expect(store.restore()).rejects.toThrow("in the order of their names");
});
