import { built } from "../core/build-info.js";
import { type CommandSpec, flagValue } from "../core/command.js";
import { exitCodes } from "../core/failure.js";
import type { Session } from "../core/session.js";
import type { Finding } from "../doctor/finding.js";
import { machineChecks } from "../doctor/machine-checks.js";
import { serverChecks } from "../doctor/server-checks.js";
import { oneLine } from "../output/table.js";

export const doctor: CommandSpec = {
  name: "doctor",
  summary: "diagnose problems with the cluster, its queues and this machine",
  examples: [
    "corvo doctor",
    "corvo doctor --server http://10.0.0.1:8080 -o json",
    "corvo doctor --data-dir /var/lib/corvo --config corvo.yaml",
  ],
  flags: [
    {
      flags: "--data-dir <dir>",
      description:
        "data directory to check on this machine (default: the one in the server's configuration, if it exists)",
    },
    { flags: "--config <file>", description: "server configuration file to check (env: CORVO_CONFIG)" },
  ],
  notes: [
    "This command changes nothing, and it works even when the cluster has no leader. Each problem comes with advice on how to fix it.",
    "If a node does not start, run this command on that node's machine. It then verifies every file in the data directory. The node cannot start until the check has finished.",
    "The exit code is 0 if no check failed (there may be warnings), 1 if a check failed, and 6 if the server is unreachable.",
  ],
  async run(session, _args, flags) {
    const { findings: ofServer, reached } = await serverChecks(session, built.version);
    const ofMachine = await machineChecks(session, {
      dataDir: flagValue(flags, "dataDir"),
      config: flagValue(flags, "config"),
    });
    const findings = [...ofServer, ...ofMachine];
    print(session, findings);
    if (!findings.some((one) => one.status === "fail")) return exitCodes.ok;
    return reached ? exitCodes.failed : exitCodes.unreachable;
  },
};

function print(session: Session, findings: readonly Finding[]): void {
  if (session.output === "ndjson") return session.lines(findings.map((one) => JSON.stringify(one)));
  if (session.object({ findings })) return;
  if (session.output === "name")
    return session.lines(
      findings.filter(({ status }) => status === "warn" || status === "fail").map((one) => one.check),
    );
  const c = session.colors;
  const paints = { ok: c.green, note: c.cyan, warn: c.yellow, fail: c.red };
  const width = Math.max(...findings.map((one) => one.check.length));
  for (const { check, status, message, advice, runbook } of findings) {
    if (session.quiet && status === "ok") continue;
    session.line(`${paints[status](status.padEnd(4))}  ${check.padEnd(width)}  ${oneLine(message)}`);
    for (const line of [advice, runbook && `see ${runbook}`])
      if (line) session.line(`${" ".repeat(width + 8)}${c.cyan(oneLine(line))}`);
  }
}
