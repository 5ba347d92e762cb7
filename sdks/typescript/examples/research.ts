// An agent that works in iterations, with limits
import { agent, connect, defineJob, Worker } from "@corvo/sdk";
import { think } from "./model.js";

const research = defineJob<{ goal: string }, string[]>("research", { agent: { maxIterations: 8, maxCostUsd: 2 } });
const worker = new Worker(connect());
worker.handle(research, async ({ goal }, { job }) => {
  const notes = (job.checkpoint ?? []) as string[];
  const { note, costUsd, done } = await think(goal, notes);
  return done ? notes : agent.continue({ checkpoint: [...notes, note], usage: { costUsd } });
});
await worker.run();
