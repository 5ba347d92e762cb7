import { connect } from "@corvo/sdk";
import { beforeAll, describe, expect, test } from "vitest";
import { runCli } from "../../packages/cli/test/support/run-cli.js";
import { Authority, type Certificate, hasOpenssl } from "../../server/test/certificates.js";
import { serve, type TestServer } from "../../server/test/harness.js";
import { works } from "../deploy/programs.js";
import { healthCheck } from "../install/image.js";

// A server with a private authority, which also wants a certificate of its clients.
describe.skipIf(!hasOpenssl)("TLS with a private authority", () => {
  let authority: Authority;
  let client: Certificate;
  let server: TestServer;
  let url = "";
  beforeAll(async () => {
    authority = new Authority();
    const { cert, key } = authority.sign("server");
    client = authority.sign("client");
    server = await serve({ "tls-cert": cert, "tls-key": key, "tls-client-ca": authority.ca });
    url = `https://127.0.0.1:${server.port}`;
  });

  test("the SDK", async () => {
    const env = { CORVO_CA_CERT: authority.ca, CORVO_CLIENT_CERT: client.cert, CORVO_CLIENT_KEY: client.key };
    Object.assign(process.env, env);
    const trusted = connect({ url });
    expect((await trusted.enqueue("mail", 1)).status).toBe("pending");
    trusted.close();
    for (const name of Object.keys(env)) delete process.env[name];
    const stranger = connect({ url, tries: 1 });
    await expect(stranger.enqueue("mail", 1)).rejects.toMatchObject({ reason: "UNAVAILABLE" });
    stranger.close();
  });

  test("the image's health check needs no certificate", async () => {
    for (const host of ["", "127.0.0.1"])
      expect(await works("env", `CORVO_BIND=${host}:${server.port}`, ...healthCheck)).toBe(true);
  });

  test("the command line", async () => {
    const run = (...argv: string[]) => runCli(["queues", "--server", url, ...argv], {});
    const trust = ["--ca-cert", authority.ca];
    expect((await run(...trust, "--client-cert", client.cert, "--client-key", client.key)).code).toBe(0);
    expect((await run()).err).toContain("its certificate is not signed by a trusted authority");
    expect((await run()).err).toContain("--ca-cert FILE");
    expect((await run(...trust)).err).toContain("it requires a client certificate");
    expect((await run("--ca-cert", "missing.pem")).err).toContain('--ca-cert "missing.pem" cannot be read (ENOENT)');
  });
});
