// A worker without a server
import { work } from "@corvo/testing";
import { expect, test } from "vitest";
import { charge } from "./payments.js";
import { worker } from "./worker.js";

test("a declined card is not charged again", async () => {
  expect(await work(worker, charge, { order: "declined" })).toMatchObject({ outcome: "discard" });
});
