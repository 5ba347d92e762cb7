// Tests that webhook signatures match those that the libraries of Standard Webhooks verify.

import { expect, test } from "vitest";
import { signatureHeaders } from "./sign.js";

const body = Buffer.from('{"test": 2432232314}');
const signed = (secret: string): Record<string, string> =>
  signatureHeaders(secret, "msg_p5jXN8AQM9LWM0D4loKWxJek", body, 1614265330_999);

test("a secret that the server made signs as the libraries of Standard Webhooks check: their example", () => {
  expect(signed("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")).toMatchObject({
    "webhook-id": "msg_p5jXN8AQM9LWM0D4loKWxJek",
    "webhook-timestamp": "1614265330",
    "webhook-signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
  });
});

test("any other secret is the key as it stands", () => {
  const texts = ["MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "s3cret", "whsec_not base64!", "whsec_"].map(
    (secret) => signed(secret)["webhook-signature"],
  );
  expect(new Set(texts).size).toBe(4);
  expect(texts).not.toContain("v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
  expect(signed("")).not.toHaveProperty("webhook-signature");
});
