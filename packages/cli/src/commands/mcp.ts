// `corvo mcp` serves the Model Context Protocol. The implementation in ../mcp is loaded on demand, because the MCP SDK
// would slow down the start of every other command.

import { type CommandSpec, flagValue } from "../core/command.js";
import { usageFailure } from "../core/failure.js";

export const mcp: CommandSpec = {
  name: "mcp",
  summary: "let an AI agent inspect and operate Corvo through the Model Context Protocol",
  examples: ["corvo mcp", "corvo mcp --allow-writes", "corvo mcp --http 8090 --tools tools.json"],
  flags: [
    {
      flags: "--allow-writes",
      description: "add tools that enqueue, retry, cancel and signal jobs, and pause and resume queues",
    },
    {
      flags: "--tools <file>",
      description: "add your own tools from a JSON file; each call of such a tool runs as a job",
    },
    {
      flags: "--http <[host:]port>",
      description: "serve HTTP instead of standard input and output (default host: 127.0.0.1)",
    },
  ],
  notes: [
    "By default, the agent can only read. No built-in tool approves or deletes anything.",
    "Without --http, the agent connects through standard input and output, and acts with your credentials. With --http, each caller sends its own generated API key as a bearer token, and your credentials are never used.",
  ],
  async run(session, _args, flags) {
    const options = {
      allowWrites: flags.allowWrites === true,
      toolsFile: flagValue(flags, "tools"),
      address: flagValue(flags, "http"),
    };
    if (session.context?.readOnly && (options.allowWrites || options.toolsFile !== undefined))
      throw usageFailure(
        `the context ${session.context.name} is read-only`,
        "leave out --allow-writes and --tools, or use another context",
      );
    if (options.address !== undefined && session.flags.apiKey)
      throw usageFailure("--api-key cannot be used with --http", "each caller sends its own API key as a bearer token");
    const { serveMcp } = await import("../mcp/serve.js");
    await serveMcp(session, options);
  },
};
