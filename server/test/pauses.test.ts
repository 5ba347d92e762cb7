// Time in which the server cannot take heartbeats does not count for leases.
import { expect, test } from "vitest";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

/** A server that takes a jump of its clock for what it is: a pause of its process. */
async function serverWithLease() {
  const server = await serve(withoutSearch, undefined, {
    configure: (options) => ({ ...options, pauseMsMin: undefined }),
  });
  const id = await server.rest.add("q", { max_retries: 1 });
  await server.rest.take("q", 12);
  const stateAfter = async (seconds: number): Promise<string> => {
    for (let second = 0; second < seconds; second++) await server.advance(1000);
    return (await server.rest.get(`jobs/${id}`)).json.state;
  };
  return { server, id, stateAfter };
}

test("a job can be acknowledged after a pause that is longer than its lease", async () => {
  const { server, id } = await serverWithLease();
  await server.advance(18_000);
  expect((await server.rest.post(`ack/${id}`, {})).status).toBe(200);
});

test("a lease goes on after a pause with the time that it had left", async () => {
  const { server, stateAfter } = await serverWithLease();
  expect(await stateAfter(5)).toBe("active");
  await server.advance(18_000);
  expect(await stateAfter(6)).toBe("active");
  expect(await stateAfter(1)).toBe("dead");
});
