// The proxies that people put between an SDK and its servers: nginx, HAProxy and the forward proxy Tinyproxy, all from
// Debian's packages. nginx and HAProxy run with the configuration file that Debian ships, in which only paths and users
// are changed, and with the few lines below that name the servers.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "../../packages/bench/src/free-port.js";
import { run, unpackDebian } from "../deploy/programs.js";

export interface ProxyOptions {
  program: "nginx" | "haproxy" | "tinyproxy";
  /** Whether HAProxy only passes bytes on, and neither checks its servers nor waits for one that is down. */
  tcp?: boolean;
  /** Whether clients connect with TLS. Only nginx has this option. */
  tls?: boolean;
  /** Whether nginx offers HTTP/2 to clients. Without TLS, nginx 1.22 then no longer accepts HTTP/1.1. */
  http2?: boolean;
  /** Whether the proxy speaks HTTP/2 to the servers: `grpc_pass` in nginx, and `proto h2` in HAProxy. */
  http2Upstream?: boolean;
  /** Whether the proxy passes on the client's address and the `Host` header, as docs/guides/proxies.md recommends. */
  forwardsHeaders?: boolean;
  /** A path such as `/corvo`, below which nginx serves the API. */
  path?: string;
  /** nginx's `client_max_body_size`, in place of the default of 1 MiB. */
  bodySizeMax?: string;
  /** The user of nginx's workers if the tests run as root. Default: root. */
  user?: string;
  /** Whether `proxy_pass` names the first server itself, as the shortest configuration does. nginx sends that as the host. */
  withoutUpstream?: boolean;
}

/** Where a proxy listens and what it forwards to. Addresses have the form `host:port`. */
export interface Wiring {
  listen: string;
  servers: readonly string[];
  /** The folder with `corvo.pem` and `corvo.key`. */
  certificates: string;
}

/** The name that the certificate is valid for, besides 127.0.0.1. No DNS server knows it. */
export const serverName = "queue.corvo.test";

/** Returns what a user adds to nginx's configuration. docs/guides/proxies.md shows it. */
export function nginxSite(options: ProxyOptions, { listen, servers, certificates }: Wiring): string {
  const { tls, http2, http2Upstream, forwardsHeaders, path = "", bodySizeMax } = options;
  const module = http2Upstream ? "grpc" : "proxy";
  return [
    "upstream corvo {",
    ...servers.map((server) => `    server ${server};`),
    "}",
    "server {",
    `    listen ${listen}${tls ? " ssl" : ""}${http2 ? " http2" : ""};`,
    tls && `    ssl_certificate ${certificates}/corvo.pem;`,
    tls && `    ssl_certificate_key ${certificates}/corvo.key;`,
    bodySizeMax && `    client_max_body_size ${bodySizeMax};`,
    `    location ${path}/ {`,
    path && `        rewrite ^${path}(/.*)$ $1 break;`,
    http2Upstream
      ? "        grpc_pass grpc://corvo;"
      : `        proxy_pass http://${options.withoutUpstream ? servers[0] : "corvo"};`,
    forwardsHeaders && `        ${module}_set_header Host $http_host;`,
    forwardsHeaders && `        ${module}_set_header X-Forwarded-For $proxy_add_x_forwarded_for;`,
    forwardsHeaders && `        ${module}_set_header X-Forwarded-Proto $scheme;`,
    "    }",
    "}",
  ]
    .filter(Boolean)
    .join("\n");
}

/** Returns what a user adds to HAProxy's configuration. docs/guides/proxies.md shows it. */
export function haproxySite(
  { tcp, http2Upstream, forwardsHeaders }: ProxyOptions,
  { listen, servers }: Wiring,
): string {
  const settings = tcp ? "" : ` check${http2Upstream ? " proto h2" : ""}`;
  return [
    "listen corvo",
    `    bind ${listen}`,
    "    balance roundrobin",
    ...(tcp ? ["    mode tcp", "    retries 0"] : []),
    ...(forwardsHeaders ? ["    option forwardfor"] : []),
    ...servers.map((server, i) => `    server node-${i + 1} ${server}${settings}`),
  ].join("\n");
}

interface Program {
  packages: string[];
  /** `root` is the folder with the unpacked packages, and `folder` belongs to this proxy. */
  configure(options: ProxyOptions, wiring: Wiring, root: string, folder: string): string;
  /** A command that stays in the foreground. */
  command(root: string, configuration: string): string[];
  reloadSignal: NodeJS.Signals;
}

