import { expect, test } from "vitest";
import { generateScenario } from "./generate.js";
import { History, type Run } from "./history.js";
import { allNodes, type Node, type Program, type Scenario, type Step } from "./programs.js";
import { judge } from "./verdict.js";

const step = (label: string, more: Partial<Step> = {}): Step => ({ kind: "step", label, ...more });
const sleep: Node = { kind: "sleep", label: "sleep", ms: 1 };
const paid: Node = { kind: "wait", label: "paid", signal: "paid", sent: "later" };

/**
 * Judges a history that is written as a list of events. `|` starts an execution, `lost` takes its lease, and any other word runs
 * the function of that label, with the key after a colon, and with a final error if the word ends with `!`.
 */
function verdictOf(program: Program, events: string, rest: Partial<History>, scenario: Partial<Scenario> = {}): string {
  const history = Object.assign(new History(), rest);
  history.signals.set("paid", 0);
  let execution = { startedAt: 0, lost: false };
  for (const word of events.split(" ")) {
    const at = history.note(word);
    const [label, key = label] = word.replace("!", "").split(":");
    const run: Run = {
      at,
      seenAt: at,
      key,
      execution,
      outcome: word.endsWith("!") ? "final error" : "returned",
      value: label,
    };
    if (word === "|") execution = { startedAt: at, lost: false };
    else if (word === "lost") execution.lost = true;
    else history.runs.set(label, [...history.runsOf(label), run]);
  }
  const platform = { cancelsBranches: true, scriptsChildren: false };
  const verdict = judge({ seed: 0, program, maxAttempts: 3, retries: false, ...scenario }, history, platform);
  return "reason" in verdict ? `${verdict.kind}: ${verdict.reason}` : verdict.kind;
}

const completed = (...result: unknown[]): Partial<History> => ({ job: { state: "completed", result } });

test("a function runs again only after a crash, with its key, and before the next step", () => {
  const [program, end] = [[step("a"), step("b")], completed("a", "b")];
  expect(verdictOf(program, "a lost | a b", end)).toBe("right");
  expect(verdictOf(program, "a | a b", end)).toMatch(/^wrong: a ran again/);
  expect(verdictOf(program, "a:1 lost | a:2 b", end)).toMatch(/^wrong: a ran with two different keys/);
  expect(verdictOf(program, "a b lost | a b", end)).toMatch(/^wrong: No uninterrupted run/);
  expect(verdictOf(program, "a", end)).toMatch(/^wrong: The job is completed/);
});

test("branches that take their names from a counter each run their step once", () => {
  const branches = [
    [sleep, step("a", { counted: true })],
    [paid, step("b", { counted: true })],
  ];
  const program: Program = [{ kind: "parallel", branches }];
  expect(
    verdictOf(
      program,
      "b:0 | a:1",
      completed([
        [null, "a"],
        ["paid", "b"],
      ]),
    ),
  ).toBe("right");
  expect(
    verdictOf(
      program,
      "b:0 | b:1",
      completed([
        [null, "b"],
        ["paid", "b"],
      ]),
    ),
  ).toMatch(/^wrong/);
  expect(
    verdictOf(
      program,
      "b:0 | a:1",
      completed([
        [null, "b"],
        ["paid", "a"],
      ]),
    ),
  ).toMatch(/^wrong/);
});

test("a race has one winner, and a cancelled loser does not start again", () => {
  const program: Program = [
    { kind: "race", branches: [[step("slow")], [paid]], sequels: [[step("cancel")], [step("ship")]] },
  ];
  const shipped = completed(JSON.parse('{"winner": 1, "value": ["paid"], "then": ["ship"]}'));
  expect(verdictOf(program, "slow ship", shipped)).toBe("right");
  expect(verdictOf(program, "slow ship | cancel", shipped)).toMatch(/^wrong/);
  expect(verdictOf(program, "slow ship lost | slow", shipped)).toMatch(/^wrong/);
});

