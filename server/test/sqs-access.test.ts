// Who gets through the endpoint for Amazon SQS clients, and how it reports errors. The clients are those of the AWS SDK.
import type { SQS } from "@aws-sdk/client-sqs";
import { Sha256 } from "@smithy/core/checksum";
import { SignatureV4 } from "@smithy/signature-v4";
import { beforeAll, describe, expect, test } from "vitest";
import { admin, as, password } from "./auth-server.js";
import { awsClient, type Credentials, outcomeOf, roundTrip, sqsKey } from "./aws-client.js";
import { serve, type TestServer } from "./harness.js";
import type { Answer } from "./rest.js";
import { apart, oneShard } from "./tenant-layouts.js";

interface Sent {
  path: string;
  headers: Record<string, string>;
  body: string;
}

/** Returns the request that the SDK has signed, without sending it. */
async function signed(sqs: SQS, send: (sqs: SQS) => Promise<unknown>): Promise<Sent> {
  sqs.middlewareStack.add(() => (args) => Promise.reject({ sent: args.request }), {
    step: "deserialize",
    priority: "low",
  });
  const { sent } = (await send(sqs).catch((thrown) => thrown)) as { sent: Omit<Sent, "body"> & { body: Uint8Array } };
  return { ...sent, body: new TextDecoder().decode(sent.body) };
}

const post = ({ rest }: TestServer, { path, body, headers }: Sent): Promise<Answer> => rest.post(path, body, headers);
const typeOf = ({ status, json }: Answer): string => `${status} ${json?.__type?.split("#")[1] ?? "ok"}`;
const target = (action: string) => ({ "x-amz-target": `AmazonSQS.${action}` });

describe("a server without keys", () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await serve();
  });

  test("serves a local client with any credentials, at any path", async () => {
    const [url = "", body] = await roundTrip(awsClient(server.url), "open", "hello");
    expect([new URL(url).origin, body]).toEqual([server.url, "hello"]);
    const atQueue = await server.rest.post(new URL(url).pathname, { QueueName: "open" }, target("GetQueueUrl"));
    expect(atQueue.json).toEqual({ QueueUrl: url });
    expect(atQueue.headers["x-amzn-requestid"]).toBe(atQueue.headers["x-request-id"]);
  });

  test.each([{ origin: "https://evil.example" }, { host: "evil.example" }, { "x-forwarded-for": "192.0.2.1" }])(
    "rejects a request with %o",
    async (headers) => {
      expect(typeOf(await server.rest.post("/", {}, { ...target("ListQueues"), ...headers }))).toBe("403 AccessDenied");
    },
  );

  test("an error has its type, its older code and a request ID", async () => {
    await expect(awsClient(server.url).getQueueUrl({ QueueName: "none" })).rejects.toMatchObject({
      name: "QueueDoesNotExist",
      Code: "AWS.SimpleQueueService.NonExistentQueue",
      Type: "Sender",
      $metadata: { httpStatusCode: 400, requestId: expect.stringMatching(/^\w+-\w+$/) },
    });
    expect((await server.rest.get("metrics")).text).toMatch(/errors_total\{.*route="AmazonSQS.GetQueueUrl"\} 1\n/);
  });

  test.each([
    ["constructor", "{}", "400 InvalidAction"],
    ["ListQueues", "[]", "400 SerializationException"],
    ["ListQueues", "{", "400 SerializationException"],
    ["ListQueues", Buffer.from('{"QueueNamePrefix":"\xff"}', "latin1"), "400 SerializationException"],
    ["ListQueues", `{"a":${"[".repeat(200)}${"]".repeat(200)}}`, "400 SerializationException"],
    ["ListQueues", " ".repeat(9 * 2 ** 20), "400 InvalidParameterValue"],
  ])("rejects the malformed request %#", async (action, body, error) => {
    expect(typeOf(await server.rest.post("/", body, target(action)))).toBe(error);
  });

  test("tells a client of the query protocol to update", async () => {
    const { headers } = await signed(awsClient(server.url), (sqs) => sqs.listQueues({}));
    const old = { authorization: headers.authorization, "content-type": "application/x-www-form-urlencoded" };
    const { status, text } = await server.rest.post("/", "Action=ListQueues&Version=2012-11-05", old);
    expect([status, text]).toEqual([400, expect.stringMatching(/<Message>.*Update the AWS SDK/)]);
  });

  test("a receive whose client has gone takes no message", async () => {
    const sqs = awsClient(server.url);
    const { QueueUrl } = await sqs.createQueue({ QueueName: "left" });
    const waiting = server.rest.post("/", { QueueUrl, WaitTimeSeconds: 20 }, target("ReceiveMessage"));
    await server.whenFetchesWait();
    waiting.abort();
    await expect(waiting).rejects.toThrow("given up");
    await server.whenFetchesWait(0);
  });
});

