// Runs the applications in examples/ with the commands that their guides show. The tests of the Python SDK run the
// applications for FastAPI and Django.
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import * as python from "../../sdks/python/environment.mjs";
import { cleanUpFromHere } from "../../server/test/clean-up.js";
import { serveInRealTime, temporaryDirectory } from "../../server/test/harness.js";
import { available } from "../../tools/testing/available.js";
import { installCorvo } from "../corvo-command.js";
import { works } from "../deploy/programs.js";
import { awsEnv, startS3 } from "../test/cluster/seaweedfs.js";
import { signIn, withAuthentication } from "./keys.js";
import { type Block, readPage, root } from "./pages.js";
import { writeGoModule } from "./programs.js";
import { Terminal } from "./terminal.js";

const { installPackages } = await import(`${root}tools/lib.mjs`);

const guide = (name: string): string => `docs/frameworks/${name}.md`;
const example = (name: string): string => `${root}examples/${name}`;

test.each(["express", "nestjs", "nextjs", "fastapi", "django", "go-net-http", "ai-sdk"])(
  "the guide for %s shows its example's files",
  (name) => {
    const files = readPage(guide(name)).blocks.filter(({ mode }) => mode === "file");
    expect(files).not.toEqual([]);
    for (const { file, code } of files) expect(code, file).toBe(readFileSync(join(example(name), file!), "utf8"));
  },
);

async function unusedPort(): Promise<number> {
  const server = createServer().listen(0);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  await once(socket, "connect");
  socket.destroy();
  return true;
}

async function startServer(): Promise<string> {
  const server = await serveInRealTime({ "read-view": "false", ...withAuthentication });
  onTestFinished(server.stop);
  return server.url;
}

/** Opens a terminal in the folder, and starts a Corvo server. An unused port stands in for the application's port 3000. */
async function openTerminal(page: string, folder: string, env = process.env) {
  const bin = temporaryDirectory();
  await installCorvo(join(bin, "corvo"));
  const port = await unusedPort();
  const url = await startServer();
  const terminal = new Terminal(page, folder, {
    ...env,
    PATH: [bin, `${root}node_modules/.bin`, env.PATH].join(":"),
    XDG_CONFIG_HOME: bin,
    XDG_STATE_HOME: bin,
    CORVO_SERVER: url,
    PORT: String(port),
    NO_COLOR: "1",
    NEXT_TELEMETRY_DISABLED: "1",
  });
  async function runBlock(block: Block): Promise<void> {
    if (block.code.includes("localhost:3000")) await expect.poll(() => isListening(port)).toBe(true);
    const credentials = await signIn(url, block.introduction);
    await terminal.run(block, credentials + block.code.replaceAll("localhost:3000", `127.0.0.1:${port}`));
  }
  const run = (code: string, output?: string, mode: Block["mode"] = "run"): Promise<void> =>
    runBlock({ language: "sh", line: 0, mode, code, output });
  return {
    run,
    async followPage(): Promise<void> {
      for (const block of readPage(page).blocks) if (block.mode !== "file") await runBlock(block);
    },
    /** A status endpoint must reveal neither unknown jobs nor the jobs of other queues. */
    expectOtherJobsHidden: (path: string): Promise<void> =>
      run(
        `for id in nothing $(corvo enqueue private '{}' -o name); do
          curl -si -o /dev/null -w '%{http_code}\\n' "localhost:3000${path}/$id"
        done`,
        "404\n404",
      ),
  };
}

test("the Express application works as its guide says, and all TypeScript examples have correct types", async () => {
  await installPackages("install the packages of the Express example", example("express"));
  const terminal = await openTerminal(guide("express"), example("express"));
  await terminal.run("tsc -p ..");
  await terminal.followPage();
  await terminal.expectOtherJobsHidden("/invoices");
});

test("the NestJS application builds with the packed SDK, and works as its guide says", async () => {
  const folder = temporaryDirectory();
  cpSync(example("nestjs"), folder, { recursive: true });
  const { packSdk } = await import(`${root}tools/pack/npm.mjs`);
  await packSdk(folder, 0);
  const terminal = await openTerminal(guide("nestjs"), folder);
  await terminal.run("npm install --ignore-scripts --prefer-offline ./*.tgz");
  await terminal.followPage();
  await terminal.run("corvo schedule list", "NAME...\ninvoices.count...");
  await terminal.expectOtherJobsHidden("/invoices");
});

