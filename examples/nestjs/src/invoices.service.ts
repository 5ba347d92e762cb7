// src/invoices.service.ts
import { Injectable } from "@nestjs/common";

/** A real application would render a PDF here, and keep its invoices in a database. */
@Injectable()
export class InvoicesService {
  private readonly orderIds = new Set<number>();

  async create(orderId: number) {
    this.orderIds.add(orderId);
    return { number: `INV-${orderId}` };
  }

  async count() {
    return this.orderIds.size;
  }
}
