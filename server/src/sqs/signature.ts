// Verifies AWS Signature Version 4. AWS's own library brings the URL into its canonical form and derives the signing key.
// Its method `sign` would do the rest too, but at several times the cost, because it hashes asynchronously.

import { createHmac, createSecretKey, hash, type KeyObject, timingSafeEqual } from "node:crypto";
import { SqsError, type SqsExchange } from "@corvo/transport";
import { type AwsAuthorization, secretAccessKeyOf } from "../auth/aws-credentials.js";
import type { Directory } from "../auth/key-directory.js";
import type { Identity } from "../auth/principal.js";

/** As at AWS, the client's clock may differ by this much. So a recorded request can be replayed for this long. */
const skewMsMax = 15 * 60_000;
const service = "sqs";

/** The library takes 10 MB, so it is loaded at the first signed request. */
async function loadLibrary() {
  const { SignatureV4Base, getSigningKey } = await import("@smithy/signature-v4");
  const { Sha256: sha256 } = await import("@smithy/core/checksum");
  class Library extends SignatureV4Base {
    constructor() {
      super({ service, sha256, region: "", credentials: { accessKeyId: "", secretAccessKey: "" } });
    }
    /** Returns the path and the query, on a line each. Nearly all clients use the root. */
    canonicalUrl(url: string): string {
      if (url === "/") return "/\n";
      const request = { method: "POST", protocol: "", hostname: "", headers: {}, ...parseUrl(url) };
      return this.createCanonicalRequest(request, {}, "").split("\n").slice(1, 3).join("\n");
    }
    signingKey(accessKeyId: string, secretAccessKey: string, day: string, region: string): Promise<Uint8Array> {
      return getSigningKey(sha256, { accessKeyId, secretAccessKey }, day, region, service);
    }
  }
  return new Library();
}

export class Signatures {
  private library: Awaited<ReturnType<typeof loadLibrary>> | undefined;
  /** The signing key that each API key has last needed. It lasts for one day and region. */
  private readonly keys = new WeakMap<Identity, { scope: string; secret: KeyObject }>();

  constructor(private readonly directory: Directory) {}

  /** Throws unless somebody with the secret of `identity` has signed this request within the last minutes. */
  async verify(
    { header, url }: Pick<SqsExchange, "header" | "url">,
    body: Uint8Array,
    { accessKeyId, region, signedHeaders, signature }: AwsAuthorization,
    identity: Identity,
    nowMs: number,
  ): Promise<void> {
    const time = header("x-amz-date") ?? "";
    const signedMs = parseTime(time);
    // Without the target, whoever sees a request could send its body to another action, such as `DeleteQueue`.
    if (!signedHeaders.includes("x-amz-target") || signedMs === undefined)
      throw new SqsError("IncompleteSignature", "The signature must cover the headers X-Amz-Target and X-Amz-Date.");

    const library = (this.library ??= await loadLibrary());
    const day = time.slice(0, 8);
    const scope = `${day}/${region}/${service}/aws4_request`;
    let key = this.keys.get(identity);
    if (key?.scope !== scope) {
      const secret = secretAccessKeyOf(this.directory, identity.keyHash, accessKeyId);
      key = { scope, secret: createSecretKey(await library.signingKey(accessKeyId, secret, day, region)) };
      this.keys.set(identity, key);
    }

    let request = `POST\n${library.canonicalUrl(url)}\n`;
    for (const name of signedHeaders) {
      // A client on HTTP/2 can sign the host under its name there.
      const value = header(name === ":authority" ? "host" : name) ?? "";
      request += `${name}:${value.replace(/[ \t]+/g, " ")}\n`;
    }
    request += `\n${signedHeaders.join(";")}\n${hash("sha256", body)}`;
    const signedText = `AWS4-HMAC-SHA256\n${time}\n${scope}\n${hash("sha256", request)}`;
    const expected = createHmac("sha256", key.secret).update(signedText).digest("hex");
    if (!timingSafeEqual(Buffer.from(expected), Buffer.from(signature)))
      throw new SqsError(
        "SignatureDoesNotMatch",
        `The signature does not match the request. Check the secret access key. A proxy must not change the Host header or the path, which arrived as "${header("host")}" and "${url}".`,
      );
    if (Math.abs(nowMs - signedMs) > skewMsMax)
      throw new SqsError(
        "RequestTimeTooSkewed",
        `The request was signed at ${new Date(signedMs).toISOString()}, but the server's time is ${new Date(nowMs).toISOString()}. Correct the clock that is wrong.`,
      );
  }
}

/** Parses a time such as `20270131T120000Z` to Unix milliseconds. */
function parseTime(text: string): number | undefined {
  const parts = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(text);
  return parts ? Date.UTC(+parts[1], +parts[2] - 1, +parts[3], +parts[4], +parts[5], +parts[6]) : undefined;
}

function parseUrl(url: string): { path: string; query?: Record<string, string[]> } {
  const mark = url.indexOf("?");
  if (mark < 0) return { path: url };
  const byName = Map.groupBy(new URLSearchParams(url.slice(mark + 1)), ([name]) => name);
  const entries = byName.entries().map(([name, pairs]) => [name, pairs.map(([, value]) => value)]);
  return { path: url.slice(0, mark), query: Object.fromEntries(entries) };
}
