// Keeps Amazon's clients on this machine. They get an endpoint, a region and static credentials, and read no profile and
// no instance metadata. For every host but 127.0.0.1 they also get a proxy, which forwards nothing.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { cleanUps } from "../../server/test/clean-up.js";

export interface Credentials {
  accessKeyId: string;
  secretAccessKey: string;
}

export interface Isolation {
  env: NodeJS.ProcessEnv;
  /** The other hosts that a client has tried to reach. */
  blockedHosts: Set<string | undefined>;
}

export async function isolate(endpoint: string, { accessKeyId, secretAccessKey }: Credentials): Promise<Isolation> {
  // Symfony's client ignores AWS_EC2_METADATA_DISABLED, and asks the metadata address whenever it lacks credentials.
  if (!accessKeyId || !secretAccessKey) throw new Error("An SQS client must not start without credentials.");

  const blockedHosts = new Set<string | undefined>();
  const proxy = createServer().listen(0, "127.0.0.1");
  for (const event of ["request", "connect"])
    proxy.on(event, ({ headers, socket }) => {
      blockedHosts.add(headers.host);
      socket.destroy();
    });
  await once(proxy, "listening");
  cleanUps.push(() => void proxy.close());
  const proxyUrl = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;

  const inherited = Object.entries(process.env).filter(([name]) => !/^AWS_|_PROXY$/i.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: "us-east-1",
    AWS_DEFAULT_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    http_proxy: proxyUrl,
    https_proxy: proxyUrl,
    no_proxy: "127.0.0.1",
  };
  return { env, blockedHosts };
}
