// Sends a command from any node to the leader of the command's shard. Client requests do not use this, because they are
// forwarded as whole HTTP requests. The relay is for the few commands that a node creates itself, for a shard that
// another node may lead. Such commands write audit records, record when an API key was last used, assign a new
// namespace to a shard, import data, and redeliver server-wide webhooks.
import type { ServerHttp2Stream } from "node:http2";
import { buffer } from "node:stream/consumers";
import { deserialize, serialize } from "node:v8";
import { isRefusal, type Refusal, sleep } from "@corvo/protocol";
import { accessLost, type Command, notLeader, outcomeUnknown, type Replica } from "@corvo/replica";
import { askLeader } from "./ask-leader.js";
import type { Membership } from "./membership.js";

const path = "/peer/command";
/** A command waits this long for a leader. */
const leaderWaitMs = 10_000;
const retryMs = 25;

type Outcome = Uint8Array | Refusal;

interface Request {
  command: Command;
  isDryRun: boolean;
}

/**
 * Executes commands on a shard's leader, whether that is this node or another node. It also handles the commands that
 * other nodes send to this node for execution.
 */
export class CommandRelay {
  /** `membership` is undefined on a node that cannot have peers. */
  constructor(
    private readonly replica: Pick<Replica, "call" | "dryRun" | "serving">,
    private readonly membership: Pick<Membership, "clock" | "http" | "hasPeers" | "leader" | "whenLeader"> | undefined,
  ) {
    membership?.http.on(path, (stream) => {
      // Stream errors can be ignored here, because reading the stream fails with the same error.
      stream.on("error", () => {});
      this.serve(stream).catch(() => stream.destroy());
    });
  }

  get hasLeader(): boolean {
    return this.membership?.hasPeers !== true || this.membership.leader !== undefined;
  }

  /**
   * Executes a command, and resolves to its response or its error. The promise never rejects. If the leader fails after
   * receiving the command, the outcome is unknown, and the command is not sent again.
   */
  call(command: Command): Promise<Outcome> {
    return this.atLeader({ command, isDryRun: false });
  }

  /** Returns the error that the command would get, if any, without executing it. */
  async dryRun(command: Command): Promise<Refusal | undefined> {
    const outcome = await this.atLeader({ command, isDryRun: true });
    return isRefusal(outcome) ? outcome : undefined;
  }

  private async atLeader(request: Request): Promise<Outcome> {
    const { membership } = this;
    if (!membership?.hasPeers) return this.execute(request);
    const { clock } = membership;
    const untilMs = clock.monotonicMs() + leaderWaitMs;
    for (;;) {
      const leader = await membership.whenLeader(untilMs - clock.monotonicMs());
      if (leader === undefined) return notLeader();
      const outcome =
        accessLost(request.command) ??
        (await (this.replica.serving ? this.execute(request) : send(membership.http, leader.peerAddress, request)));
      if (!isRefusal(outcome) || outcome.reason !== "NOT_LEADER" || clock.monotonicMs() >= untilMs) return outcome;
      await sleep(clock, retryMs);
    }
  }

  private async execute({ command, isDryRun }: Request): Promise<Outcome> {
    return isDryRun ? ((await this.replica.dryRun(command)) ?? new Uint8Array(0)) : this.replica.call(command);
  }

  private async serve(stream: ServerHttp2Stream): Promise<void> {
    const outcome = await this.execute(deserialize(await buffer(stream)));
    stream.respond({ ":status": 200 });
    // The node that relayed this command is not shutting down itself. Send it NOT_LEADER instead of SHUTTING_DOWN, so
    // that it can retry with the next leader.
    stream.end(serialize(isRefusal(outcome) && outcome.reason === "SHUTTING_DOWN" ? notLeader() : outcome));
  }
}

async function send(http: Membership["http"], address: string, { command, isDryRun }: Request): Promise<Outcome> {
  const body = serialize({ command: { ...command, mayContinue: undefined }, isDryRun } satisfies Request);
  const asked = askLeader(http, address, { ":method": "POST", ":path": path }, body, new AbortController().signal);
  // `askLeader` fails if the connection to the leader is just closing. In that case the request was never sent.
  const response = await asked.catch(() => "unsent" as const);
  if (response === "lost") return outcomeUnknown();
  if (typeof response === "string" || Number(response.headers[":status"]) !== 200) return notLeader();
  try {
    return deserialize(Buffer.concat([...response.parts, ...(response.rest ? [await buffer(response.rest)] : [])]));
  } catch {
    return outcomeUnknown();
  }
}
