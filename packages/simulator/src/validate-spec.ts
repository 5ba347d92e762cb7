// Applies namespaces to a command before the model sees it. The model has only full names, and does not check who may
// see a job.

import type { Command, NewJob, RequestId } from "./model/command.js";
import { contentOf } from "./model/command.js";
import type { Model } from "./model/model.js";

/** IDs of other namespaces are replaced with these IDs, which never exist. */
const foreign = { batch: "batch_00000000000000000000000000", task: "bulk_0_0" };
const queueFields = new Set(["queue", "callbackQueue"]);

/**
 * Resolves a caller's names and IDs as `docs/concepts/namespaces.md` describes. Names of queues, schedules,
 * and of the chains and parents that callers choose belong to their namespace, and IDs of other namespaces are not found.
 * The engine gets the names with their namespace, as callers may write them.
 */
export function validated(command: Command, namespace: string, model: Model): Command {
  const own = new Own(namespace, model);
  // The names of policies and limits never have a prefix.
  const inside = own.look(command, "", !/^setPolicy$|^(put|delete)Limit$|LimitKey$/.test(command.verb)) as Command;
  // Jobs of other namespaces are not selected for a task.
  if (inside.verb === "bulkStart")
    inside.blocks = inside.blocks.map((ids) => ids.filter((id) => !own.stands.has(id))).filter((ids) => ids.length > 0);
  return namespace === "" ? inside : { ...ofNamespace(inside, namespace), namespace };
}

/** Makes a budget command refer to the caller's namespace. */
function ofNamespace(command: Command, namespace: string): Command {
  if (command.verb !== "setBudget" && command.verb !== "deleteBudget") return command;
  return {
    ...command,
    of: namespace,
    target: command.scope === "queue" ? `${namespace}::${command.target}` : command.target,
  };
}

class Own {
  readonly #prefix: string;
  /** Maps the ID that replaces a job of another namespace to the real ID. */
  readonly stands = new Map<string, string>();
  constructor(
    readonly namespace: string,
    readonly model: Model,
  ) {
    this.#prefix = namespace === "" ? "" : `${namespace}::`;
  }

  /** Converts a value inside a command. `field` is the name of the field that has the value. */
  look(value: unknown, field: string, isNamespaced = false): unknown {
    if (typeof value === "string") return this.#text(value, field, isNamespaced);
    if (Array.isArray(value)) {
      const all = value.map((one: unknown) => this.look(one, field === "queues" ? "queue" : field));
      return field === "dependsOn" ? [...new Set(all)] : all;
    }
    if (typeof value !== "object" || value === null || field === "requestId") return value;
    const entries = Object.entries(value).map(
      ([key, one]) => [this.#text(key, ""), this.look(one, key, isNamespaced)] as const,
    );
    const inside = Object.fromEntries(entries);
    // An item is compared in its converted form.
    const { requestId } = inside as { requestId?: RequestId };
    return requestId && field !== ""
      ? { ...inside, requestId: { ...requestId, hash: contentOf(inside as unknown as NewJob) } }
      : inside;
  }

  #text(text: string, field: string, isNamespaced = false): string {
    const { state } = this.model;
    if (field === "hostname") return this.#prefix + text;
    if (text === "") return text;
    if (queueFields.has(field) || (isNamespaced && field === "name")) return this.#prefix + text;
    if (field === "chainId") return this.#prefix + text;
    const isJob = /^job_[0-9a-f]{26}$/.test(text);
    if (field === "parentId") return isJob && this.#isOwnJob(text) !== false ? text : this.#prefix + text;
    if (isJob) return this.#isOwnJob(text) === false ? this.#standIn(text) : text;
    if (field === "batchId")
      return (state.batches.get(text)?.namespace ?? this.namespace) === this.namespace ? text : foreign.batch;
    if (field === "id")
      return (state.bulkTasks.find(({ id }) => id === text)?.namespace ?? this.namespace) === this.namespace
        ? text
        : foreign.task;
    return text;
  }

  #standIn(id: string): string {
    for (const [stand, of] of this.stands) if (of === id) return stand;
    const stand = `job_${"f".repeat(16)}${this.stands.size.toString(16).padStart(10, "0")}`;
    this.stands.set(stand, id);
    return stand;
  }

  /** Reports whether a job is in this namespace, or returns undefined if no job has this ID. */
  #isOwnJob(id: string): boolean | undefined {
    const queue = this.model.state.jobs.get(id)?.queue;
    if (queue === undefined) return undefined;
    return this.namespace === "" ? !queue.includes("::") : queue.startsWith(this.#prefix);
  }
}
