// The credentials with which clients of Amazon SQS use an API key. A signature can only be checked with its secret, and
// the server has only the hashes of keys, so such a client gets a secret of its own, which every node can derive.

import { randomInt } from "node:crypto";
import type { Directory } from "./key-directory.js";

/** What a request's `Authorization` header says under AWS Signature Version 4. */
export interface AwsAuthorization {
  readonly accessKeyId: string;
  readonly region: string;
  readonly service: string;
  readonly signedHeaders: readonly string[];
  /** 64 hexadecimal digits. */
  readonly signature: string;
}

const authorizationPattern =
  /^AWS4-HMAC-SHA256 Credential=([^/]*)\/\d{8}\/([^/]{0,64})\/([^/]+)\/aws4_request, ?SignedHeaders=([^,\s]+), ?Signature=([0-9a-f]{64})$/;

/** Returns undefined if the header is missing or has another form. */
export function awsAuthorizationOf(header: (name: string) => string | undefined): AwsAuthorization | undefined {
  const match = authorizationPattern.exec(header("authorization") ?? "");
  if (match === null) return undefined;
  const [, accessKeyId, region, service, signedHeaders, signature] = match;
  return { accessKeyId, region, service, signedHeaders: signedHeaders.split(";"), signature };
}

const idAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/** The ID has 100 random bits, because a node spends memory on a request that has it before it can check the signature. */
export function newAccessKeyId(): string {
  return `CORVO${Array.from({ length: 20 }, () => idAlphabet[randomInt(idAlphabet.length)]).join("")}`;
}

/** The text has spaces, so no API key can have the secret as its hash. See `Directory.mac`. */
export function secretAccessKeyOf(directory: Directory, keyHash: string, accessKeyId: string): string {
  return directory.mac(`secret access key ${keyHash} ${accessKeyId}`).subarray(0, 20).toString("hex");
}
