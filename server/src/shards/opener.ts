import type { Storage } from "@corvo/storage";
import type { View } from "@corvo/view";
import type { ClusterFile } from "../cluster/cluster-file.js";
import type { Membership } from "../cluster/membership.js";
import { openMembership } from "../cluster/place.js";
import type { Log } from "../log.js";
import { Closers } from "../startup/closers.js";
import type { ServerOptions } from "../startup/options.js";
import { startReplica } from "../startup/replica.js";
import { closeStores, openStoresOfShard } from "../startup/stores.js";
import { openView } from "../startup/view.js";
import { LocalShard } from "./local-shard.js";
import type { Shard } from "./shard.js";

/** What a shard needs of its thread. */
export interface Surroundings {
  shard: number;
  /** Its own. */
  options: ServerOptions;
  log: Log;
  /** Ends the process. */
  onFatal: (cause: unknown, message?: string) => void;
}

/** Where a shard belongs. */
export interface Belonging {
  /** HTTP port of this node, and its cluster file. Undefined: it cannot have other members. */
  member?: { port: number; known: ClusterFile | undefined };
  /** Those of the first shard, which the others take when they are new. */
  clusterId?: string;
  key?: string;
}

/** The steps in the life of a shard. */
export interface Opener {
  /** Opens its files. No shard starts before those of all are open. */
  open(belonging: Belonging): Promise<void>;
  /** Replays the log. Resolves when the shard serves or, with other members, when it is connected. */
  start(): Promise<Shard>;
  /** Lets it follow the engine level of the first shard. */
  follow(level: () => number): void;
  /** Responds to pending commands, seals the log and closes what is open. */
  close(): Promise<void>;
}

/** For a shard in this thread. */
export class LocalOpener implements Opener {
  private readonly closers = new Closers();
  private stores: Storage | undefined;
  private membership: Membership | undefined;
  private firstLevel = (): number => 1;

  constructor(
    private readonly around: Surroundings,
    private readonly core: Promise<WebAssembly.Module>,
  ) {}

  get belonging(): Belonging {
    return { clusterId: this.stores?.identity.clusterId, key: this.membership?.file.key };
  }

  /** True: it has started before. Call it after `open`. */
  get hasEntries(): boolean {
    return this.stores!.log.lastIndex > 0;
  }

  async open({ member, clusterId, key }: Belonging): Promise<void> {
    const { shard, options, log, onFatal } = this.around;
    const damaged = (cause: Error): void => this.membership?.mender.archiveDamaged(cause);
    const stores = await openStoresOfShard(options, { shard, clusterId }, log, onFatal, member?.known, damaged);
    this.stores = stores;
    this.closers.add({ close: () => closeStores(stores) });
    if (member === undefined) return;
    this.membership = this.closers.add(
      await openMembership(member.known, stores, options, member.port, log, onFatal, key),
    );
    if (shard > 0) this.membership.followsLevel = () => this.firstLevel();
  }

  async start(): Promise<LocalShard> {
    const { closers, membership } = this;
    const { options, log, onFatal } = this.around;
    const stores = this.stores!;
    const stopped = (cause: unknown): void => {
      if (!membership?.mender.mend(cause)) onFatal(cause);
    };
    const opened = await startReplica(stores, await this.core, options, log, stopped, membership);
    let view: View | undefined;
    closers.add({ close: () => opened.stop().then(() => view?.stop()) });
    view = await openView(options, log, stores, opened);
    return closers.add(new LocalShard(stores, opened, view, membership, { options, log }));
  }

  follow(level: () => number): void {
    this.firstLevel = level;
  }

  close(): Promise<void> {
    return this.closers.close().catch((cause) => {
      if (!this.membership?.mender.hasStopped) throw cause;
    });
  }
}
