// Tests that settings stored through the API cannot send the client secret to another issuer.

import { create } from "@bufbuild/protobuf";
import { SetSsoSettingsRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { expect, test } from "vitest";
import { type SsoSettings, withStored } from "./sso-settings.js";

test("only the issuer of the flags gets the client secret", () => {
  const flags = { issuer: "https://id.example", clientId: "corvo", clientSecret: "secret" } as SsoSettings;
  const secretFor = (oidcIssuerUrl: string): string =>
    withStored(flags, create(SetSsoSettingsRequestSchema, { provider: "oidc", oidcIssuerUrl, oidcClientId: "corvo" }))
      .clientSecret;
  expect([secretFor("https://id.example"), secretFor("https://evil.example")]).toEqual(["secret", ""]);
});
