import { expect, it } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { IdentityProvider } from "../../../server/test/identity-provider.js";
import { expectAccessible, open } from "./browser.js";
import { startProxy } from "./proxy.js";

it("a person signs in with the identity provider, behind any prefix, and comes back to the same page", async () => {
  const provider = await IdentityProvider.start("localhost"); // another site than the server
  provider.accounts.set("ada", { email: "ada@example.com", groups: ["ops"] });
  provider.account = "ada";
  const server = await serveInRealTime({
    "oidc-issuer-url": provider.issuer,
    "oidc-client-id": "corvo",
    "oidc-group-roles": "ops=operator",
  });
  const { url } = await startProxy(server.port, "/tools/corvo");
  provider.redirectPath = "/tools/corvo/ui/";
  await provider.rotateKeys();
  const { page } = await open(`${url}/ui/queues?q=mail`);
  const button = page.getByRole("button", { name: `Sign in with ${new URL(provider.issuer).host}` });
  await button.waitFor();
  await expectAccessible(page);
  await button.click();
  const who = page.getByRole("button", { name: "ada@example.com" });
  await who.waitFor();
  await expect.poll(() => page.url()).toBe(`${url}/ui/queues?q=mail`);

  // A session that has ended begins again by itself, but not after a sign-out.
  await page.context().clearCookies({ name: "corvo_session" });
  await page.reload();
  await who.click();
  await button.waitFor();
  await page.reload();
  await button.waitFor();

  provider.account = undefined;
  await page.context().clearCookies();
  await button.click();
  await page.getByRole("alert").filter({ hasText: "rejected the sign-in: access_denied" }).waitFor();
});