test("a race may get another winner only from an added last step, and only if nothing after it was recorded", () => {
  const added = step("audit", { moved: true });
  const race = (winner: Program, ship = step("ship")): Program => [
    { kind: "race", branches: [winner, [sleep]], sequels: [[ship], [step("cancel")]] },
  ];
  const cancelled = completed(JSON.parse('{"winner": 1, "value": [null], "then": ["cancel"]}'));
  const changed = (program: Program, events: string, changedAt = 3) => {
    const change = { kind: "added step", fromExecution: 2, program };
    return verdictOf(race([paid]), events, { ...cancelled, changedAt }, { change });
  };
  expect(changed(race([paid, added]), "ship lost | cancel")).toMatch(/^known limit/);
  expect(changed(race([paid, added]), "ship | cancel", 2)).toMatch(/^wrong/);
  expect(changed(race([paid, added]), "| ship lost | cancel", 1)).toMatch(/^wrong/);
  expect(changed(race([paid, added]), "ship lost | cancel | cancel")).toMatch(/^wrong/);
  expect(changed(race([paid, added], step("ship", { attempts: 2 })), "ship lost | cancel")).toMatch(/^wrong/);
  expect(changed(race([added, paid]), "ship lost | cancel")).toMatch(/^wrong/);
  expect(changed([...race([paid]), added], "ship lost | cancel")).toMatch(/^wrong/);
});

test("a cancelled job has undone its steps, and has done nothing else since", () => {
  const program: Program = [
    { kind: "try", body: [step("charge"), paid, step("ship")], clause: "undo", handler: [step("refund")] },
  ];
  const cancelled = (events: string) =>
    verdictOf(
      program,
      events,
      { job: { state: "cancelled" }, cancelledAt: 1 },
      { cancel: { atEvent: 1, force: false } },
    );
  expect(cancelled("charge | refund")).toBe("right");
  expect(cancelled("charge")).toMatch(/^wrong/);
  expect(cancelled("charge | refund ship")).toMatch(/^wrong/);
});

test("a cancelled job starts no new work", () => {
  const history = { ...completed("a", "b"), cancelledAt: 1 };
  const scenario = { cancel: { atEvent: 1, force: false } };
  expect(verdictOf([step("a"), step("b")], "a b", history, scenario)).toBe("right");
  expect(verdictOf([step("a"), step("b")], "a | b", history, scenario)).toMatch(/^wrong: b ran although/);
});

test("only a wait that has timed out lets a cancelled job go on, and only until its next wait", () => {
  const cancelled = (timeouts: string[], ...between: Node[]) =>
    verdictOf(
      [step("a"), { ...paid, timeoutMs: 1 }, ...between, step("b"), sleep],
      "a | b",
      { job: { state: "cancelled" }, cancelledAt: 1, timeouts },
      { cancel: { atEvent: 1, force: false } },
    );
  expect(cancelled(["paid"])).toBe("right");
  expect(cancelled([])).toMatch(/^wrong: b ran although/);
  expect(cancelled(["paid"], sleep)).toMatch(/^wrong: b ran although/);
});

test("a job does not end as cancelled by itself", () => {
  expect(verdictOf([step("a")], "a", { job: { state: "cancelled" } })).toMatch(/^wrong/);
});

test("a step that new code has moved behind a failure may have run only under the old code", () => {
  const change = { kind: "moved step", fromExecution: 2, program: [sleep, step("b"), step("a", { moved: true })] };
  const dying = (events: string, changedAt: number) =>
    verdictOf([step("a"), sleep, step("b")], events, { job: { state: "dead" }, changedAt }, { change });
  expect(dying("a | b!", 2)).toBe("right");
  expect(dying("| b! a", 1)).toMatch(/^wrong/);
});

test("only a forced cancellation may stop new code in an added step before it has reached the old code's work", () => {
  const [a, b, c, added] = [step("a"), step("b"), step("c"), step("new", { moved: true })];
  const cancelled = (events: string, force = true, program: Program = [a, added, b, c, sleep], kind = "added step") =>
    verdictOf(
      [a, b, c, sleep],
      events,
      { job: { state: "cancelled" }, changedAt: events.split(" ").indexOf("|") + 1, cancelledAt: 9 },
      { change: { kind, fromExecution: 2, program }, cancel: { atEvent: 1, force } },
    );
  expect(cancelled("a b | new!")).toBe("right");
  expect(cancelled("a b | new!", false)).toMatch(/^wrong/);
  for (const events of ["| new", "a c | new!", "a b | new! c"]) expect(cancelled(events)).toMatch(/^wrong/);
  const patch: Node = { kind: "patched", label: "patch", added: true, body: [added] };
  for (const events of ["a b | new", "a b c | new"])
    expect(cancelled(events, true, [a, patch, b, c, sleep], "added patch")).toMatch(/^wrong/);
});

