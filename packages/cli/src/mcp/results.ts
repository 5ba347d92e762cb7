// Builds the results of MCP tools. A result goes into a model's context, so its size is limited.

import type { CallToolResult } from "@modelcontextprotocol/server";
import { Failure } from "../core/failure.js";

const resultBytesMax = 32 * 1024;

/** Cuts text to a number of UTF-8 bytes, and says so if it does. */
export function truncate(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= bytesMax) return text;
  return `${bytes.toString("utf8", 0, bytesMax)}\n[Truncated: these are the first ${bytesMax} of ${bytes.length} bytes.]`;
}

export const textResult = (text: string): CallToolResult => ({
  content: [{ type: "text", text: truncate(text, resultBytesMax) }],
});

export const errorResult = (text: string): CallToolResult => ({ ...textResult(text), isError: true });

/** Turns a rejected request into a result from which the model can learn what to change. */
export function failureResult(error: unknown): CallToolResult {
  if (!(error instanceof Failure)) throw error;
  return errorResult(error.hint ? `${error.message}\nHint: ${error.hint}` : error.message);
}

/**
 * Returns an error if a tool's arguments contain an integer beyond 2^53. The MCP library has already parsed the
 * request, so such a number may have been rounded to a different ID.
 */
export function inexactNumberResult(value: unknown, path = ""): CallToolResult | undefined {
  if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    return errorResult(
      `The number in "${path}" is outside the range of ±${Number.MAX_SAFE_INTEGER}, so it could be rounded. Send it as a string. Nothing was changed.`,
    );
  if (typeof value !== "object" || value === null) return undefined;
  for (const [name, inner] of Object.entries(value)) {
    const result = inexactNumberResult(inner, path === "" ? name : `${path}.${name}`);
    if (result) return result;
  }
  return undefined;
}
