// Starts a real S3 service on loopback, behind a proxy that a test can break.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import type { TestContext } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { seaweedFs } from "../../deploy/programs.js";
import { freePort, until } from "./nodes.js";

const [accessKey, secretKey] = ["test-access-key", "test-secret-key"];

export const awsEnv = {
  AWS_ACCESS_KEY_ID: accessKey,
  AWS_SECRET_ACCESS_KEY: secretKey,
  AWS_SESSION_TOKEN: "",
  AWS_PROFILE: "",
  AWS_EC2_METADATA_DISABLED: "true",
};

export interface S3Service {
  endpoint: string;
  /** While it is true, requests alternately get the status 503 and lose their connection. */
  isDown: boolean;
  /** If it is true, the next request is carried out but loses its connection. */
  losesNextResponse?: boolean;
}

/** Resolves when the bucket `acme` accepts objects. */
export async function startS3(context: TestContext): Promise<S3Service> {
  const program = await seaweedFs(context);
  const folder = temporaryDirectory();
  const identities = [
    { name: "test", credentials: [{ accessKey, secretKey }], actions: ["Admin", "Read", "Write", "List"] },
  ];
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  const port = await freePort(8);
  const ports = ["s3", "master", "volume", "filer"].flatMap((name, i) => [
    `-${name}.port=${port + 2 * i}`,
    `-${name}.port.grpc=${port + 2 * i + 1}`,
  ]);
  const flags = `-dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=50
    -volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3 -s3.localSocket=s3.sock -s3.port.iceberg=0 -s3.config=s3.json`;
  const child = spawn(program, ["-logdir=.", "server", ...flags.split(/\s+/), ...ports], {
    cwd: folder,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (text) => {
    log = (log + text).slice(-4000);
  });
  const exit = once(child, "exit");
  cleanUps.push(() => child.kill("SIGKILL") && exit);

  const client = new AwsClient({ accessKeyId: accessKey, secretAccessKey: secretKey, service: "s3", retries: 0 });
  const put = (path: string, body?: string) =>
    client.fetch(`http://127.0.0.1:${port}/${path}`, { method: "PUT", body }).catch(() => undefined);
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`SeaweedFS has exited:\n${log}`);
    return (await put("acme")) && (await put("acme/ready", "x".repeat(100_000)))?.ok;
  });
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
