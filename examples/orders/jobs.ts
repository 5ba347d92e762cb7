import { defineJob } from "@corvo/sdk";

export interface Order {
  id: string;
  address: string;
}

export const fulfilOrder = defineJob<Order, string>("orders");
