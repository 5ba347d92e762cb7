// Serves the dashboard's static files at URLs that start with `/ui`.
import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { sharedRun } from "../../util/shared-run.js";

/** The folder in which `npm run build` puts the dashboard. */
const built = new URL("../../../../packages/dashboard/dist/ui/", import.meta.url);

const types: Readonly<Record<string, string>> = {
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
  png: "image/png",
};

/**
 * The content security policy. Pages load nothing from other origins, run no inline scripts and cannot be framed.
 * Scripts can still set styles on elements, because those do not count as inline styles.
 */
const policy = "default-src 'self'; base-uri 'self'; form-action 'self'; frame-ancestors 'none'; object-src 'none'";

export interface PageResponse {
  status: number;
  /** The value of the `Content-Type` header. */
  type: string;
  headers: Record<string, string>;
  body: Uint8Array;
}

export function isPage(path: string): boolean {
  return path === "/ui" || path.startsWith("/ui/");
}

/**
 * Serves the dashboard. Static assets are sent compressed if the browser supports that. Every other path under `/ui/`
 * gets the same HTML page.
 */
export class Dashboard {
  readonly #files = new Map<string, Promise<Buffer>>();
  /**
   * Reads `index.html` from disk. The file is not cached, and neither is the list of asset names, because a rebuild of
   * the dashboard can change both while the server is running.
   */
  readonly #index = sharedRun(() => readFile(new URL("index.html", this.folder), "utf8"));
  readonly #assetNames = sharedRun(() => readdir(new URL("assets/", this.folder)));

  /** Finds the built dashboard. Returns undefined if the server was built without it. */
  static find(folder = built): Dashboard | undefined {
    return existsSync(new URL("index.html", folder)) ? new Dashboard(folder) : undefined;
  }

  private constructor(private readonly folder: URL) {}

  /**
   * Returns the HTTP response for a path under `/ui`. `accepted` is the value of the request's `Accept-Encoding`
   * header.
   */
  async get(path: string, accepted: string): Promise<PageResponse> {
    // The redirect is relative, because a proxy may have removed a prefix from the path.
    if (path === "/ui") return { status: 301, type: "text/plain", headers: { location: "ui/" }, body: nothing };
    const asset = /^\/ui\/assets\/([\w-][\w.-]*)\.(js|css|svg|png)$/.exec(path);
    if (path.startsWith("/ui/assets/")) return asset ? this.asset(asset[1], asset[2], accepted) : notFound;
    return this.document(path);
  }

  private async asset(name: string, type: string, accepted: string): Promise<PageResponse> {
    const encoding = /\bbr\b/.test(accepted) ? "br" : /\bgzip\b/.test(accepted) ? "gzip" : undefined;
    const suffix = encoding === undefined ? "" : encoding === "br" ? ".br" : ".gz";
    const body = await this.read(`${name}.${type}${suffix}`).catch(() => undefined);
    if (body === undefined) return notFound;
    const headers: Record<string, string> = {
      // An asset can be cached for ever, because its name contains a hash of its content.
      "cache-control": "public, max-age=31536000, immutable",
      vary: "accept-encoding",
      "x-content-type-options": "nosniff",
    };
    if (encoding !== undefined) headers["content-encoding"] = encoding;
    return { status: 200, type: types[type], headers, body };
  }

  /**
   * Returns the dashboard's HTML page, which is served for every dashboard URL. The page's links are relative to
   * `/ui/`, so they also work when a proxy adds a path prefix.
   */
  private async document(path: string): Promise<PageResponse> {
    const text = await this.#index();
    const up = "../".repeat(path.split("/").length - 3) || "./";
    return {
      status: 200,
      type: "text/html; charset=utf-8",
      headers: {
        "cache-control": "no-cache",
        "content-security-policy": policy,
        "referrer-policy": "same-origin",
        "x-content-type-options": "nosniff",
      },
      body: Buffer.from(text.replace('<base href="/ui/">', `<base href="${up}">`)),
    };
  }

  /** Returns an asset, or undefined if there is none with this name. Each asset is read from disk only once. */
  private async read(name: string): Promise<Buffer | undefined> {
    if (!this.#files.has(name) && !(await this.#assetNames()).includes(name)) return undefined;
    let file = this.#files.get(name);
    if (file === undefined) {
      file = readFile(new URL(`assets/${name}`, this.folder));
      this.#files.set(name, file);
      file.catch(() => this.#files.delete(name));
    }
    return file;
  }
}

const nothing = new Uint8Array(0);
const notFound: PageResponse = {
  status: 404,
  type: "text/plain; charset=utf-8",
  headers: {},
  body: Buffer.from("404 page not found\n"),
};
