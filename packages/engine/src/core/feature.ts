// How a feature plugs into the engine. A feature is one folder in `features/`. Its `index.ts` passes its tables,
// commands, queries, timers and hooks to `defineFeature`, and `features/index.ts` lists it.
//
// Everything that runs during apply must be deterministic, and a command must return any refusal before its first change.

import type {
  DescField,
  DescMessage,
  DescMethod,
  DescMethodUnary,
  Message,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import { putRaw } from "@corvo/gen/corvo/fast/runtime.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { findVerb, isRefusal, type Refusal } from "@corvo/protocol";
import type { Command } from "./command.js";
import type { HoldRules } from "./hold-rules.js";
import { addHooks, always, createHookLists, type Hooks } from "./hooks.js";
import type { State } from "./state.js";
import type { AnyRow, AnyTable, PagedTableSlot, Table } from "./table.js";
import { decode, encode, fieldEnd, varintAt } from "./tables/bytes.js";
import { ensure } from "./tables/invariant.js";
import { resumesAttempt } from "./tables/queues.js";
import type { Tenant } from "./tenant.js";

export interface Feature {
  readonly tables?: readonly AnyTable[];
  readonly pagedTables?: readonly PagedTableSlot[];
  readonly commands?: readonly CommandHandler[];
  /** The rpcs that only read. Declare each with `query`, and the server serves it without any service code. */
  readonly rpcQueries?: readonly QueryHandler[];
  /** Each query becomes a method of `Reads`, which supplies the first two arguments. A query changes nothing. */
  readonly queries?: Record<string, (s: State, tenant: Tenant, ...args: never[]) => unknown>;
  /** Each of these becomes a read-only property of `Reads`. */
  readonly properties?: Record<string, (s: State) => unknown>;
  /** What happens when the `dueMs` of a row arrives. Without an entry here, the row is removed. */
  readonly timers?: readonly TimerHandler[];
  /** Fields of `EnqueueRequest`. The feature's `OptionHooks` run only for requests that have one of them. */
  readonly jobOptions?: readonly DescField[];
  /** Values of `jobFlag`. The feature's `JobHooks` run only for jobs that have one of them. */
  readonly jobFlags?: readonly number[];
  /** The flags of other features for which this feature's `JobHooks` run too. */
  readonly watchedFlags?: readonly number[];
  /** Values of `parkingCounter`, with which the feature parks jobs. */
  readonly parkingCounters?: readonly ParkingCounter[];
  /** Whether a job with one of the `jobFlags` is linked to other jobs, so that it cannot move to another namespace. */
  readonly linksJobs?: boolean;
  /** The kinds of hold that the feature puts on jobs. */
  readonly holds?: readonly HoldRules[];
  readonly hooks?: Partial<Hooks>;
}

export function defineFeature<F extends Feature>(feature: F): F {
  return feature;
}

/** A job's flags and its parking counters are each one 32-bit integer, whose sign is not used. */
const bitsMax = 31;

/** Returns the value of a bit, or 0 if it does not fit. A plain shift would wrap around to another feature's bit. */
function bitValue(bit: number): number {
  return bit >= 0 && bit < bitsMax ? 1 << bit : 0;
}

/** Returns one of the 31 bits that each job has. Snapshots store them, so choose an unused number and never change it. */
export function jobFlag(bit: number): number {
  return bitValue(bit);
}

/** Counts how often one feature has parked a job, so that several features can park the same job. */
export interface ParkingCounter {
  readonly firstBit: number;
  readonly mask: number;
}

/** Reserves some of the 31 bits that each job has for parking. Snapshots store them, so never change the numbers. */
export function parkingCounter(firstBit: number, bits: number): ParkingCounter {
  return { firstBit, mask: bitValue(firstBit + bits - 1) && (2 ** bits - 1) << firstBit };
}

export interface CommandHandler {
  readonly verb: number;
  /** Returns why the command was rejected. Otherwise the response is in `s.out`. */
  readonly run: (s: State, c: Command) => Refusal | undefined;
}

/**
 * Handles an rpc that has the `command` option. The handler gets the decoded request, and returns the response or a
 * refusal.
 */
export function command<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  handle: (s: State, request: MessageShape<I>) => MessageInitShape<O> | Refusal,
): CommandHandler {
  const verb = findVerb(method);
  if (verb === undefined) throw new Error(`Give the rpc ${method.name} the option (corvo.options.v1.command).`);
  return rawCommand(verb, (s, c) => {
    const response = handle(s, decode(method.input, c.body));
    if (isRefusal(response)) return response;
    respond(s, method.output, response);
    return undefined;
  });
}

