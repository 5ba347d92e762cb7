// A stand-in for S3 that keeps its buckets in memory, counts each program's writes, and can fail in several ways.
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";

export const bucketFaults = ["drops all uploads", "drops some uploads", "responds with a page", "is down"] as const;

type Response = [status: number, body?: string | Buffer];

const s3Error = (status: number, code: string): Response => [status, `<Error><Code>${code}</Code></Error>`];

export class Buckets {
  readonly faults = new Map<string, (typeof bucketFaults)[number]>();
  /** The access keys that have changed a bucket. Every program has its own key. */
  readonly writers = new Set<string>();
  /** Is called before each request, which waits for its result. */
  onRequest: ((accessKey: string, url: string) => unknown) | undefined;
  private readonly buckets = new Map<string, Map<string, Buffer>>();
  private uploads = 0;

  private readonly server = createServer(async (request, response) => {
    const upload = await buffer(request).catch(() => undefined);
    if (upload === undefined) return; // The sender was killed.
    const [status, body] = await this.respond(request, upload);
    response.statusCode = status;
    response.end(body);
  });

  /** Resolves to the endpoint. */
  async listen(): Promise<string> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server.close().closeAllConnections();
  }

  /** Replaces a folder with the objects that a bucket has now. A restore from there saves loading the S3 libraries. */
  copy(bucket: string, folder: string): void {
    rmSync(folder, { recursive: true, force: true });
    for (const [key, bytes] of this.buckets.get(bucket) ?? []) {
      mkdirSync(dirname(join(folder, key)), { recursive: true });
      writeFileSync(join(folder, key), bytes);
    }
  }

  private async respond({ method, url, headers }: IncomingMessage, upload: Buffer): Promise<Response> {
    const { pathname, searchParams } = new URL(url!, "http://s3");
    const [, bucket, ...names] = pathname.split("/");
    const key = names.join("/");
    const accessKey = /Credential=([^/]+)/.exec(headers.authorization!)![1];
    await this.onRequest?.(accessKey, url!);

    const fault = this.faults.get(bucket);
    if (fault === "is down") return s3Error(503, "ServiceUnavailable");
    if (fault === "responds with a page") return [200, "<html><body>We will be back soon.</body></html>"];
    const objects = this.buckets.get(bucket) ?? new Map<string, Buffer>();
    this.buckets.set(bucket, objects);
    if (key === "") return [200, listing(objects, searchParams)];
    if (method === "GET") return objects.has(key) ? [200, objects.get(key)] : s3Error(404, "NoSuchKey");
    if (headers["if-none-match"] && objects.has(key)) return s3Error(412, "PreconditionFailed");
    if (method === "DELETE") objects.delete(key);
    else if (fault === "drops all uploads" || (fault === "drops some uploads" && this.uploads++ % 3 === 0))
      return [200];
    else objects.set(key, upload);
    this.writers.add(accessKey);
    return [200];
  }
}

function listing(objects: Map<string, Buffer>, query: URLSearchParams): string {
  const [prefix, after] = [query.get("prefix") ?? "", query.get("start-after") ?? ""];
  const keys = [...objects.keys()].filter((key) => key.startsWith(prefix) && key > after).sort();
  const contents = keys.map((key) => `<Contents><Key>${key}</Key><Size>${objects.get(key)!.length}</Size></Contents>`);
  return `<ListBucketResult><IsTruncated>false</IsTruncated>${contents.join("")}</ListBucketResult>`;
}
