// src/app.module.ts
import { CorvoModule } from "@corvo/sdk/nestjs";
import { Module } from "@nestjs/common";
import { InvoicesController } from "./invoices.controller.js";
import { InvoicesHandlers } from "./invoices.handlers.js";
import { InvoicesService } from "./invoices.service.js";

@Module({
  imports: [CorvoModule.forRoot({ worker: { concurrency: 5, scheduleSet: "shop" } })],
  controllers: [InvoicesController],
  providers: [InvoicesHandlers, InvoicesService],
})
export class AppModule {}
