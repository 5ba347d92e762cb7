// Keeps a backup's objects in Amazon S3 or a compatible service. The AWS and XML libraries are loaded on first use, so
// a server that does not use S3 never loads them.
import { hash, subtle } from "node:crypto";
import { type Clock, sleepOrAbort } from "@corvo/protocol";
import type { BucketOptions } from "../../config/backup-flags.js";
import { type ListedObject, type ObjectStore, objectBytesLimit } from "../../util/object-store.js";
import { hasMagic } from "./encryption.js";
import { TemporaryFailure } from "./errors.js";
import { withTimeLimit } from "./time-limit.js";

const notFromS3 = "the response does not come from an S3 service, and may be the page of a proxy";
const attemptsMax = 3;
const credentialsMsMax = 20_000;
/** A transfer times out after ten seconds, plus one second for every 128 KB. */
const timeoutMsFor = (bytes: number): number => 10_000 + bytes / 128;

interface S3Request {
  method: string;
  url: string;
  body?: Uint8Array<ArrayBuffer>;
  headers?: Record<string, string>;
}

interface S3Response {
  status: number;
  body: Buffer;
}

interface ListPage {
  Contents?: { Key: string; Size: string }[];
  IsTruncated?: string;
  NextContinuationToken?: string;
}

async function loadLibraries() {
  const { AwsV4Signer } = await import("aws4fetch");
  const { defaultProvider } = await import("@aws-sdk/credential-provider-node");
  const { XMLParser } = await import("fast-xml-parser");
  const xml = new XMLParser({ parseTagValue: false, isArray: (tag) => tag === "Contents" });
  return { AwsV4Signer, credentials: defaultProvider({ ignoreCache: true }), xml };
}

/** Stores objects through signed S3 requests, and retries those that fail temporarily. */
export class S3Store implements ObjectStore {
  private readonly bucketUrl: string;
  /** The prefix of all object keys. It is either empty or ends with a slash. */
  private readonly prefix: string;
  private readonly region: string;
  private loaded: ReturnType<typeof loadLibraries> | undefined;

  constructor(
    { url, endpoint, region }: Pick<BucketOptions, "url" | "endpoint" | "region">,
    private readonly clock: Clock,
    private readonly signal: AbortSignal,
    private readonly pageSize = 1000,
  ) {
    const [bucket, ...folders] = url.slice("s3://".length).split("/").filter(Boolean);
    this.prefix = folders.map((folder) => `${folder}/`).join("");
    this.region = region;
    const amazon = `s3.${region}.amazonaws.com`;
    if (endpoint !== "") this.bucketUrl = `${endpoint.replace(/\/+$/, "")}/${bucket}`;
    // If the bucket's name has dots, it goes into the URL's path instead of the host name, because Amazon's TLS
    // certificate does not cover such host names.
    else this.bucketUrl = bucket.includes(".") ? `https://${amazon}/${bucket}` : `https://${bucket}.${amazon}`;
  }

  async put(path: string, bytes: Uint8Array, ifAbsent = false): Promise<boolean> {
    const body = bytes as Uint8Array<ArrayBuffer>;
    const digest = Buffer.from(await subtle.digest("SHA-256", body)).toString("hex");
    // Buckets with Object Lock require a checksum, and Content-MD5 is the one that all services accept.
    const headers = {
      "x-amz-content-sha256": digest,
      "content-md5": hash("md5", body, "base64"),
      ...(ifAbsent && { "if-none-match": "*" }),
    };
    const request = { method: "PUT", url: this.urlOf(path), body, headers };
    if (await this.send(request, ifAbsent ? "PreconditionFailed" : undefined)) return true;
    // The object already exists, but an earlier attempt of ours may have written it and then lost the response. The
    // write therefore counts as successful if the content is the same.
    const existing = await this.get(path);
    return existing !== undefined && Buffer.compare(existing, bytes) === 0;
  }

  async get(path: string): Promise<Uint8Array | undefined> {
    const body = await this.send({ method: "GET", url: this.urlOf(path) }, "NoSuchKey");
    if (body === undefined || hasMagic(body)) return body;
    // This is either a damaged object, or a proxy's page with status 200. Only the object would be listed with this size.
    const page = await this.listPage(
      new URLSearchParams({ "list-type": "2", "max-keys": "1", prefix: this.prefix + path }),
    );
    if (Number(page.Contents?.[0].Size) !== body.length) throw new TemporaryFailure(notFromS3);
    return body;
  }