const programs: Record<ProxyOptions["program"], Program> = {
  nginx: {
    packages: ["nginx", "nginx-common"],
    configure(options, wiring, root, folder) {
      const buffers = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((use) => `${use}_temp_path ${folder};`);
      return readFileSync(`${root}/etc/nginx/nginx.conf`, "utf8")
        .replace("user www-data;", process.getuid?.() === 0 ? `user ${options.user ?? "root"};` : "")
        .replace("/var/log/nginx/error.log", "stderr")
        .replace("/var/log/nginx/access.log", "off")
        .replace("/run/", `${folder}/`)
        .replace("include /etc/nginx/sites-enabled/*;", () => [...buffers, nginxSite(options, wiring)].join("\n"))
        .replaceAll("/etc/nginx/", `${root}/etc/nginx/`);
    },
    command: (root, file) => [`${root}/usr/sbin/nginx`, "-e", "stderr", "-g", "daemon off;", "-c", file],
    reloadSignal: "SIGHUP",
  },
  haproxy: {
    packages: ["haproxy"],
    configure: (options, wiring, root, folder) =>
      `${readFileSync(`${root}/etc/haproxy/haproxy.cfg`, "utf8")
        .replaceAll(/^\s*(log \/dev\/log|chroot|user|group|daemon)\b.*$/gm, "")
        .replace("/run/haproxy/", `${folder}/`)
        .replaceAll("/etc/haproxy/", `${root}/etc/haproxy/`)}\n${haproxySite(options, wiring)}\n`,
    command: (root, file) => [`${root}/usr/sbin/haproxy`, "-W", "-f", file],
    reloadSignal: "SIGUSR2",
  },
  tinyproxy: {
    packages: ["tinyproxy-bin"],
    configure: (_, { listen }) => `Listen 127.0.0.1\nPort ${listen.split(":")[1]}\nTimeout 600\nLogLevel Warning\n`,
    command: (root, file) => [`${root}/usr/bin/tinyproxy`, "-d", "-c", file],
    reloadSignal: "SIGUSR1",
  },
};

/** A running proxy on a free port of 127.0.0.1. */
export class RealProxy {
  private child: ChildProcess | undefined;
  private output = "";

  private constructor(
    private readonly options: ProxyOptions,
    readonly port: number,
    private readonly folder: string,
    private readonly command: readonly string[],
    private readonly env: NodeJS.ProcessEnv,
  ) {}

  /** `servers` are `host:port`. `wrapper` is a command that runs the proxy, for example with other host names. */
  static async start(options: ProxyOptions, servers: readonly string[], wrapper: string[] = []): Promise<RealProxy> {
    const program = programs[options.program];
    const { folder: root, env } = await unpackDebian(...program.packages);
    const folder = mkdtempSync(join(tmpdir(), "corvo-proxy-"));
    const port = await freePort();
    const file = join(folder, "proxy.conf");
    const wiring = { listen: `127.0.0.1:${port}`, servers, certificates: folder };
    writeFileSync(file, program.configure(options, wiring, root, folder));
    const proxy = new RealProxy(options, port, folder, [...wrapper, ...program.command(root, file)], env);
    try {
      if (options.tls) await makeCertificate(folder);
      await proxy.launch();
    } catch (thrown) {
      await proxy.close();
      throw thrown;
    }
    return proxy;
  }

  get url(): string {
    return `${this.options.tls ? "https" : "http"}://127.0.0.1:${this.port}${this.options.path ?? ""}`;
  }

  /** The file with the certificate that clients must trust. It is undefined without TLS. */
  get certificate(): string | undefined {
    return this.options.tls ? join(this.folder, "corvo.pem") : undefined;
  }

  /** Starts new worker processes, as after a change of the configuration. The old ones finish their requests. */
  reload(): void {
    this.child?.kill(programs[this.options.program].reloadSignal);
  }

  /** Kills all processes of the proxy, and starts it again. */
  async restart(): Promise<void> {
    await this.kill();
    await this.launch();
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }

  private async launch(): Promise<void> {
    const [program, ...args] = this.command;
    // Its own process group lets `kill` reach the proxy's worker processes.
    const child = spawn(program, args, { env: this.env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
    this.child = child;
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (text) => (this.output = (this.output + text).slice(-2000)));
    await once(child, "spawn");
    process.once("exit", this.killGroup);
    while (!(await accepts(this.port))) {
      if (child.exitCode !== null) throw new Error(`${this.options.program} did not start: ${this.output}`);
      await sleep(10);
    }
  }

  private async kill(): Promise<void> {
    process.off("exit", this.killGroup);
    this.killGroup();
    this.child = undefined;
    while (await accepts(this.port)) await sleep(10);
  }

  private readonly killGroup = (): void => {
    if (this.child?.pid !== undefined && this.child.exitCode === null) process.kill(-this.child.pid, "SIGKILL");
  };
}

export function makeCertificate(folder: string): Promise<unknown> {
  const command = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=${serverName}
    -addext subjectAltName=IP:127.0.0.1,DNS:${serverName} -keyout corvo.key -out corvo.pem`;
  return run("openssl", command.split(/\s+/), { cwd: folder });
}

async function accepts(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