test("the output shows each text once and in order", () => {
  const program: Program = [{ kind: "write", label: "a" }, sleep, { kind: "write", label: "b" }, step("c")];
  const showing = (text: string) =>
    verdictOf(program, "c", { ...completed(null, null, null, "c"), texts: new Map([["", text]]) });
  expect(showing("<a><b>")).toBe("right");
  for (const text of ["<a><a><b>", "<b><a>", "<b>"]) expect(showing(text)).toMatch(/^wrong/);
});

test("an error excuses a job only if it names a step and nothing wrong has happened before", () => {
  const program = [step("step1"), step("step2")];
  const dying = (events: string, error: string) => verdictOf(program, events, { job: { state: "dead", error } });
  expect(dying("step1", 'Step "step2" has changed.')).toBe('failed by name: same code: Step "…" has changed.');
  expect(dying("step1", "Something has changed.")).toMatch(/^wrong/);
  expect(dying("step2", 'Step "step2" has changed.')).toMatch(/^wrong/);
  expect(dying("step1!", "planned failure")).toBe("right");
});

test("a warning about a child does not hide that new code has stopped the job or its rollback", () => {
  const warning = "Some work may not have been undone, because a step of the child job job_1 did not complete.";
  const dying = (cause: string) =>
    verdictOf([step("step1"), step("step2")], "step1", {
      job: { state: "dead", error: `${warning} The job's error was: ${cause}` },
    });
  const [changed, stopped] = [
    'STEP_CHANGED: step "step1" has changed.',
    'The rollback has stopped, so step "step1" has not been undone.',
  ];
  expect(dying(changed)).toMatch(/^failed by name/);
  expect(dying(`${stopped} The last error was: corvo: ${changed}`)).toMatch(/^failed by name/);
  expect(dying(`${stopped} The last error was: Something has changed.`)).toMatch(/^wrong/);
});

test("new code that has stopped a rollback is a named failure, even if the error quotes a planned one", () => {
  const change = {
    kind: "added step",
    fromExecution: 2,
    program: [step("step3", { moved: true }), step("step1"), step("step2")],
  };
  const dying = (events: string) => {
    const error = `STEP_CHANGED: step "step1" must be undone; the handler's error was: planned failure`;
    return verdictOf(
      [step("step1"), step("step2")],
      events,
      { job: { state: "dead", error }, changedAt: 2 },
      { change },
    );
  };
  expect(dying("step1 | step2!")).toMatch(/^failed by name/);
  expect(dying("step1 | step1")).toMatch(/^wrong/);
});

test("a child may stop anywhere if its error names a step, but must be right until then", () => {
  const child = { label: "child", program: [step("step1"), step("step2"), sleep] };
  const dying = (events: string, error: string) =>
    verdictOf([{ kind: "call", label: "call", child }], events, {
      job: { state: "dead", error: "The child job has failed." },
      children: new Map([["child", { state: "dead", error }]]),
    });
  expect(dying("step1", 'Step "step2" has changed.')).toMatch(/^failed by name/);
  expect(dying("step1", "Something has changed.")).toMatch(/^wrong/);
  expect(dying("step2 step1", 'Step "step2" has changed.')).toMatch(/^wrong/);
});

test("the seeds of the system test reach every kind of node and of change", () => {
  const scenarios = Array.from({ length: 150 }, (_, i) => generateScenario(i + 1));
  expect(new Set(scenarios.flatMap(({ program }) => allNodes(program)).map(({ kind }) => kind)).size).toBe(14);
  expect(new Set(scenarios.flatMap(({ change }) => change?.kind.split(" and ") ?? [])).size).toBe(6);
  expect(generateScenario(1)).toEqual(scenarios[0]);
});
