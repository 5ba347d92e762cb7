// `corvo approval-policy` manages the rules that hold agent jobs for human approval.

import type { ApprovalPolicy } from "@corvo/gen/corvo/rest-types.js";
import { type CommandGroup, flagValue } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import { shortDuration } from "../text/format.js";
import { rpcCommand } from "./rpc-command.js";

function otherConditions(policy: ApprovalPolicy): string | undefined {
  const parts = Object.entries(policy.tags ?? {}).map(([key, value]) => `${key}=${value}`);
  if (policy.min_cost_usd !== undefined) parts.push(`cost>=${policy.min_cost_usd}`);
  if (policy.min_iteration) parts.push(`iteration>=${policy.min_iteration}`);
  return parts.join(",") || undefined;
}

const listPolicies = rpcCommand("listApprovalPolicies", {
  command: "list",
  summary: "list approval policies, newest first",
  examples: ["corvo approval-policy list", "corvo approval-policy list -o wide"],
  table: () => ({
    empty: "No approval policies configured",
    columns: [
      { title: "ID", value: (row) => row.id },
      { title: "NAME", value: (row) => row.name },
      { title: "MODE", value: (row) => row.mode },
      { title: "ENABLED", value: (row) => String(row.enabled) },
      { title: "QUEUE", value: (row) => row.queue ?? "" },
      { title: "TAG", value: (row) => (row.tag_key ? `${row.tag_key}=${row.tag_value ?? ""}` : "") },
      { title: "NAMESPACE", value: (row) => row.namespace ?? "all", wide: true },
      { title: "OTHER CONDITIONS", value: otherConditions, wide: true },
      {
        title: "ANSWER WITHIN",
        value: ({ answer_within_seconds: seconds }) => (seconds ? shortDuration(seconds * 1000) : "-"),
        wide: true,
      },
    ],
  }),
});

const setPolicy = rpcCommand("setApprovalPolicy", {
  command: "set <name>",
  summary: "add an approval policy",
  examples: [
    "corvo approval-policy set risky --tag risk=high --answer-within 30m",
    "corvo approval-policy set costly --queue agents.research --min-cost 1 --mode all",
    "corvo approval-policy set long --min-iteration 20 -o json",
  ],
  notes: [
    "Whenever an agent job finishes an iteration and asks to continue, Corvo checks the policies, and holds the job for approval if a policy matches. A policy without conditions matches no jobs.",
  ],
  omit: ["enabled", "tag_key", "tag_value"],
  overrides: {
    mode: { mayBeEmpty: true },
    min_cost_usd: "min-cost",
    answer_within_seconds: {
      flag: "answer-within",
      description:
        "deadline for approving or rejecting a held job, up to 720h; the dashboard shows the time left, and the job stays held after the deadline (default: no deadline)",
    },
  },
  extraFlags: [
    { flags: "--tag <k=v>", description: "a condition that matches jobs with this tag" },
    { flags: "--disabled", description: "create the policy without enabling it" },
  ],
  prepare({ request, flags }) {
    const [, key, value] = /^([^=]+)=(.*)$/s.exec(flagValue(flags, "tag") ?? "") ?? [];
    if (flags.tag !== undefined && key === undefined)
      throw usageFailure("tag must be key=value", `corvo approval-policy set ${request.name} --tag risk=high`);
    Object.assign(request, { enabled: !flags.disabled, tag_key: key, tag_value: value });
  },
  name: ({ id }) => id,
  success: ({ name }) => `approval policy set: ${name}`,
  after(_, { session, flags }) {
    if (["queue", "tag", "tags", "minCost", "minIteration"].every((flag) => flags[flag] === undefined))
      session.note(
        "note: this policy has no conditions, so it matches no jobs. Add --queue, --tag, --tags, --min-cost or --min-iteration",
      );
  },
});

export const approvalPolicyGroup: CommandGroup = {
  name: "approval-policy",
  summary: "define which agent jobs need approval before they continue",
  subcommands: [listPolicies, setPolicy],
};
