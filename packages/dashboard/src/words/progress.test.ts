import { expect, it } from "vitest";
import { progressOf } from "./progress.js";

it("reads a percentage or a count, with its message", () => {
  expect(progressOf('{"percent":99.9}')).toEqual({ percent: 99.9, text: "99%" });
  expect(progressOf('{"current":0,"total":2000,"message":"Reading"}')).toEqual({
    percent: 0,
    text: "0% · 0 of 2,000 · Reading",
  });
});

it.each(['{"page":3}', '{"percent":"40"}', '{"percent":140}', '{"current":1,"total":0}'])(
  "shows %s without a bar",
  (json) => expect(progressOf(json)).toEqual({ text: json }),
);
