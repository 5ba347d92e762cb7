import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { available } from "../../tools/testing/available.js";
import { temporaryDirectory } from "./harness.js";

/** Makes the certificates. */
export const hasOpenssl = available(
  "OpenSSL 3",
  spawnSync("openssl", ["version"]).stdout?.toString().startsWith("OpenSSL 3") === true,
);

const newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

export interface Certificate {
  /** Paths of files. */
  cert: string;
  key: string;
}

/** An authority of its own, as companies have one. */
export class Authority {
  private readonly directory = temporaryDirectory();
  readonly ca = join(this.directory, "ca.pem");
  private readonly key = join(this.directory, "ca.key");
  private count = 0;

  constructor() {
    this.run("req", "-x509", ...newKey, "-days", "2", "-subj", "/CN=authority", "-keyout", this.key, "-out", this.ca);
  }

  get pem(): Buffer {
    return readFileSync(this.ca);
  }

  /** Issues a certificate that a server at `hosts` or a client can use. */
  sign(name: string, days = 2, hosts = "IP:127.0.0.1,DNS:localhost"): Certificate {
    const path = join(this.directory, `${name}-${++this.count}`);
    const names = ["-subj", `/CN=${name}`, "-addext", `subjectAltName=${hosts}`];
    this.run("req", ...newKey, ...names, "-keyout", `${path}.key`, "-out", `${path}.csr`);
    const by = ["-CA", this.ca, "-CAkey", this.key, "-CAcreateserial", "-copy_extensions", "copy", "-days", `${days}`];
    this.run("x509", "-req", "-in", `${path}.csr`, ...by, "-out", `${path}.pem`);
    return { cert: `${path}.pem`, key: `${path}.key` };
  }

  private run(...args: string[]): void {
    execFileSync("openssl", args, { stdio: "ignore" });
  }
}
