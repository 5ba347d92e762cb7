import { expect, it } from "vitest";
import { addTerm, keySearches, readQuery, removeTerm, setTerm, tagNames } from "./query.js";

const nowMs = Date.parse("2026-01-02T12:00:00Z");

it("reads the conditions of the command line", () => {
  const { terms, request } = readQuery(`state:dead,held age>1d error~"timed out"`, nowMs);
  expect(terms.map(({ text }) => text)).toEqual(["state:dead,held", "age>1d", `error~"timed out"`]);
  expect(request).toMatchObject({ state: ["dead", "held"], errorContains: "timed out" });
  expect(readQuery("stat:dead", nowMs).fault?.hint).toContain("did you mean state?");
});

it("changes single conditions and keeps the others as they were written", () => {
  const query = readQuery(`state:dead tag.a:"b c" queue:q`, nowMs);
  expect(setTerm(query, "state", "held")).toBe(`tag.a:"b c" queue:q state:held`);
  expect(setTerm(query, "queue", "")).toBe(`state:dead tag.a:"b c"`);
  expect(removeTerm(query, query.terms[1])).toBe("state:dead queue:q");
});

it("offers to search for a value as the other kinds of key", () => {
  const offers = (text: string) => keySearches(readQuery(text, nowMs)).map((search) => search.text);
  expect(offers(addTerm("queue:q", "order-7"))).toEqual(["queue:q key:order-7", "queue:q idempotency:order-7"]);
  expect(offers(`key:"a b"`)).toEqual([`idempotency:"a b"`]);
  expect(offers("state:dead")).toEqual([]);
});

it("takes a bare word for an id or for text in payloads", () => {
  expect(addTerm("state:dead", "job_18f2")).toBe("state:dead id:job_18f2");
  expect(addTerm("", `ada "the" first`)).toBe(`payload~"ada \\"the\\" first"`);
  expect(readQuery(addTerm("", `ada "the" first`), nowMs).request).toMatchObject({
    payloadContains: `ada "the" first`,
  });
});

it("offers the tags of the query and the most frequent ones, if a condition can name them", () => {
  const tags = [`{"a":"1","b":"1","c":"1","x y":"1","o":{}}`, `{"c":"2","b":"2","x y":"2","o":{}}`, "", "null"];
  const jobs = tags.map((tagsJson) => ({ tagsJson }));
  expect(tagNames(readQuery("tag.z:1", nowMs), jobs)).toEqual(["tag.b", "tag.c", "tag.z"]);
});

it.each(["*", "pay*", "a*b", "a\tb", `a\\"b`])("a chosen queue %j means only that queue", (queue) => {
  const { request } = readQuery(setTerm({ terms: [] }, "queue", queue), nowMs);
  expect(request).toMatchObject({ queue, queuePrefix: "" });
});
