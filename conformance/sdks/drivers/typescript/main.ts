import { onLines } from "../../lines.js";
import { type Args, clientVerbs, described, UnsupportedVerb } from "./client-verbs.js";
import { workerVerbs } from "./worker-verbs.js";

/** Speaks the protocol of DRIVER.md for the TypeScript SDK. */
const say = (line: object): void => void process.stdout.write(`${JSON.stringify(line, plain)}\n`);
const verbs: Record<string, (args: Args) => unknown> = {
  ...clientVerbs,
  ...workerVerbs(say),
  leave: () => void process.stdin.destroy(),
};

/** Has no rule for a bigint, so that every case also checks that what the SDK returns can be serialized. */
function plain(name: string, value: unknown): unknown {
  if (typeof value === "number" && ["fence", "seq", "logIndex"].includes(name)) return String(value);
  return value === "" ? undefined : value;
}

async function answer(line: string): Promise<void> {
  const { id, verb, args } = JSON.parse(line) as { id: number; verb: string; args: Args };
  try {
    const does = verbs[verb];
    if (!does) throw new UnsupportedVerb(verb);
    say({ id, result: (await does(args)) ?? null });
  } catch (thrown) {
    say({ id, error: described(thrown) });
  }
}

onLines(process.stdin, (line) => void answer(line));
process.stdin.on("end", () => process.exit());
say({ event: "ready", language: "typescript", protocol: 1 });
