// The HTTP client of the `codeq` command.

import { encodeObject } from "../text/json.js";
import type { Settings } from "./profile.js";

/** codeQ's command line gives up after this time. */
const timeoutMs = 30_000;

export interface Response {
  status: number;
  text: string;
}

/** An error that is shown to the user. The command exits with code 1. */
export class CodeqError extends Error {}

/** Calls the REST API of codeQ. */
export class CodeqApi {
  constructor(private readonly settings: Pick<Settings, "baseUrl" | "admin">) {}

  /** Returns the response, whatever its status is. */
  async ask(token: string, method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<Response> {
    const { baseUrl, admin } = this.settings;
    const headers = {
      Authorization: `Bearer ${token}`,
      ...(admin && { "X-Role": "ADMIN" }),
      ...(body !== undefined && { "Content-Type": "application/json" }),
    };
    return post(`${baseUrl}/v1/codeq/${path}`, {
      method,
      headers,
      signal,
      body: body === undefined ? undefined : encodeObject(body as Record<string, unknown>),
    });
  }

  /** Returns the body of a success. */
  async call(token: string, method: string, path: string, body?: unknown): Promise<string> {
    const { status, text } = await this.ask(token, method, path, body);
    if (status >= 300) throw new CodeqError(`request failed: ${status} ${text.trim()}`);
    return text;
  }
}

export async function post(url: string, init: RequestInit): Promise<Response> {
  const timeout = AbortSignal.timeout(timeoutMs);
  const signal = init.signal ? AbortSignal.any([init.signal, timeout]) : timeout;
  try {
    const response = await fetch(url, { ...init, redirect: "follow", signal });
    return { status: response.status, text: await response.text() };
  } catch (cause) {
    if (timeout.aborted) throw new CodeqError(`${url}: no response within ${timeoutMs / 1000} s`);
    const { message, cause: inner } = cause as Error;
    throw new CodeqError(`${url}: ${inner instanceof Error ? inner.message : message}`);
  }
}
