// Starts a real S3 service on loopback, behind a proxy that a test can break.
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { seaweedFs } from "../../deploy/programs.js";
import { startSeaweedFs } from "../../deploy/seaweedfs.js";

export { awsEnv } from "../../deploy/seaweedfs.js";

export interface S3Service {
  endpoint: string;
  /** While it is true, requests alternately get the status 503 and lose their connection. */
  isDown: boolean;
  /** If it is true, the next request is carried out but loses its connection. */
  losesNextResponse?: boolean;
}

/** Resolves when the bucket `acme` accepts objects. */
export async function startS3(context: TestContext): Promise<S3Service> {
  const { port, ready, stop } = await startSeaweedFs(await seaweedFs(context), temporaryDirectory());
  cleanUps.push(stop);
  await ready;
  return startProxy(port);
}

async function startProxy(port: number): Promise<S3Service> {
  let faults = 0;
  const proxy = createServer((incoming, response) => {
    if (service.isDown) return void (faults++ % 2 === 0 ? response.writeHead(503).end() : response.destroy());
    const { method, url: path, headers } = incoming;
    const forwarded = request({ host: "127.0.0.1", port, method, path, headers, agent: false }, (answer) => {
      if (service.losesNextResponse) response.destroy();
      else answer.pipe(response.writeHead(answer.statusCode!, answer.headers));
      service.losesNextResponse = false;
    });
    response.on("close", () => forwarded.destroy());
    incoming.pipe(forwarded).on("error", () => response.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  cleanUps.push(() => proxy.close().closeAllConnections());
  const service: S3Service = { endpoint: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, isDown: false };
  return service;
}
