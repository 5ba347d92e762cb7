// src/jobs.ts
import { defineJob } from "@corvo/sdk";

export const createInvoice = defineJob<{ orderId: number }, { number: string }>("invoices.create", { maxAttempts: 5 });

export const countInvoices = defineJob<void, number>("invoices.count", { schedule: { cron: "0 6 * * *" } });
