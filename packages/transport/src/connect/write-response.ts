import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import type { UniversalServerResponse } from "@connectrpc/connect/protocol";

/**
 * Writes the response of a connect-es handler.
 *
 * connect-node's own function is not used, because it reads the rest of an HTTP/1.1 request before it responds, and sets no
 * time limit for that. A client whose body stalls would never be told so. `drainRequest` reads the rest afterwards instead.
 */
export async function writeResponse(
  { status, header, body, trailer }: UniversalServerResponse,
  response: ServerResponse,
): Promise<void> {
  const writeHead = (): void => {
    if (!response.headersSent) response.writeHead(status, toNodeHeaders(header));
  };
  // A closed response aborts its call, so the body ends soon. It is read to that end, which lets the call clean up.
  for await (const chunk of body ?? []) {
    if (response.destroyed) continue;
    writeHead(); // A streaming handler can add headers until its first message.
    if (!response.write(chunk)) await drainedOrClosed(response);
  }
  if (response.destroyed) return;
  writeHead();
  if (trailer !== undefined) response.addTrailers(toNodeHeaders(trailer));
  response.end();
}

function drainedOrClosed(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      response.off("drain", done).off("close", done);
      resolve();
    };
    if (response.destroyed) resolve();
    else response.on("drain", done).on("close", done);
  });
}

function toNodeHeaders(headers = new Headers()): OutgoingHttpHeaders {
  const result: OutgoingHttpHeaders = Object.fromEntries(headers);
  if (headers.has("set-cookie")) result["set-cookie"] = headers.getSetCookie();
  return result;
}