/** Handles a command whose body is a message of `corvo.internal.v1`. The handler can call `respond`. */
export function internalCommand<I extends DescMessage>(
  verb: number,
  input: I,
  handle: (s: State, request: MessageShape<I>) => unknown,
): CommandHandler {
  return rawCommand(verb, (s, c) => {
    const result = handle(s, decode(input, c.body));
    return isRefusal(result) ? result : undefined;
  });
}

/** Handles a command without decoding it. Use this only for commands that run once for every job. */
export function rawCommand(verb: number, run: CommandHandler["run"]): CommandHandler {
  return { verb, run };
}

export function respond<O extends DescMessage>(s: State, schema: O, response: MessageInitShape<O>): void {
  if (!s.needsResponse) return;
  const bytes = encode(schema, response);
  putRaw(s.out, bytes, 0, bytes.length);
}

export interface QueryHandler {
  readonly method: DescMethod;
  readonly run: (s: State, tenant: Tenant, request: Message, nowMs: number) => object | Refusal;
}

/**
 * Handles an rpc that changes nothing. The handler returns the response or a refusal, and must show only what belongs
 * to `tenant`. Mark the rpc with `idempotency_level = NO_SIDE_EFFECTS`, so that the server treats it as a read.
 * `nowMs` is the node's clock or the log time, whichever is later.
 */
export function query<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  handle: (s: State, tenant: Tenant, request: MessageShape<I>, nowMs: number) => MessageInitShape<O> | Refusal,
): QueryHandler {
  return { method, run: handle as QueryHandler["run"] };
}

export interface TimerHandler {
  readonly kind: number;
  readonly run: (s: State, at: number) => void;
}

/** Calls `handle` when a row of the table is due. The row's `dueMs` has been reset to 0 by then. */
export function onTimer<R extends AnyRow>(table: Table<R>, handle: (s: State, row: R) => void): TimerHandler {
  return { kind: table.kind, run: (s, at) => handle(s, table.rowAt(s, at)!) };
}

let slots = 0;

function slotIn<T>(store: (s: State) => unknown[], make: (s: State) => T): (s: State) => T {
  const slot = slots++;
  return (s) => (store(s)[slot] ??= make(s)) as T;
}

/**
 * Declares a value that each engine creates on first use, such as an index. It is not in snapshots, so rebuild it in
 * the hook `restored`. Update it only after a table has changed, because that is where a dry run stops.
 */
export function perEngine<T>(make: (s: State) => T): (s: State) => T {
  return slotIn((s) => s.featureValues, make);
}

/** Declares a cache that is dropped before and after each log entry. */
export function perEntry<T>(make: (s: State) => T): (s: State) => T {
  return slotIn((s) => s.entryValues, make);
}

/** Declares a value that is dropped before each command. */
export function perCommand<T>(make: (s: State) => T): (s: State) => T {
  return slotIn((s) => s.commandValues, make);
}

