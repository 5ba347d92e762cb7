import type { Case, World } from "./row.js";

export const ghost = "job_00000000000000000000000000";
export const unreadable: Case = { what: "no JSON", body: "{", status: 400, code: "PARSE_ERROR", error: "invalid JSON" };

export const aQueue = async (world: World) => ({ queue: world.queue() });
export const aJob = async (world: World) => {
  const queue = world.queue();
  return { queue, id: await world.rest.add(queue) };
};
export const aFetchedJob = async (world: World) => {
  const queue = world.queue();
  await world.rest.add(queue, { tags: { t: "1" }, checkpoint: { page: 1 } });
  const { job_id, fence } = await world.rest.take(queue);
  return { queue, id: job_id, fence };
};
export const anAgentJob = async (world: World) => {
  const queue = world.queue();
  await world.rest.add(queue, { agent: { max_iterations: 5, max_cost_usd: 2, iteration_timeout: "2m" } });
  return { queue, id: (await world.rest.take(queue)).job_id };
};
export const aChainJob = async (world: World) => {
  const queue = world.queue();
  await world.rest.add(queue, { chain: { steps: [{ queue }, { queue: `${queue}.2` }] } });
  return { queue, id: (await world.rest.take(queue)).job_id };
};
export const invalid = (what: string, body: unknown, error: string): Case => ({
  what,
  body,
  status: 400,
  code: "VALIDATION_ERROR",
  error,
});
export const aDeadJob = async (world: World) => {
  const queue = world.queue();
  await world.rest.add(queue, { max_retries: 1 });
  const { job_id } = await world.rest.take(queue);
  await world.rest.post(`fail/${job_id}`, { error: "boom", backtrace: "at line 1" });
  return { queue, id: job_id };
};
export const twoTagged = async (world: World) => {
  const queue = world.queue();
  const id = await world.rest.add(queue, {
    payload: { user: { id: 42 }, list: ["a", "b"] },
    tags: { tenant: "acme" },
    unique_key: "u",
    parent_id: "p1",
  });
  return { queue, id, second: await world.rest.add(queue, { priority: "high" }) };
};
