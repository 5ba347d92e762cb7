import { expect, it } from "vitest";
import { wishOf } from "./wish.js";

it("reads what an agent wants to do", () => {
  const body = "Hello Lena, your plan renews on 1 January at the same price. Answer before 28 December.";
  const result = JSON.stringify({
    tool: "send_email",
    times: 42,
    args: { to: "lena@globex.example", copies: 2, body },
  });
  expect(wishOf(result)).toEqual({
    tool: "send_email",
    times: 42,
    facts: [
      ["to", "lena@globex.example"],
      ["copies", "2"],
    ],
    text: body,
  });
  for (const other of ["", "null", "7", `{"tool":1}`, `{"a":1}`]) expect(wishOf(other)).toBeUndefined();
});

it("leaves out no argument, and rounds none", () => {
  const facts = (args: string) => wishOf(`{"args":${args},"tool":"refund"}`)?.facts;
  expect(facts(`{"account":9007199254740993,"items":[{"usd":1.50},[]],"where":""}`)).toEqual([
    ["account", "9007199254740993"],
    ["items", `[{"usd": 1.50}, []]`],
    ["where", ""],
  ]);
  expect(facts(`"all orders"`)).toEqual([["args", "all orders"]]);
  expect(facts("{}")).toEqual([]);
});
