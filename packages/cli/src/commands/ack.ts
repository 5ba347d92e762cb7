// The commands that report on a fetched job by hand: `ack`, `fail`, `release` and `commit`.

import { usageFailure } from "../core/failure.js";
import { readText } from "../input/json-input.js";
import type { FieldOverride } from "../input/request-flags.js";
import { rejectTogether } from "../input/values.js";
import { age, plural } from "../text/format.js";
import { RawJson } from "../text/json.js";
import { rpcCommand } from "./rpc-command.js";

/** The fencing token identifies the lease, so the other fields that can do so get no flags. */
const leaseFields = ["worker_id", "attempt"];

const fence: FieldOverride = {
  description:
    "fencing token printed by corvo job fetch; the request is rejected if the job has been leased again since (default: apply to the current lease)",
  // A token has 64 bits, which is more than a JavaScript number can hold.
  parse(given) {
    if (/^(0|[1-9][0-9]{0,19})$/.test(given) && BigInt(given) < 2n ** 64n) return new RawJson(given);
    throw usageFailure(
      `--fence "${given}" is not a fencing token`,
      "use the number in the FENCE column of corvo job fetch",
    );
  },
};

const agentStatus: FieldOverride = {
  flag: "agent-status <word>",
  description: "for agent jobs: continue (run another iteration), hold (wait for approval) or done",
};

export const ack = rpcCommand("ack", {
  command: "ack <job...>",
  summary: "mark fetched jobs as completed",
  examples: [
    "corvo job ack job_18a3f7c2e41b9a000000000c41 --fence 7",
    `corvo job ack job_18a3f7c2e41b9a000000000c41 --fence 7 --result '{"message_id": "a1"}'`,
    "corvo job fetch emails.send --count 10 -o name | corvo job ack -",
  ],
  omit: [...leaseFields, "trace", "ack_status", "step_status", "exit_reason"],
  inline: { usage: "" },
  overrides: {
    fence,
    agent_status: agentStatus,
    artifacts: {
      flag: "artifact <name=url>",
      description: "name and URL of a file that the job produced (can be repeated)",
      parse(given) {
        const [, name, url] = /^([^=:]+)=(.+)$/s.exec(given) ?? [];
        if (url !== undefined) return { name, url };
        throw usageFailure("--artifact must have the form name=url", "for example report.pdf=s3://reports/7.pdf");
      },
    },
  },
  extraFlags: [{ flags: "--exit-chain", description: "finish the job's chain now and skip its remaining steps" }],
  prepare({ request, flags }) {
    if (flags.exitChain) request.step_status = "exit";
  },
  success(_, { request: { job_id: id, agent_status: status } }) {
    if (status === "continue") return `Job ${id}: iteration finished`;
    return `Job ${id} ${status === "hold" ? "held" : "completed"}`;
  },
});

export const fail = rpcCommand("fail", {
  command: "fail <job> <error>",
  summary: "report that a fetched job has failed",
  examples: [
    `corvo job fail job_18a3f7c2e41b9a000000000c41 "SMTP 535 auth failed" --fence 7`,
    `corvo job fail job_18a3f7c2e41b9a000000000c41 "crashed" --backtrace @trace.txt`,
    `corvo job fail job_18a3f7c2e41b9a000000000c41 "rate limited" --retry-after 90s`,
    `corvo job fail job_18a3f7c2e41b9a000000000c41 "card declined" --final -o json`,
  ],
  notes: ["Corvo retries the job after its backoff delay. If this was the last attempt, the job becomes dead."],
  omit: leaseFields,
  overrides: {
    fence,
    backtrace: {
      description: "stack trace to store with the error: text, @file, or - for standard input",
      parse: (given, session) => readText(session.io, "backtrace", given),
    },
  },
  prepare: ({ flags }) => rejectTogether(flags, "retry-after", "final"),
  success({ status, next_attempt_at: next, attempts_remaining: left }, { session: { io }, request }) {
    const when = next === undefined ? "" : io.stdoutIsTty ? ` ${age(next, io.nowMs())}` : ` at ${next}`;
    return `Job ${request.job_id}: ${status}${when} (${left ? plural(left, "attempt") : "no attempts"} left)`;
  },
});

export const release = rpcCommand("release", {
  command: "release <job...>",
  summary: "return fetched jobs to their queue without using up an attempt",
  examples: [
    "corvo job release job_18a3f7c2e41b9a000000000c41 --fence 7",
    `corvo job release job_18a3f7c2e41b9a000000000c41 --checkpoint '{"page": 3}'`,
    `corvo job release job_18a3f7c2e41b9a000000000c41 --delay 10m --reason "not paid yet"`,
    "corvo job release job_18a3f7c2e41b9a000000000c41 --cancel -o json",
  ],
  notes: ["The job becomes pending again, ahead of other jobs with the same priority. Use --delay to postpone it."],
  omit: [...leaseFields, "count_attempt", "unstarted", "between_steps"],
  overrides: { fence },
  prepare: ({ flags }) => rejectTogether(flags, "delay", "cancel"),
  success: (_, { request }) => `Job ${request.job_id} ${request.cancel ? "cancelled" : "released"}`,
});

export const commit = rpcCommand("commit", {
  command: "commit <job>",
  summary: "complete a fetched job and enqueue follow-up jobs atomically",
  examples: [
    `corvo job commit job_18a3f7c2e41b9a000000000c41 --fence 7 --result '{"ok": true}' --job '{"queue": "emails.send", "payload": {"n": 1}}'`,
    `corvo job commit job_18a3f7c2e41b9a000000000c41 --keep --checkpoint '{"page": 3}' --usage '{"model": "m", "cost_usd": 0.02}'`,
    "corvo job commit job_18a3f7c2e41b9a000000000c41 --request-id once -o json",
  ],
  notes: [
    "New jobs become children of the fetched job unless they set parent_id. If any new job is rejected, nothing changes.",
  ],
  omit: [...leaseFields, "hold_reason", "step_status"],
  overrides: {
    fence,
    agent_status: agentStatus,
    jobs: { flag: "job", description: "job to enqueue, as JSON or @file (can be repeated)" },
  },
  success: ({ state, job_ids: added }, { request }) =>
    `Job ${request.job_id}: ${state}${added.length > 0 ? `; added ${added.join(", ")}` : ""}`,
});
