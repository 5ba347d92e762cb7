import type { CommandSpec } from "../core/command.js";

/** The benchmark parses its own flags and prints its own help. */
export const bench: CommandSpec = {
  name: "bench",
  summary: "run a benchmark against a server",
  offline: true,
  raw: true,
  examples: ["corvo bench", "corvo bench --jobs 50000 --concurrency 50", "corvo bench --help"],
  async run(session, args) {
    const { runBench } = await session.io.load.bench();
    const { server = session.io.env.CORVO_SERVER, apiKey } = session.flags;
    // Placed before its own flags, of which the last one wins.
    const connection = [
      ...(server === undefined ? [] : ["--server", server]),
      ...(apiKey ? ["--api-key", apiKey] : []),
    ];
    return await runBench([...connection, ...args], session.io);
  },
};
