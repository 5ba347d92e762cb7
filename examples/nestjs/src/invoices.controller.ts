// src/invoices.controller.ts
import { CorvoClient } from "@corvo/sdk";
import { Body, Controller, Get, HttpCode, NotFoundException, Param, ParseIntPipe, Post } from "@nestjs/common";
import { createInvoice } from "./jobs.js";

@Controller("invoices")
export class InvoicesController {
  constructor(private readonly corvo: CorvoClient) {}

  @Post()
  @HttpCode(202)
  async create(@Body("orderId", ParseIntPipe) orderId: number) {
    // If the same order is sent again, Corvo returns the first job.
    const { id } = await this.corvo.enqueue(createInvoice, { orderId }, { idempotencyKey: `invoice-${orderId}` });
    return { id };
  }

  @Get(":id")
  async status(@Param("id") id: string) {
    const [job] = await this.corvo.jobs([id]);
    if (job?.queue !== createInvoice.queue) throw new NotFoundException(); // Do not reveal other kinds of jobs.
    return { state: job.state, invoice: job.result };
  }
}
