// Stands for the module of a payment provider.
import { defineJob } from "@corvo/sdk";

export const charge = defineJob<{ order: string }, string>("charges");

export class CardDeclined extends Error {}
export class RateLimited extends Error {
  constructor(readonly afterMs: number) {
    super("too many requests");
  }
}

export async function pay(order: string): Promise<string> {
  if (order === "declined") throw new CardDeclined("the card was declined");
  if (order === "busy") throw new RateLimited(30_000);
  return `receipt of ${order}`;
}