/** The features of an engine, indexed for dispatch. The constructor throws if two features use the same number. */
export class Registry {
  readonly commands: CommandHandler["run"][] = [];
  readonly rpcQueries = new Map<DescMethod, QueryHandler["run"]>();
  readonly timers = new Map<number, TimerHandler["run"]>();
  readonly tables: AnyTable[] = [];
  /** The tables that have `valueFields`. */
  readonly tablesWithValues: AnyTable[] = [];
  readonly pagedTables: PagedTableSlot[] = [];
  readonly parkingCounters: ParkingCounter[] = [];
  readonly holdRules = new Map<number, HoldRules>();
  readonly hooks = createHookLists();
  /** The kinds of the tables whose memory is charged to namespaces. */
  readonly meteredKinds = new Set<number>();
  /** The kinds of the tables with `servingTimers`. */
  readonly servingKinds = new Set<number>();
  /** The job flags of the features that link jobs. */
  readonly linkFlags: number = 0;
  /** For each field number of `EnqueueRequest`, one bit for each feature that handles the field. */
  private readonly featuresByOption = new Int32Array(1024);

  constructor(features: readonly Feature[]) {
    const withOptions = features.filter((feature) => feature.jobOptions !== undefined);
    ensure(withOptions.length <= bitsMax, `the masks of hooks have room for only ${bitsMax} features with job options`);
    const taken = new Set([`job flag ${Math.log2(resumesAttempt)}`]); // The queues use this flag themselves.
    const claim = (what: string): void => {
      ensure(!taken.has(what), `two features use ${what}`);
      taken.add(what);
    };
    for (const feature of features) {
      // The features without options share the last bit, which only the mask `always` selects.
      const position = feature.jobOptions === undefined ? bitsMax : withOptions.indexOf(feature);
      for (const { verb, run } of feature.commands ?? []) {
        claim(`verb ${verb}`);
        this.commands[verb] = run;
      }
      for (const { method, run } of feature.rpcQueries ?? []) {
        claim(method.toString());
        this.rpcQueries.set(method, run);
      }
      for (const table of feature.tables ?? []) {
        claim(`table kind ${table.kind}`);
        this.tables.push(table);
        if (table.spec.valueFields !== undefined) this.tablesWithValues.push(table);
        if (table.spec.owner !== "server" && !table.spec.unmetered) this.meteredKinds.add(table.kind);
        if (table.spec.servingTimers) this.servingKinds.add(table.kind);
      }
      for (const name of Object.keys({ ...feature.queries, ...feature.properties })) claim(`the query ${name}`);
      for (const { kind, run } of feature.timers ?? []) this.timers.set(kind, run);
      this.pagedTables.push(...(feature.pagedTables ?? []));
      for (const field of feature.jobOptions ?? []) this.featuresByOption[field.number] |= 1 << position;
      let flags = 0;
      for (const flag of feature.jobFlags ?? []) {
        ensure(flag > 0 && flag === bitValue(Math.log2(flag)), `a job flag must be one of ${bitsMax} bits`);
        claim(`job flag ${Math.log2(flag)}`);
        flags |= flag;
      }
      for (const counter of feature.parkingCounters ?? []) {
        ensure(counter.mask > 0, `a job has room for only ${bitsMax} parking bits`);
        for (let bit = 0; bit < bitsMax; bit++) if (counter.mask & (1 << bit)) claim(`parking bit ${bit}`);
        this.parkingCounters.push(counter);
      }
      for (const rules of feature.holds ?? []) {
        claim(`hold kind ${rules.kind}`);
        this.holdRules.set(rules.kind, rules);
      }
      if (feature.linksJobs) this.linkFlags |= flags;
      for (const flag of feature.watchedFlags ?? []) flags |= flag;
      addHooks(this.hooks, feature.hooks ?? {}, { option: 1 << position, job: flags, engine: always });
    }
  }

  /** Returns the mask that selects the `OptionHooks` for a request. It is 0 for a plain job. */
  optionsIn({ buf, start, end }: EnqueueRequestReader): number {
    let mask = 0;
    for (let at = start; at < end; at = fieldEnd(buf, at, end)) {
      const field = varintAt(buf, at) >>> 3;
      if (field < this.featuresByOption.length) mask |= this.featuresByOption[field];
    }
    return mask;
  }
}
