// Tests the client of the OpenID Connect provider.

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { SsoSettings } from "../config/sso-settings.js";
import { Provider } from "./sso-provider.js";

test("only 64 sign-ins of one address wait for the provider at once, and leave room for others", async () => {
  const waiting: ServerResponse[] = [];
  let responses = false;
  const refuse = (response: ServerResponse) => response.writeHead(400).end('{"error":"invalid_grant"}');
  const server = createServer((request, response) => {
    response.setHeader("content-type", "application/json");
    if (request.url !== "/token")
      response.end(JSON.stringify({ issuer, authorization_endpoint: issuer, token_endpoint: `${issuer}/token` }));
    else if (responses) refuse(response);
    else waiting.push(response);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  const issuer: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = {
    issuer,
    clientId: "corvo",
    cliClientId: "corvo",
    clientSecret: "",
    audiences: [],
    scopes: "openid",
  };
  const provider = new Provider(settings as Partial<SsoSettings> as SsoSettings, Date.now);
  const secret = new Uint8Array(32);
  const { url, transaction } = await provider.begin("http://corvo/ui/", secret, "a");
  const back = new URL(`http://corvo/ui/?code=x&state=${new URL(url).searchParams.get("state")}`);
  const finish = () => provider.finish(back, transaction, secret, "a").catch(({ reason }) => reason);

  const signIns = Array.from({ length: 65 }, finish);
  expect(await Promise.race(signIns)).toBe("OVERLOADED");
  await expect(provider.begin("http://corvo/ui/", secret, "a")).rejects.toMatchObject({ reason: "OVERLOADED" });
  await provider.begin("http://corvo/ui/", secret, "b");
  responses = true;
  for (const response of waiting) refuse(response);
  expect((await Promise.all(signIns)).filter((reason) => reason === "OVERLOADED")).toHaveLength(1);
  expect(await finish()).toBe("UNAUTHENTICATED");
});
