// Verifies AWS Signature Version 4, by signing the request again with AWS's own library.

import { hash, timingSafeEqual } from "node:crypto";
import { SqsError, type SqsExchange } from "@corvo/transport";
import type { AwsAuthorization } from "../auth/aws-credentials.js";

/** As at AWS, the client's clock may differ by this much. So a recorded request can be replayed for this long. */
const skewMsMax = 15 * 60_000;

const loadLibrary = () => Promise.all([import("@smithy/signature-v4"), import("@smithy/core/checksum")]);
/** The library takes 10 MB, so it is loaded at the first signed request. */
let library: Awaited<ReturnType<typeof loadLibrary>> | undefined;

/** Throws unless the owner of `secretAccessKey` has signed this request within the last minutes. */
export async function verifySignature(
  { header, url }: Pick<SqsExchange, "header" | "url">,
  body: Uint8Array,
  { accessKeyId, region, signedHeaders, signature }: AwsAuthorization,
  secretAccessKey: string,
  nowMs: number,
): Promise<void> {
  const signingDate = parseDate(header("x-amz-date") ?? "");
  // Otherwise, whoever sees a request could send its body to another action, such as `DeleteQueue`.
  if (!signedHeaders.includes("x-amz-target") || signingDate === undefined)
    throw new SqsError("IncompleteSignature", "The signature must cover the headers X-Amz-Target and X-Amz-Date.");

  // A client on HTTP/2 can sign the host under its name there.
  const headers = Object.fromEntries(
    signedHeaders.map((name) => [name, header(name === ":authority" ? "host" : name) ?? ""]),
  );
  // The library would take the client's word for the body's hash.
  if ("x-amz-content-sha256" in headers) headers["x-amz-content-sha256"] = hash("sha256", body);
  const [path, search] = url.split(/\?(.*)/);
  const parameters = new URLSearchParams(search);
  const query = Object.fromEntries([...parameters.keys()].map((name) => [name, parameters.getAll(name)]));

  const [{ SignatureV4 }, { Sha256 }] = (library ??= await loadLibrary());
  const credentials = { accessKeyId, secretAccessKey };
  const signer = new SignatureV4({ service: "sqs", region, credentials, sha256: Sha256, applyChecksum: false });
  const request = { method: "POST", protocol: "", hostname: "", path, query, headers, body };
  const signed = await signer.sign(request, { signingDate, signableHeaders: new Set(signedHeaders) });
  const expected = signed.headers.authorization.slice(-signature.length);
  if (!timingSafeEqual(Buffer.from(expected), Buffer.from(signature)))
    throw new SqsError(
      "SignatureDoesNotMatch",
      `The signature does not match the request. Check the secret access key. A proxy must pass on the Host header and the path unchanged, and the server got ${header("host")}${path}.`,
    );
  if (Math.abs(nowMs - signingDate.getTime()) > skewMsMax)
    throw new SqsError(
      "RequestTimeTooSkewed",
      `The request was signed at ${signingDate.toISOString()}, but the server's time is ${new Date(nowMs).toISOString()}. Correct the clock that is wrong.`,
    );
}

/** Parses a time such as `20270131T120000Z`. */
function parseDate(text: string): Date | undefined {
  const parts = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(text);
  const date = parts && new Date(`${parts[1]}-${parts[2]}-${parts[3]}T${parts[4]}:${parts[5]}:${parts[6]}Z`);
  return date === null || Number.isNaN(date.getTime()) ? undefined : date;
}
