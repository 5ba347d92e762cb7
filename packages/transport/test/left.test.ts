import { EventEmitter, once } from "node:events";
import { connect, constants } from "node:http2";
import { expect, it } from "vitest";
import { serve } from "./harness.js";

it.each(["GET", "HEAD"])("a handler sees later that the caller of a %s over HTTP/2 has left", async (verb) => {
  const handler = new EventEmitter();
  const { url, listener } = await serve({ http: (_request, response) => void handler.emit("called", response) });
  const session = connect(url);
  const stream = session.request({ ":method": verb, ":path": "/slow" });
  const [response] = await once(handler, "called");
  expect(response.destroyed).toBe(false);
  stream.close(constants.NGHTTP2_CANCEL);
  await once(response, "close");
  expect(response.destroyed).toBe(true);
  session.destroy();
  await listener.close({ graceMs: 0 });
});