/** Serves the route handlers without Next.js, whose installation and build are too slow for an ordinary run. */
const routeServer = `
import { createServer } from "node:http";
import { POST } from "./app/api/subscriptions/route.ts";
import { GET } from "./app/api/subscriptions/[id]/route.ts";
createServer(async (incoming, outgoing) => {
  const { method, headers, url } = incoming;
  const body = method === "POST" ? incoming : undefined;
  const request = new Request("http://localhost" + url, { method, headers, body, duplex: "half" });
  const response = await (body ? POST : GET)(request, { params: Promise.resolve({ id: url.split("/").at(-1) }) });
  outgoing.writeHead(response.status).end(await response.text());
}).listen(process.env.PORT);`;

test("the route handlers of the Next.js application work as its guide says", async () => {
  const terminal = await openTerminal(guide("nextjs"), example("nextjs"));
  await terminal.run(`node --input-type=module -e '${routeServer}'`, undefined, "background");
  await terminal.followPage();
  await terminal.expectOtherJobsHidden("/api/subscriptions");
});

test("the Next.js application builds with the packed SDK, and works in production mode", {
  tags: ["proof"],
  timeout: 600_000,
}, async () => {
  const folder = temporaryDirectory();
  cpSync(example("nextjs"), folder, { recursive: true });
  await installPackages("install Next.js", folder);
  mkdirSync(join(folder, "packages"));
  const { packSdk } = await import(`${root}tools/pack/npm.mjs`);
  await packSdk(join(folder, "packages"), 1);
  const terminal = await openTerminal(guide("nextjs"), folder);
  await terminal.run("npm install --ignore-scripts ./packages/*.tgz && node_modules/.bin/next build");
  await terminal.run("node_modules/.bin/next start", undefined, "background");
  await terminal.followPage();
  await terminal.run("curl -s localhost:3000", "...Subscribe</button>...");
  await terminal.expectOtherJobsHidden("/api/subscriptions");
});

test("the Go service works as its guide says", async () => {
  const folder = temporaryDirectory();
  cpSync(example("go-net-http"), folder, { recursive: true });
  writeGoModule(folder);
  const terminal = await openTerminal(guide("go-net-http"), folder);
  await terminal.followPage();
  await terminal.expectOtherJobsHidden("/labels");
});

test("the AI SDK agent works as its guide says", async () => {
  const terminal = await openTerminal(guide("ai-sdk"), example("ai-sdk"));
  await terminal.followPage();
});

test.each(["agent", "orders"])("the example %s works as its README says", async (name) => {
  const terminal = await openTerminal(`examples/${name}/README.md`, example(name));
  await terminal.followPage();
});

test.runIf(available("a JDK", await works("javac", "-version")))(
  "the Java handler works as its README says",
  { tags: ["proof"] },
  async () => {
    const terminal = await openTerminal("examples/java/README.md", example("java"));
    await terminal.followPage();
  },
);

/** A PDF of one page. It lacks the table of offsets, which readers rebuild. */
const pdf = `%PDF-1.4
1 0 obj <</Type /Catalog /Pages 2 0 R>> endobj
2 0 obj <</Type /Pages /Kids [3 0 R] /Count 1>> endobj
3 0 obj <</Type /Page /Parent 2 0 R /Contents 4 0 R /Resources <</Font <</F <</Subtype /Type1 /BaseFont /Helvetica>>>>>>>> endobj
4 0 obj <</Length 27>> stream
BT /F 12 Tf (Invoice) Tj ET
endstream endobj
trailer <</Root 1 0 R>>
startxref
0
%%EOF`;

test("the example documents works as its README says, with a real S3 service", async (context) => {
  onTestFinished(cleanUpFromHere());
  const [{ endpoint }] = await Promise.all([startS3(context), python.prepare()]);
  const folder = temporaryDirectory();
  cpSync(example("documents"), folder, { recursive: true });
  symlinkSync(`${root}node_modules`, join(folder, "node_modules"));
  writeGoModule(folder);
  const terminal = await openTerminal("examples/documents/README.md", folder, {
    ...python.environment(),
    ...awsEnv,
    AWS_PROFILE: undefined, // boto3 would look for a profile with an empty name.
    PATH: `${python.folder}/bin:${process.env.PATH}`,
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_REGION: "us-east-1",
    AWS_DEFAULT_REGION: "us-east-1",
    BUCKET: "acme",
  });
  await terminal.followPage();

  const program = `import { corvo } from "./client.ts";
    for (const text of ${JSON.stringify([pdf, "a damaged file"])}) {
      const document = { name: "invoice.pdf", base64: btoa(text) };
      console.log(await corvo.call("documents.extract", document, { tags: { customer: "acme" } }).catch(String));
    }
    corvo.close();`;
  await terminal.run(`node --input-type=module -e '${program}'`, "Invoice\n...The file is not a readable PDF or text.");
});
