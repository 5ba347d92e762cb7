// Signs callbacks and notifications with the signature scheme that codeQ clients expect.

import { createHmac } from "node:crypto";

/**
 * Returns the headers of a request to a codeQ client. If there is a secret, they include a signature of the time and
 * the body.
 */
export function signedHeaders(secret: string, body: Buffer, nowMs: number): Record<string, string> {
  const headers = { "Content-Type": "application/json", "User-Agent": "Corvo-Webhooks" };
  if (secret.trim() === "") return headers;
  const time = String(Math.floor(nowMs / 1000));
  const signature = createHmac("sha256", secret).update(`${time}.`).update(body).digest("hex");
  return { ...headers, "X-CodeQ-Timestamp": time, "X-CodeQ-Signature": signature };
}
