// Writes a scenario's program in the instructions of DRIVER.md, as it is before or after a deploy. Every function waits for
// the trial, which decides when and how it ends.
import { type Change, crashesMax, type Node, rootId, type Step, type Try } from "./scenario.js";

type Instruction = Record<string, unknown>;

/** The payload of every job of a trial. An undo job has `undo` in place of `job`. */
export interface Payload {
  trial: number;
  job?: string;
  undo?: string;
}

/** A change, and the node at which it is made. */
export interface Deploy {
  change: Change;
  target: string;
}

export const queue = "programs";
/** How many killed workers one trial may see. */
export const killsMax = 2;
/** Crashes, kills and one lost response must never use up the attempts of a job or a step. */
export const jobOptions = { maxAttempts: crashesMax + killsMax + 2, backoff: "fixed", backoffBaseMs: 500 };
/** The label of a function that follows a mistake, and so must never run. */
export const forbidden = "the step after a mistake";
export const discard = { discard: { cause: "The program gives up." } };

/** A handler that goes on after an outage must say what becomes of the steps that may have acted. */
function afterCatch({ id, afterwards, catchesOutages }: Try): Instruction[] {
  if (afterwards === "discards") return [discard];
  return afterwards === "goes on" && catchesOutages ? [{ keepCaught: `${id}-keep` }] : [];
}

export class Code {
  constructor(
    private readonly trial: number,
    private readonly deploy: Deploy | undefined,
  ) {}

  ofJob(id: string, body: Node[]): Instruction[] {
    return id === rootId && this.deploy?.change === "early discard" ? [discard] : this.block(body);
  }

  private block(nodes: Node[]): Instruction[] {
    return nodes.flatMap((node) => (node.id === this.deploy?.target ? this.changed(node) : this.node(node)));
  }

  private changed(node: Node): Instruction[] {
    const code = this.node(node);
    const [first] = code;
    const afterMistake = { step: "after", program: [{ wait: forbidden }] };
    switch (this.deploy?.change) {
      case "patch":
        return [{ patched: "patch", program: [{ step: "added" }] }, ...code];
      case "bug":
        return [{ throw: "The new code has a bug." }];
      case "rename":
        return [{ ...first, step: "renamed" }];
      case "nested call":
        return [{ ...first, program: [afterMistake] }];
      case "repeated name":
        return [first, first, afterMistake];
      default:
        return code;
    }
  }

  private node(node: Node): Instruction[] {
    const { id } = node;
    const child = { queue, options: jobOptions };
    switch (node.kind) {
      case "step":
        return [this.step(node)];
      case "sleep":
        return [{ sleep: id, ms: node.ms }];
      case "wait":
        return [{ waitFor: id, timeoutMs: node.signal === "never" ? 2000 : undefined }];
      case "approval":
        return [{ approval: id, question: id }];
      case "group": {
        const { concurrency } = node;
        const programs = node.branches.map((branch) => this.block(branch));
        if (concurrency === undefined) return [{ all: id, branches: { ...programs } }];
        return [{ map: id, items: [...programs.keys()], concurrency, program: [{ switch: programs }] }];
      }
      case "try":
        return [
          {
            try: this.block(node.body),
            catch: [this.step(node.handler), ...afterCatch(node)],
            except: node.catchesOutages ? undefined : "exhausted",
            rethrow: node.afterwards === "rethrows",
          },
        ];
      case "call": {
        const payloads = node.children.map((job) => this.payload({ job: job.id }));
        return [
          payloads.length > 1 ? { callAll: id, payloads, ...child } : { call: id, payload: payloads[0], ...child },
        ];
      }
      case "start": {
        const end = { result: [{ result: id }], first: [{ first: `${id}-first`, children: [id] }], nothing: [] };
        const start = { start: id, payload: this.payload({ job: node.child.id }), attached: true, ...child };
        return [start, ...this.block(node.meanwhile), ...end[node.awaits]];
      }
    }
  }

  private step({ id, hasUndo, isIrreversible, isCounted }: Step): Instruction {
    return {
      step: id,
      program: [{ wait: id }],
      suffix: isCounted ? "counter" : undefined,
      label: id,
      irreversible: isIrreversible || undefined,
      undo: hasUndo ? { queue, payload: this.payload({ undo: id }), options: jobOptions } : undefined,
    };
  }

  private payload(fields: Omit<Payload, "trial">): Payload {
    return { trial: this.trial, ...fields };
  }
}
