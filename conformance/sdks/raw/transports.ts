import { Agent, request as http1Request } from "node:http";
import { type ClientHttp2Session, connect } from "node:http2";
import { type DescMethod, fromJson, type JsonValue, toJson } from "@bufbuild/protobuf";
import { ConnectError, type Transport } from "@connectrpc/connect";
import {
  createConnectTransport,
  createGrpcTransport,
  createGrpcWebTransport,
  Http2SessionManager,
} from "@connectrpc/connect-node";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { restBindings, restExtensions } from "@corvo/transport";
import type { Answer } from "../driver.js";
import { codeNames } from "./code-names.js";
import type { Args } from "./requests.js";

/** Makes one call over one protocol. A call that `signal` ends has an empty result. */
export interface Line {
  call(method: DescMethod, request: Args, signal?: AbortSignal): Promise<Answer>;
  close(): void;
}

/** Sent with each call. */
export type Headers = Record<string, string>;

/** Every protocol that the server speaks, over every version of HTTP that can carry it. */
export const lines: Readonly<Record<string, (url: string, headers: Headers) => Line>> = {
  "connect h2": (url, headers) => rpc(url, headers, (o) => createConnectTransport({ ...o, useBinaryFormat: true })),
  "connect json http/1.1": (url, headers) =>
    overHttp1(createConnectTransport({ baseUrl: url, httpVersion: "1.1", useBinaryFormat: false }), headers),
  "grpc h2": (url, headers) => rpc(url, headers, createGrpcTransport),
  "grpc-web h2": (url, headers) => rpc(url, headers, createGrpcWebTransport),
  "grpc-web http/1.1": (url, headers) =>
    overHttp1(createGrpcWebTransport({ baseUrl: url, httpVersion: "1.1" }), headers),
  "rest http/1.1": (url, headers) => new RestLine(http1(url, headers)),
  "rest h2": (url, headers) => new RestLine(http2(url, headers)),
};

interface Http2Options {
  baseUrl: string;
  httpVersion: "2";
  sessionManager: Http2SessionManager;
}

function rpc(url: string, headers: Headers, make: (options: Http2Options) => Transport): Line {
  const sessionManager = new Http2SessionManager(url);
  const transport = make({ baseUrl: url, httpVersion: "2", sessionManager });
  return { call: caller(transport, headers), close: () => sessionManager.abort() };
}

const overHttp1 = (transport: Transport, headers: Headers): Line => ({
  call: caller(transport, headers),
  close: () => {},
});

function caller(transport: Transport, headers: Headers): Line["call"] {
  return async (method, request, signal) => {
    const message = fromJson(method.input, request as JsonValue);
    try {
      const { message: answer } = await transport.unary(method as never, signal, undefined, headers, message as never);
      return { result: toJson(method.output, answer as never, { useProtoFieldName: true, alwaysEmitImplicit: true }) };
    } catch (thrown) {
      const error = ConnectError.from(thrown);
      const detail = error.findDetails(ErrorDetailSchema)[0];
      const code = codeNames[error.code];
      if (signal?.aborted) return { result: {} };
      return { error: { reason: detail?.reason, field: detail?.field, code, message: error.rawMessage } };
    }
  };
}

interface HttpAnswer {
  status: number;
  body: string;
}
interface Http {
  send(verb: string, path: string, body: string | undefined, signal?: AbortSignal): Promise<HttpAnswer>;
  close(): void;
}

class RestLine implements Line {
  constructor(private readonly http: Http) {}

  async call(method: DescMethod, request: Args, signal?: AbortSignal): Promise<Answer> {
    const [binding] = restBindings(method, restExtensions);
    if (binding === undefined) return { error: { reason: "UNSUPPORTED", message: `${method.name} has no route` } };
    const inPath = new Set<string>();
    const path = binding.segments.map((part) => {
      if (typeof part === "string") return part;
      inPath.add(part.name);
      return encodeURIComponent(String(request[part.name] ?? ""));
    });
    const others = Object.entries(request).filter(([name, value]) => value !== undefined && !inPath.has(name));
    const query = new URLSearchParams(
      binding.body === "none"
        ? others.flatMap(([name, value]) => [value].flat().map((one) => [name, String(one)]))
        : [],
    );
    const body = binding.body === "none" ? undefined : asRest(Object.fromEntries(others));
    try {
      const { status, body: said } = await this.http.send(binding.verb, `/${path.join("/")}?${query}`, body, signal);
      const answer = said === "" ? {} : (JSON.parse(said) as Args);
      if (status < 400) return { result: Array.isArray(answer) ? { items: answer } : answer };
      return {
        error: { status, code: answer.code as string, message: answer.error as string, field: answer.field as string },
      };
    } catch (thrown) {
      if (!signal?.aborted) throw thrown;
      return { result: {} };
    }
  }

  close(): void {
    this.http.close();
  }
}

/** JSON in which the texts of `*_json` stand as values, a mode is in lower case, and the lease has the name of v0.3. */
function asRest(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(asRest).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const members = Object.entries(value)
    .filter(([, one]) => one !== undefined)
    .map(([name, one]) => {
      if (name === "mode") return `"mode":"${String(one).replace("SEQUENCE_MODE_", "").toLowerCase()}"`;
      if (name.endsWith("_json") && typeof one === "string") return `${JSON.stringify(name.slice(0, -5))}:${one}`;
      return `${JSON.stringify(name === "lease_duration" ? "timeout" : name)}:${asRest(one)}`;
    });
  return `{${members.join(",")}}`;
}

const json = { "content-type": "application/json" };

function http1(url: string, always: Headers): Http {
  const agent = new Agent({ keepAlive: true });
  const send: Http["send"] = (method, path, body, signal) =>
    new Promise((resolve, reject) => {
      const headers = { ...always, ...(body === undefined ? {} : json) };
      const call = http1Request(new URL(path, url), { agent, method, headers, signal });
      call.once("error", reject);
      call.once("response", (response) => {
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (part: string) => (text += part));
        response.once("error", reject);
        response.once("end", () => resolve({ status: response.statusCode ?? 0, body: text }));
      });
      call.end(body);
    });
  return { send, close: () => agent.destroy() };
}

function http2(url: string, always: Headers): Http {
  let session: ClientHttp2Session | undefined;
  const open = (): ClientHttp2Session => {
    if (session && !session.closed && !session.destroyed) return session;
    session = connect(url);
    session.on("error", () => {}); // each call rejects
    return session;
  };
  const send: Http["send"] = (method, path, body, signal) =>
    new Promise((resolve, reject) => {
      const headers = { ":method": method, ":path": path, ...always, ...(body === undefined ? {} : json) };
      const call = open().request(headers, { signal, endStream: body === undefined });
      let status = 0;
      let text = "";
      call.setEncoding("utf8");
      call.once("response", (head) => (status = Number(head[":status"])));
      call.on("data", (part: string) => (text += part));
      call.once("error", reject);
      call.once("end", () => resolve({ status, body: text }));
      if (body !== undefined) call.end(body);
    });
  return { send, close: () => session?.destroy() };
}
