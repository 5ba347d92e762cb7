// src/invoices.handlers.ts
import { JobHandler, type PayloadOf } from "@corvo/sdk/nestjs";
import { Injectable } from "@nestjs/common";
import { InvoicesService } from "./invoices.service.js";
import { countInvoices, createInvoice } from "./jobs.js";

@Injectable()
export class InvoicesHandlers {
  constructor(private readonly invoices: InvoicesService) {}

  @JobHandler(createInvoice)
  create({ orderId }: PayloadOf<typeof createInvoice>) {
    return this.invoices.create(orderId);
  }

  @JobHandler(countInvoices)
  count() {
    return this.invoices.count();
  }
}