  async *list(folder: string, after?: string): AsyncIterable<ListedObject> {
    const prefix = `${this.prefix}${folder}/`;
    const query = new URLSearchParams({ "list-type": "2", "max-keys": String(this.pageSize), prefix });
    if (after !== undefined) query.set("start-after", prefix + after);
    for (;;) {
      const page = await this.listPage(query);
      for (const { Key, Size } of page.Contents ?? []) yield { name: Key.slice(prefix.length), bytes: Number(Size) };
      if (page.IsTruncated === "false") return;
      if (!page.NextContinuationToken) throw new TemporaryFailure(notFromS3);
      query.delete("start-after");
      query.set("continuation-token", page.NextContinuationToken);
    }
  }

  async delete(path: string): Promise<void> {
    await this.send({ method: "DELETE", url: this.urlOf(path) }, "NoSuchKey");
  }

  private async listPage(query: URLSearchParams): Promise<ListPage> {
    const { xml } = await this.libraries;
    const text = String(await this.send({ method: "GET", url: `${this.bucketUrl}?${query}` }));
    if (!text.includes("</ListBucketResult>")) throw new TemporaryFailure(notFromS3);
    return xml.parse(text).ListBucketResult;
  }

  private get libraries(): ReturnType<typeof loadLibraries> {
    return (this.loaded ??= loadLibraries());
  }

  private urlOf(path: string): string {
    return `${this.bucketUrl}/${this.prefix}${path}`;
  }

  /**
   * Sends a request to S3, retrying after temporary failures, and resolves to the response body. If S3 responds with
   * the error code `expected`, it resolves to undefined instead of failing.
   */
  private async send(request: S3Request, expected?: string): Promise<Buffer | undefined> {
    for (let attempt = 1; ; attempt++) {
      const isLast = attempt === attemptsMax;
      const response = await this.sendOnce(request).catch((error: Error) => {
        if (isLast) throw new TemporaryFailure((error.cause instanceof Error && error.cause.message) || error.message);
      });
      if (response) {
        const { status, body } = response;
        // S3 confirms a write or a delete with an empty body.
        if (status < 300 && request.method !== "GET" && body.length > 0) throw new TemporaryFailure(notFromS3);
        if (status < 300) return body;
        const { "if-none-match": condition, ...headers } = request.headers ?? {};
        if (status === 501 && condition) return this.send({ ...request, headers });
        // Only the error code is extracted from the body. The rest is not reported, because it can contain the
        // request's credentials. The body is not parsed as XML, because it may be a proxy's error page.
        const code = /<Code>([\w.]+)<\/Code>/.exec(String(body))?.[1] ?? "";
        if (code === expected) return undefined;
        const isDenied = status === 403 || code === "ExpiredToken";
        if (isDenied) this.loaded = undefined; // The credentials may have been replaced.
        const isTemporary = status >= 500 || [408, 409, 429].includes(status) || code === "RequestTimeout";
        if (isLast || !(isTemporary || (isDenied && attempt === 1)))
          throw new (isTemporary ? TemporaryFailure : Error)(
            `${request.method} failed with status ${status} ${code}`.trim(),
          );
      }
      await sleepOrAbort(this.clock, 100 * attempt ** 2, this.signal);
    }
  }

  private async credentials() {
    const { credentials } = await this.libraries;
    try {
      return await withTimeLimit(credentials(), this.clock, credentialsMsMax, "finding the AWS credentials timed out");
    } catch (cause) {
      // The credentials provider is discarded, because it would otherwise wait for the same stuck request again.
      this.loaded = undefined;
      throw cause;
    }
  }

  private async sendOnce(request: S3Request): Promise<S3Response> {
    const { AwsV4Signer } = await this.libraries;
    const signer = new AwsV4Signer({ ...request, ...(await this.credentials()), service: "s3", region: this.region });
    const { url, headers } = await signer.sign();
    this.signal.throwIfAborted();
    const attempt = new AbortController();
    const abort = (): void => attempt.abort(new Error(`${request.method} timed out`));
    this.signal.addEventListener("abort", abort);
    let cancelTimer = this.clock.after(timeoutMsFor(request.body?.length ?? 0), abort);
    try {
      const response = await fetch(url, { ...request, headers, redirect: "manual", signal: attempt.signal });
      cancelTimer();
      const announced = Number(response.headers.get("content-length") ?? 16 * 1024 ** 2);
      cancelTimer = this.clock.after(timeoutMsFor(Math.min(announced, objectBytesLimit)), abort);
      const chunks: Uint8Array[] = [];
      let bytes = 0;
      for await (const chunk of response.body ?? []) {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > objectBytesLimit) throw new Error(`${url.pathname} is larger than any object that Corvo writes`);
      }
      return { status: response.status, body: Buffer.concat(chunks) };
    } finally {
      cancelTimer();
      this.signal.removeEventListener("abort", abort);
    }
  }
}