describe.each([oneShard, apart])("a server with keys, $name", (layout) => {
  let server: TestServer;
  let owner: Credentials;
  let QueueUrl: string;
  const client = async (fields: object): Promise<SQS> => awsClient(server.url, await sqsKey(server.rest, fields));
  const send = (sqs: SQS, url = QueueUrl) => sqs.sendMessage({ QueueUrl: url, MessageBody: "pay 100" });
  const counts = async (queue: string, namespace = "acme") =>
    (await server.rest.post("jobs/search", { queue }, { ...admin, "x-corvo-namespace": namespace })).json.total;

  beforeAll(async () => {
    server = await layout.serve({ "admin-password": password });
    owner = await sqsKey(server.rest, { name: "owner", role: "operator", namespace: "acme" });
    QueueUrl = (await awsClient(server.url, owner).createQueue({ QueueName: "payments" })).QueueUrl ?? "";
  });

  test("serves signed requests, small and large, in the key's namespace", async () => {
    for (const body of ["<é>", "é".repeat(200_000)])
      expect((await roundTrip(awsClient(server.url, owner), "signed", body))[1]).toBe(body);
    await server.idle();
    expect([await counts("signed"), await counts("signed", "umbrella")]).toEqual([2, 0]);
  });

  test("rejects a signed request with one changed byte", async () => {
    const sent = await signed(awsClient(server.url, owner), send);
    const changed = (text: string, at: number) =>
      `${text.slice(0, at)}${text[at] === "1" ? "2" : "1"}${text.slice(at + 1)}`;
    const withHeader = (name: string, at: number) => ({ ...sent.headers, [name]: changed(sent.headers[name], at) });
    const forgeries: Partial<Sent>[] = [
      { body: sent.body.replace("pay 100", "pay 900") },
      { path: "/x" },
      { path: "/?x" },
      { headers: { ...sent.headers, ...target("DeleteQueue") } },
      { headers: withHeader("host", 1) },
      { headers: withHeader("x-amz-date", 14) },
      { headers: withHeader("authorization", sent.headers.authorization.length - 1) },
    ];
    for (const forgery of forgeries)
      expect(typeOf(await post(server, { ...sent, ...forgery }))).toBe("403 SignatureDoesNotMatch");
    const otherId = withHeader("authorization", sent.headers.authorization.indexOf("/") - 1);
    expect(typeOf(await post(server, { ...sent, headers: otherId }))).toBe("403 InvalidClientTokenId");
    expect(typeOf(await post(server, sent))).toBe("200 ok");
  });

  test("a queue's URL has the scheme with which the client has reached a proxy", async () => {
    const sent = await signed(awsClient(server.url, owner), (sqs) => sqs.getQueueUrl({ QueueName: "payments" }));
    const { json } = await post(server, { ...sent, headers: { ...sent.headers, "x-forwarded-proto": "https" } });
    expect(json.QueueUrl).toBe(QueueUrl.replace("http:", "https:"));
  });

  test("rejects a signature that leaves out the action or the body", async () => {
    const sendWith = async (changed: Record<string, string>, ...unsigned: string[]) => {
      const signer = new SignatureV4({ service: "sqs", region: "any", credentials: owner, sha256: Sha256 });
      const headers = { host: `127.0.0.1:${server.port}`, ...target("ListQueues"), ...changed };
      const request = { method: "POST", protocol: "", hostname: "", path: "/", headers, body: "{}" };
      const options = { unsignableHeaders: new Set(unsigned), signingDate: new Date(server.clock.nowMs()) };
      return typeOf(await post(server, { ...request, headers: (await signer.sign(request, options)).headers }));
    };
    expect(await sendWith({})).toBe("200 ok");
    expect(await sendWith({}, "x-amz-target")).toBe("400 IncompleteSignature");
    expect(await sendWith({ "x-amz-content-sha256": "UNSIGNED-PAYLOAD" })).toBe("403 SignatureDoesNotMatch");
  });

  test("accepts nothing but a signature with the secret", async () => {
    const { key, keyHash, accessKeyId } = await sqsKey(server.rest, { role: "admin" });
    for (const secretAccessKey of [key, keyHash, accessKeyId, owner.secretAccessKey])
      expect(await outcomeOf(send(awsClient(server.url, { accessKeyId, secretAccessKey })))).toBe(
        "403 SignatureDoesNotMatch",
      );
    expect(typeOf(await server.rest.post("/", {}, { ...target("ListQueues"), ...as(key) }))).toBe(
      "403 MissingAuthenticationToken",
    );
    const { authorization } = (await signed(awsClient(server.url, owner), send)).headers;
    expect((await server.rest.get("queues", { authorization })).status).not.toBe(200);
  });

  test("rejects a request from a clock that is more than 15 minutes off", async () => {
    const minutesOff = (minutes: number) => {
      const systemClockOffset = server.clock.nowMs() - Date.now() + minutes * 60_000;
      return outcomeOf(send(awsClient(server.url, owner, { systemClockOffset })));
    };
    const skewed = "403 RequestTimeTooSkewed";
    expect(await Promise.all([-16, -14, 14, 16].map(minutesOff))).toEqual([skewed, "ok", "ok", skewed]);
  });

  test("a key has no access outside its queue scope, its namespace or its role", async () => {
    const keys = [
      { role: "operator", namespace: "acme", queue_scope: "mail*" },
      { role: "admin", namespace: "umbrella" },
      { role: "admin" },
    ];
    const before = await awsClient(server.url, owner).getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
    for (const fields of keys) {
      const sqs = await client(fields);
      for (const url of [QueueUrl, QueueUrl.replace("payments", "acme::payments")]) {
        const requests = [
          send(sqs, url),
          sqs.receiveMessage({ QueueUrl: url }),
          sqs.getQueueAttributes({ QueueUrl: url, AttributeNames: ["All"] }),
          sqs.purgeQueue({ QueueUrl: url }),
          sqs.deleteQueue({ QueueUrl: url }),
        ];
        for (const outcome of await Promise.all(requests.map(outcomeOf))) expect(outcome).toMatch(/^40[034] /);
      }
      expect((await sqs.listQueues({})).QueueUrls ?? []).toEqual([]);
    }
    for (const role of ["on-call", "readonly"]) {
      const sqs = await client({ role, namespace: "acme" });
      const outcomes = [send(sqs), sqs.receiveMessage({ QueueUrl }), sqs.getQueueUrl({ QueueName: "payments" })];
      expect(await Promise.all(outcomes.map(outcomeOf))).toEqual(["403 AccessDenied", "403 AccessDenied", "ok"]);
    }
    const worker = await client({ role: "worker", namespace: "acme" });
    expect(await outcomeOf(worker.purgeQueue({ QueueUrl }))).toBe("403 AccessDenied");
    const after = await awsClient(server.url, owner).getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
    expect(after.Attributes).toEqual(before.Attributes);
  });

  test("the credentials follow their key when it changes, expires or is revoked", async () => {
    const fields = { name: "changing", role: "operator", namespace: "acme" };
    const { key, keyHash, ...credentials } = await sqsKey(server.rest, fields);
    const sqs = awsClient(server.url, credentials);
    const update = (change: object) => server.rest.post("auth/keys", { ...fields, key, ...change }, admin);
    await update({ enabled: false });
    expect(await outcomeOf(send(sqs))).toBe("403 InvalidClientTokenId");
    await update({ enabled: true, expires_at: new Date(server.clock.nowMs() + 60_000).toISOString() });
    expect(await outcomeOf(send(sqs))).toBe("ok");
    await server.advance(60_000);
    expect(await outcomeOf(send(sqs))).toBe("403 InvalidClientTokenId");

    await update({ expires_at: "2999-01-01T00:00:00Z" });
    const empty = await sqs.createQueue({ QueueName: "empty" });
    const waiting = outcomeOf(sqs.receiveMessage({ QueueUrl: empty.QueueUrl, WaitTimeSeconds: 20 }));
    await server.whenFetchesWait();
    await server.rest.call("DELETE", "auth/keys", { key_hash: keyHash }, admin);
    expect(await waiting).toBe("403 InvalidClientTokenId");
    await update({});
    expect(await outcomeOf(send(sqs))).toBe("403 InvalidClientTokenId");
  });

  test("a namespace's rate limit throttles, and counts each message of a batch", async () => {
    const sqs = await client({ role: "operator", namespace: "beta" });
    const { QueueUrl } = await sqs.createQueue({ QueueName: "limited" });
    await server.rest.call("PUT", "namespaces/beta/rate-limit", { write_rps: 1, write_burst: 10 }, admin);
    const Entries = Array.from({ length: 10 }, (_, i) => ({ Id: `m${i}`, MessageBody: "x" }));
    expect(await outcomeOf(sqs.sendMessageBatch({ QueueUrl, Entries }))).toBe("ok");
    expect(await outcomeOf(send(sqs, QueueUrl))).toBe("403 RequestThrottled");
  });

  test("changes of queues are audited under the key's name, and no listing has a part of the credentials", async () => {
    const credentials = await sqsKey(server.rest, { name: "audited", role: "operator", namespace: "zeta" });
    const sqs = awsClient(server.url, credentials);
    const [url] = await roundTrip(sqs, "short-lived", "x");
    await sqs.createQueue({ QueueName: "short-lived" });
    await sqs.deleteQueue({ QueueUrl: url });
    await server.idle();
    const records = (await server.rest.get("audit-logs?principal=audited", { ...admin, "x-corvo-namespace": "zeta" }))
      .json;
    expect(records.audit_logs).toMatchObject([{ subject: "short-lived" }, { subject: "short-lived" }]);
    const listings = await Promise.all(["audit-logs", "auth/keys"].map((path) => server.rest.get(path, admin)));
    const shown = [...listings.map(({ text }) => text), ...server.lines].join();
    expect(shown).toContain(`${credentials.keyHash}/sqs-credentials`);
    for (const hidden of [credentials.accessKeyId, credentials.secretAccessKey]) expect(shown).not.toContain(hidden);
  });
});

