import { defineJob } from "@corvo/sdk";

// Before a ticket would cost more than this, Corvo holds its job until a person has looked at it.
export const answerTicket = defineJob<{ text: string }, string>("support", { agent: { maxCostUsd: 0.5 } });
