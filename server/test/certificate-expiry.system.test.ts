import { appendFileSync, cpSync, readFileSync } from "node:fs";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Authority, hasOpenssl } from "./certificates.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

test.runIf(hasOpenssl)("the status and the metric show when the certificates that are in use expire", async () => {
  const authority = new Authority(); // It is valid for two days.
  const files = authority.sign("server", 1);
  const clock = new ManualClock();
  const server = await serve({ ...withoutSearch, "tls-cert": files.cert, "tls-key": files.key }, undefined, { clock });
  const read = (path: string) =>
    new Promise<string>((resolve, reject) => {
      get({ host: "127.0.0.1", port: server.port, path, ca: authority.pem, agent: false }, (response) =>
        resolve(text(response)),
      ).on("error", reject);
    });
  const daysLeft = async (): Promise<number> => {
    await server.advance(10_000);
    const expiresMs = Date.parse(JSON.parse(await read("/api/v1/cluster/status")).nodes[0].certificate_expires_at);
    expect(await read("/metrics")).toContain(
      `corvo_tls_certificate_expiry_seconds ${(expiresMs - clock.nowMs()) / 1000}\n`,
    );
    return Math.round((expiresMs - Date.now()) / 86_400_000);
  };
  expect(await daysLeft()).toBe(1);
  const renewed = authority.sign("server", 30);
  cpSync(renewed.cert, files.cert);
  expect(await daysLeft(), "the new certificate is not used without its key").toBe(1);
  cpSync(renewed.key, files.key);
  expect(await daysLeft()).toBe(30);
  appendFileSync(files.cert, readFileSync(authority.ca));
  expect(await daysLeft(), "the chain expires with its first certificate").toBe(2);
});
