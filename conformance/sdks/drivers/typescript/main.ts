import { CorvoError } from "@corvo/sdk";
import { onLines } from "../../lines.js";
import { type Args, clientVerbs, UnsupportedVerb } from "./client-verbs.js";
import { workerVerbs } from "./worker-verbs.js";

/** Speaks the protocol of DRIVER.md for the TypeScript SDK. */
const say = (line: object): void => void process.stdout.write(`${JSON.stringify(line, plain)}\n`);
const verbs: Record<string, (args: Args) => unknown> = { ...clientVerbs, ...workerVerbs(say) };

function plain(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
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

export function described(thrown: unknown): object {
  if (thrown instanceof CorvoError) {
    const { reason, code, field, retryAfterMs, outcomeUnknown, message } = thrown;
    return { reason, code, field, retryAfterMs, outcomeUnknown, message };
  }
  const { message, stack } = thrown as Error;
  if (thrown instanceof UnsupportedVerb) return { reason: "UNSUPPORTED", message };
  if (thrown instanceof RangeError || thrown instanceof TypeError) return { reason: "INVALID_ARGUMENT", message };
  return { reason: "CRASH", message: stack ?? String(thrown) };
}

onLines(process.stdin, (line) => void answer(line));
process.stdin.on("end", () => process.exit());
say({ event: "ready", language: "typescript", protocol: 1 });