test("only somebody with all of a key's access gets its credentials, which stay the same, also in a restored server", async () => {
  const server = await serve({ "admin-password": password });
  const permissions = [{ resource: "auth", actions: ["read", "write"] }];
  await server.rest.post("auth/roles", { name: "keys", permissions }, admin);
  const { keyHash, accessKeyId, secretAccessKey } = await sqsKey(server.rest, { role: "operator", namespace: "acme" });
  const askAs = async (fields: object) => {
    const { key } = await sqsKey(server.rest, { role: "admin", namespace: "acme", ...fields });
    return server.rest.post(`auth/keys/${keyHash}/sqs-credentials`, {}, as(key));
  };
  const others = [
    { namespace: "umbrella" },
    { queue_scope: "mail" },
    { expires_at: "2999-01-01T00:00:00Z" },
    { role: "operator" },
    { role: "keys" },
  ];
  expect((await Promise.all(others.map(askAs))).map(({ status }) => status)).toEqual([404, 404, 403, 403, 403]);
  expect((await askAs({})).json).toEqual({ access_key_id: accessKeyId, secret_access_key: secretAccessKey });

  const restored = await serve({ "admin-password": password });
  const backup = await server.rest.get("admin/backup", admin);
  expect((await restored.rest.post("admin/restore", backup.text, admin)).status).toBe(200);
  const sqs = awsClient(restored.url, { accessKeyId, secretAccessKey }, { maxAttempts: 5 });
  expect((await roundTrip(sqs, "restored", "x"))[1]).toBe("x");
});
