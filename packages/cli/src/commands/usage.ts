// `corvo usage` and `corvo cache` summarize the tokens and costs that workers have reported.

import type { UsageGroup } from "@corvo/gen/corvo/rest-types.js";
import type { CommandGroup } from "../core/command.js";
import { rpcCommand } from "./rpc-command.js";

export const usage = rpcCommand("getUsageSummary", {
  command: "usage",
  summary: "show the token usage and costs that workers have reported",
  examples: ["corvo usage", "corvo usage --period 7d --group-by model", "corvo usage --period 90m -o json"],
  overrides: {
    period: {
      flag: "period <duration>",
      mayBeEmpty: true,
      description: "how far back to look, for example 90m, 24h or 7d (default: 24h)",
    },
    group_by: {
      flag: "group-by <what>",
      mayBeEmpty: true,
      description: "break the totals down by queue, model, provider, namespace, hour or day",
    },
  },
  name: ({ period }) => period,
  print(summary, session) {
    const { totals } = summary;
    session.line(`Usage summary (${summary.period})`);
    session.line(`Window: ${summary.from} -> ${summary.to}`);
    session.line(`Total rows: ${totals.count}`);
    session.line(`Input tokens: ${totals.input_tokens}`);
    session.line(`Output tokens: ${totals.output_tokens}`);
    session.line(`Cache create tokens: ${totals.cache_creation_tokens}`);
    session.line(`Cache read tokens: ${totals.cache_read_tokens}`);
    session.line(`Total cost USD: ${totals.cost_usd.toFixed(6)}`);
    if (!summary.groups?.length) return;
    session.line("Groups:");
    for (const one of summary.groups) session.line(groupLine(one));
  },
});

function groupLine(g: UsageGroup): string {
  const cache = `cache_create=${g.cache_creation_tokens} cache_read=${g.cache_read_tokens}`;
  return `- ${g.key} rows=${g.count} in=${g.input_tokens} out=${g.output_tokens} ${cache} cost=${g.cost_usd.toFixed(6)}`;
}

const cacheStats = rpcCommand("getUsageSummary", {
  command: "stats",
  summary: "show the AI prompt cache usage that workers reported in the last 24 hours",
  examples: ["corvo cache stats"],
  omit: ["period", "group_by"],
  name: ({ period }) => period,
  print({ totals: { cache_creation_tokens: created, cache_read_tokens: read } }, session) {
    session.line(`Cache create tokens: ${created}`);
    session.line(`Cache read tokens: ${read}`);
    session.line(`Estimated hit rate:  ${((100 * read) / Math.max(1, read + created)).toFixed(1)}%`);
  },
});

export const cacheGroup: CommandGroup = {
  name: "cache",
  summary: "show prompt cache usage",
  subcommands: [cacheStats],
};
