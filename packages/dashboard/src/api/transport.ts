// The Connect transports through which the dashboard calls the API.
import type { Interceptor, StreamResponse, UnaryResponse } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { isUnreachable } from "./errors.js";
import { asOwner } from "./identity.js";
import { noteDisconnect, noteResponse } from "./server-status.js";

/** The API's address. It is one level above `/ui/`, which also works behind a proxy that adds a prefix. */
export const apiUrl = new URL("..", document.baseURI).href.replace(/\/$/, "");

/** Tells the badge in the top bar how old the numbers are. */
const watch: Interceptor = (next) => async (request) => {
  let response: UnaryResponse | StreamResponse;
  try {
    response = await next(request);
  } catch (cause) {
    if (isUnreachable(cause)) noteDisconnect();
    else if (!request.signal.aborted) noteResponse();
    throw cause;
  }
  noteResponse();
  return response;
};

export const transport = createConnectTransport({ baseUrl: apiUrl, interceptors: [watch, asOwner] });

/** A transport for long lists and streams, which the server would otherwise have to convert to JSON for each tab. */
export const binaryTransport = createConnectTransport({
  baseUrl: apiUrl,
  useBinaryFormat: true,
  interceptors: [watch, asOwner],
});

/** A transport for requests in the credential's own namespace, regardless of which namespace the pages show. */
export const homeTransport = createConnectTransport({ baseUrl: apiUrl, interceptors: [watch] });
