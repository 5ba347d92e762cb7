// Prepares commands that need data from the archive before they go into the log.

import { type Engine, ValueUnreadable } from "@corvo/engine";
import { commandFlags, formatJobId, mayNeedArchive, type Refusal, refuse, Verb } from "@corvo/protocol";
import { errorCode, Semaphore } from "@corvo/storage";
import { finishedCommand, finishedFacts, lostJobCommand } from "./archive-lookup.js";
import { accessLost, alsoCalling, type Command, outcomeUnknown, type Reply } from "./commands.js";
import { type FinishedJob, JobDamaged, type RepairingReader } from "./repairing-reader.js";
import { isValueLost, unreadableRefusal } from "./unreadable-values.js";

/** The most times that a lookup is repeated because its job changed meanwhile. After that, the caller gets an error. */
const triesMax = 5;
/**
 * The most concurrent lookups per namespace. A lookup can read gigabytes, and its result can be ten times as large as
 * its request.
 */
const lookupsMax = 3;
/**
 * A command that its lookup has enlarged by more than this keeps counting towards `lookupsMax` until it has a response,
 * because no other limit covers that memory.
 */
const growthBytesMax = 1024 * 1024;

/** What the submitter needs from the replica. */
interface Host {
  add(command: Command, reply: Reply): void;
  /** Returns the error for commands if the replica is not serving. */
  notServing(): Refusal | undefined;
  /** Stops the replica because of an unexpected error. */
  fail(cause: unknown): void;
  /** Runs a function at the end of the current turn of the event loop. */
  soon(run: () => void): void;
}

/**
 * Submits commands that may concern finished jobs together with those jobs' records from the archive, so that applying
 * them never reads a disk. It repeats the lookup if a job finishes or runs again before the command is applied.
 */
export class LookupSubmitter {
  private readonly lookups = new Semaphore(lookupsMax, (task) => this.host.soon(task));
  /** Children are looked up one at a time, because they join their queues and sequences in the order of their commands. */
  private readonly childLookups = new Semaphore(1, (task) => this.host.soon(task));

  constructor(
    private readonly engine: Engine,
    private readonly finished: Pick<RepairingReader, "find" | "findEach" | "isLost" | "staysLost">,
    private readonly host: Host,
  ) {}

  submit(command: Command, reply: Reply): void {
    const others = this.dependencies(command);
    const seq = others === undefined ? this.finishedJob(command) : undefined;
    if (others === undefined && seq === undefined && !mayNeedArchive(command.verb))
      return this.host.add(command, reply);
    this.add({ ...withPermanentAccessLoss(command), body: command.body.slice() }, reply, others, seq, 0);
  }

  /** Returns the sequence number of the finished job whose record the command needs, if any. */
  private finishedJob(command: Command): number | undefined {
    return mayNeedArchive(command.verb) ? this.engine.needsArchive(command.body, command) : undefined;
  }

  /**
   * Returns the sequence numbers of the finished jobs that the command's jobs depend on, or undefined if they have no
   * dependencies.
   */
  private dependencies({ verb, flags, body, dependsOn }: Command): number[] | undefined {
    // `dependsOn` does not cover the parent jobs that a namespace's admin can name, or the jobs that an undelete adds.
    if (dependsOn === false && (flags & commandFlags.confinedAdmin) === 0 && verb !== Verb.UNDELETE) return undefined;
    return this.engine.dependencies(verb, body, flags);
  }

  /**
   * Resolves to the error that a command would get now, if any, without executing it. The caller must not change the
   * command's body until then.
   */
  async dryRun(given: Command, nowMs: () => number): Promise<Refusal | undefined> {
    const command = withPermanentAccessLoss(given);
    for (let tries = 0; ; tries++) {
      const reason = this.host.notServing();
      if (reason !== undefined) return reason;
      try {
        const complete = await this.complete(command);
        const refusal = accessLost(command) ?? this.engine.dryRun(complete, nowMs());
        if (refusal === undefined || !this.engine.isStaleLookup(refusal) || tries >= triesMax) return refusal;
      } catch (cause) {
        return this.failed(cause, command) ?? outcomeUnknown();
      }
    }
  }

  /** Returns the command with the archived records that it needs. */
  private async complete(command: Command): Promise<Command> {
    const others = this.dependencies(command);
    if (others !== undefined) return this.lookups.run(() => this.withFacts(command, others), command.namespace);
    const seq = this.finishedJob(command);
    return seq === undefined
      ? this.withValues(command)
      : this.lookups.run(() => this.withRecord(command, seq), command.namespace);
  }

  /** Adds a command to the log after looking up either its dependencies (`others`) or its finished job (`seq`). */
  private add(
    command: Command,
    reply: Reply,
    others: readonly number[] | undefined,
    seq: number | undefined,
    tries: number,
  ): void {
    const retrying = this.retryStaleLookup(command, reply, tries);
    if (others?.length === 0) this.host.add(asDependent(command), retrying);
    else if (others !== undefined) this.addAfterLookup(command, () => this.withFacts(command, others), reply, retrying);
    else if (seq !== undefined) this.addAfterLookup(command, () => this.withRecord(command, seq), reply, retrying);
    else if (command.verb === Verb.REPLAY || command.verb === Verb.CONTINUE_CALL)
      this.addAfterLookup(command, async () => this.withValues(command), reply, retrying);
    else this.host.add(command, retrying);
  }

