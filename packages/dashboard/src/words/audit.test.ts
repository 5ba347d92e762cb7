import { methods } from "@corvo/gen/corvo/cli.js";
import { expect, it } from "vitest";
import { changeText } from "./audit.js";

it("says what a recorded call did, whichever protocol was used", () => {
  const texts = [
    ["POST", "/corvo.v1.QueueService/PauseQueue", "Pause queue"],
    ["POST", "/api/v1/queues/a%2Fb/pause", "Pause queue"],
    ["POST", "/api/v1/queues/mail/concurrency", "Set concurrency limit"],
    ["POST", "/api/v1/queues/mail/ageing", "Set priority ageing"],
    ["PUT", "/api/v1/schedules/nightly", "Set schedule"],
    ["POST", "/api/v1/approval-policies", "Add approval policy"],
    ["DELETE", "/api/v1/auth/keys", "Delete API key"],
    ["POST", "/elsewhere", "POST /elsewhere"],
  ];
  expect(texts.map(([method, path]) => changeText(method, path))).toEqual(texts.map(([, , text]) => text));
});

it("has the same phrase for a change's route as for its method, so that no phrase is only the words of a path", () => {
  for (const [name, method] of Object.entries(methods)) {
    if ("isRead" in method) continue;
    const phrase = changeText("POST", `/corvo.v1.Service/${name[0].toUpperCase()}${name.slice(1)}`);
    for (const { verb, path } of method.routes) expect.soft(changeText(verb, path), `${verb} ${path}`).toBe(phrase);
  }
});
