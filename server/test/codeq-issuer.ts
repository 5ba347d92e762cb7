import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { cleanUps } from "./clean-up.js";

/** An identity service that publishes its key and signs tokens. */
export async function issuer(name: string) {
  const { privateKey, publicKey } = await generateKeyPair("RS256", { extractable: true });
  const keys = [{ ...(await exportJWK(publicKey)), kid: name }];
  const http = createServer((_request, response) => response.end(JSON.stringify({ keys })));
  await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
  cleanUps.push(() => new Promise((resolve) => http.close(resolve)));
  const sign = (claims: JWTPayload): Promise<string> =>
    new SignJWT({ iss: name, sub: name, ...claims })
      .setProtectedHeader({ alg: "RS256", kid: name })
      .setExpirationTime("5m")
      .sign(privateKey);
  return { name, jwksUrl: `http://127.0.0.1:${(http.address() as AddressInfo).port}/`, sign };
}
