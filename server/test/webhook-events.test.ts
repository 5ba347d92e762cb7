// Checks the event types that a webhook can subscribe to.
import { expect, test } from "vitest";
import { serve } from "./harness.js";

test("a webhook with a misspelled event type is rejected, with the valid types", async () => {
  const { rest } = await serve();
  const set = (events: string[]) => rest.post("webhooks", { url: "https://example.com", enabled: false, events });
  expect(await set(["dead", "faild"])).toMatchObject({
    status: 400,
    json: { error: expect.stringMatching(/"faild".*events\[1\].*Use one of: .* failed,/) },
  });
  // The engine trims only ASCII white space, so this type would match no event.
  expect((await set(["dead\u00a0"])).status).toBe(400);
  expect((await rest.get("webhooks")).json).toEqual([]);
  expect((await set(["*", " Dead "])).status).toBe(200);
});
