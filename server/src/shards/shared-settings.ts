import { SharedSettingReader, SharedSettingsCommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { isRefusal, limits, type Refusal, refuse, textOf, Verb } from "@corvo/protocol";
import { accessLost, type Command, type Replica, type Reply } from "@corvo/replica";
import { FewAtATime } from "@corvo/storage";
import { onlySome } from "./as-batch.js";
import { shareSettings } from "./duties.js";

const adding: ReadonlySet<number> = new Set([Verb.SET_POLICY, Verb.SET_WEBHOOK]);
const removing: ReadonlySet<number> = new Set([Verb.DELETE_POLICY, Verb.DELETE_WEBHOOK]);
const mebibyte = 1024 * 1024;

const all = new SharedSettingsCommandReader();
const one = new SharedSettingReader();

/** Changes policies and webhooks. Each change copies all of them to each shard, so they run one at a time, and namespaces take turns. */
export class SharedSettings {
  private readonly ofNamespace = new FewAtATime(1);
  private readonly ofServer = new FewAtATime(1);

  constructor(
    private readonly first: Replica,
    private readonly shards: readonly Replica[],
  ) {}

  concerns({ verb }: Command): boolean {
    return adding.has(verb) || removing.has(verb);
  }

  /** Answers when all shards have the change. */
  async submit(given: Command, reply: Reply): Promise<void> {
    const command = { ...given, body: given.body.slice() };
    const answer = await this.ofNamespace.run(() => this.ofServer.run(() => this.change(command)), command.namespace);
    if (isRefusal(answer)) reply.refused(answer);
    else reply.answer(answer, 0);
  }

  private async change(command: Command): Promise<Uint8Array | Refusal> {
    const { first } = this;
    const early = accessLost(command) ?? (adding.has(command.verb) ? noRoom(first, command) : undefined);
    const answer = early ?? (await first.call(command));
    if (isRefusal(answer)) return answer;
    const refusal = (await shareSettings(first.engine, this.shards)) ?? (await this.deleteInOthers(command));
    return refusal === undefined ? answer : onlySome(refusal);
  }

  /** A shard keeps the webhook that it has made for its callbacks when it gets the settings. */
  private async deleteInOthers(command: Command): Promise<Refusal | undefined> {
    if (command.verb !== Verb.DELETE_WEBHOOK) return undefined;
    return (await Promise.all(this.shards.slice(1).map((shard) => shard.call(command)))).find(isRefusal);
  }
}

/** A namespace other than `default` gets an eighth of the limit, and all of these together three quarters. */
function noRoom({ engine }: Replica, { namespace, body }: Command): Refusal | undefined {
  const { buf, settingsStart, settingsEnd, settingsCount } = all.read(engine.sharedSettings());
  let own = body.length;
  for (let i = 0; i < settingsCount; i++) {
    const { namespaceStart, namespaceEnd } = one.read(buf, settingsStart[i], settingsEnd[i]);
    if (textOf(buf, namespaceStart, namespaceEnd) === namespace) own += settingsEnd[i] - settingsStart[i];
  }
  const max = limits.sharedSettingsBytesMax;
  const [ownMax, allMax] = namespace === "" ? [max, max] : [max / 8, (3 * max) / 4];
  if (own <= ownMax && buf.length + body.length <= allMax) return undefined;
  const what = own > ownMax ? `a namespace can have ${ownMax / mebibyte}` : `the server can have ${allMax / mebibyte}`;
  return refuse("QUOTA_EXCEEDED", `with several shards, the policies and webhooks of ${what} MiB; delete some first`);
}
