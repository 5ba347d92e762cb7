// Measures the latency of single REST requests.
import { requestHead, UnaryConnection } from "./unary-client.js";

export interface ProbeRequest {
  verb: "GET" | "POST";
  path: string;
  body?: unknown;
}

/**
 * Sends REST requests one at a time over one connection. It measures from the first byte of a request to the last byte
 * of its response.
 */
export class Probe {
  private readonly connection: UnaryConnection;
  private readonly host: string;

  constructor(url: string) {
    const { hostname, port, host } = new URL(url);
    this.host = host;
    this.connection = new UnaryConnection(hostname, Number(port));
  }

  async ask({ verb, path, body }: ProbeRequest): Promise<{ status: number; text: string; us: number }> {
    const head = requestHead(this.host, path, "application/json", {}, verb);
    const bytes = body === undefined ? Buffer.alloc(0) : Buffer.from(JSON.stringify(body));
    const startMs = performance.now();
    const response = await this.connection.request(head, bytes);
    const us = (performance.now() - startMs) * 1000;
    return { status: response.status, text: response.body.toString(), us };
  }

  close(): void {
    this.connection.close();
  }
}