  private addAfterLookup(command: Command, lookup: () => Promise<Command>, reply: Reply, retrying: Reply): void {
    const reasonToReject = (): Refusal | undefined => this.host.notServing() ?? accessLost(command);
    const lookups = command.verb === Verb.CONTINUE_CALL ? this.childLookups : this.lookups;
    void lookups.run(async () => {
      let complete = command;
      let refusal = reasonToReject();
      try {
        if (refusal === undefined) complete = await lookup();
      } catch (cause) {
        refusal = this.failed(cause, command);
        if (refusal === undefined) return;
      }
      refusal ??= reasonToReject();
      if (refusal !== undefined) reply.reject(refusal);
      else if (complete.body.length - command.body.length <= growthBytesMax) this.host.add(complete, retrying);
      else await new Promise<void>((resolve) => this.host.add(complete, alsoCalling(retrying, resolve)));
    }, command.namespace);
  }

  /**
   * Converts a failed archive read into an error for the caller, if the cause is damage or a failed system call. Any
   * other cause stops this node.
   */
  private failed(cause: unknown, command: Command): Refusal | undefined {
    if (cause instanceof ValueUnreadable) return unreadableRefusal(cause, this.finished);
    if (cause instanceof JobDamaged) return cause.toRefusal(idIn(command, cause.seq));
    if (cause instanceof Error && "syscall" in cause) {
      const message = `The server could not read its archive (${errorCode(cause)}). Try again, and run \`corvo doctor\` if this continues.`;
      return refuse("UNAVAILABLE", message, { retryAfterMs: 1000 });
    }
    this.host.fail(cause);
    return undefined;
  }

  /** Returns a reply that repeats the lookup if a job finished or ran again between the lookup and the entry. */
  private retryStaleLookup(command: Command, reply: Reply, tries: number): Reply {
    return {
      respond: (bytes, granted) => reply.respond(bytes, granted),
      reject: (refusal) => {
        if (!this.engine.isStaleLookup(refusal) || tries >= triesMax || this.host.notServing() !== undefined)
          return reply.reject(refusal);
        const others = this.dependencies(command);
        const seq = others === undefined ? this.finishedJob(command) : undefined;
        this.add(command, reply, others, seq, tries + 1);
      },
    };
  }

  /** Attaches a finished job's record to a command. If the job will run again, its dependencies are attached too. */
  private async withRecord(command: Command, seq: number): Promise<Command> {
    let found: FinishedJob | undefined;
    try {
      found = await this.finished.find(seq);
    } catch (cause) {
      const lostAt = cause instanceof JobDamaged ? cause.lostAt : undefined;
      // A parent may undo its work when its call fails, so that waits until a passing read error is ruled out.
      const failsCall = command.verb === Verb.CONTINUE_CALL && lostAt && this.finished.staysLost(lostAt);
      if (lostAt && (command.verb === Verb.DELETE || failsCall)) return lostJobCommand(command, lostAt);
      throw cause;
    }
    const others =
      found && this.engine.runsAgain(command.verb)
        ? await finishedFacts(this.finished, this.engine.dependenciesOfRecord(found.bytes), command.mayContinue)
        : [];
    // The request may name the job by a key, so the engine is told which job was not found.
    if (found === undefined) others.push({ seq });
    const values = this.engine.valuesToAttach(command, found);
    if (!(values instanceof ValueUnreadable)) return finishedCommand(command, found, others, values);
    if (this.isLostToWorkflow(command, values) && found !== undefined) return lostJobCommand(command, found.place);
    throw values;
  }

  /** Attaches the large values that a command copies from an unfinished job, if there are any. */
  private withValues(command: Command): Command {
    const values = this.engine.valuesToAttach(command);
    if (!(values instanceof ValueUnreadable))
      return values.length === 0 ? command : finishedCommand(command, undefined, [], values);
    if (this.isLostToWorkflow(command, values)) return lostJobCommand(command, values.place);
    throw values;
  }

  /** If a result that a workflow waits for is lost, the engine must be told, or the workflow would wait forever. */
  private isLostToWorkflow({ verb }: Command, problem: ValueUnreadable): boolean {
    return verb === Verb.CONTINUE_CALL && isValueLost(problem, this.finished);
  }

  /** Attaches the states of the finished jobs on which the request's jobs depend. */
  private async withFacts(command: Command, seqs: readonly number[]): Promise<Command> {
    return finishedCommand(
      asDependent(command),
      undefined,
      await finishedFacts(this.finished, seqs, command.mayContinue),
    );
  }
}

/** Finds the full ID of the job with this sequence number in a request, by the last ten digits of the ID. */
function idIn({ body }: Command, seq: number): string | undefined {
  return new RegExp(`job_[0-9a-f]{16}${formatJobId(0, seq).slice(-10)}`).exec(
    Buffer.from(body).toString("latin1"),
  )?.[0];
}

function asDependent(command: Command): Command {
  return { ...command, flags: command.flags | commandFlags.dependent };
}

/**
 * Returns a command whose `mayContinue` stays false once it has been false. A caller can regain its permission, but a
 * lookup that has stopped early is still incomplete.
 */
function withPermanentAccessLoss(command: Command): Command {
  const { mayContinue } = command;
  let may = true;
  return mayContinue === undefined ? command : { ...command, mayContinue: () => (may &&= mayContinue()) };
}
