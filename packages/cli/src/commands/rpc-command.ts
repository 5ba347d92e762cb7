// Builds a command that calls one method of the API. The request's fields become its arguments and flags, and the
// response is printed as a table, as a sentence or as JSON.
//
// A plain command needs no code: the method's `cli` option in the proto declares it, and `declaredCommands` below
// builds it. A command that needs a little logic passes that logic to `rpcCommand` as functions.

import { declaredCommands as declarations, methods } from "@corvo/gen/corvo/cli.js";
import type { Responses } from "@corvo/gen/corvo/rest-types.js";
import { describeEnvelope } from "@corvo/protocol/encoded-values";
import type { ApiRequest, ApiResponse, MethodName } from "../core/client.js";
import { type CommandSpec, type FlagSpec, type Flags, requestIdFlag } from "../core/command.js";
import { exitCodes, usageFailure } from "../core/failure.js";
import { type SeenJob, withSeen } from "../core/seen-job.js";
import type { Session } from "../core/session.js";
import { isJobKey, jobIds, jobsNote, rememberJob, singleJobId } from "../input/jobs.js";
import { guardQueueName, rejectWildcard } from "../input/queues.js";
import { type Field, type FlagOptions, mayBeEmpty, parseField, RequestFlags } from "../input/request-flags.js";
import { type Listing, printList, printOne, valueAt } from "../output/listing.js";
import { limitFlag, type PagedListing, printPages, stringField } from "../output/pages.js";
import type { Column } from "../output/table.js";
import { eachJob, onlyOneJob } from "./each-job.js";

/** A method as the generated table describes it. */
interface Method {
  fields: readonly Field[];
  isRead?: boolean;
  hasRequestId?: boolean;
  hasDryRun?: boolean;
  /** The field of the response that contains the rows, unless the response itself is the list. */
  rowsField?: string;
  paging?: { cursorField: string; nextField: string; pageDefault: number; pageMax: number };
}

/** The type of the rows in a method's response. */
type RowOf<M extends MethodName> = (
  (typeof methods)[M] extends { rowsField: infer Name extends keyof Responses[M] }
    ? Responses[M][Name]
    : Responses[M]
) extends readonly (infer Row)[]
  ? Row
  : unknown;

/** What the functions of a command know about the current invocation. */
export interface Invocation {
  session: Session;
  request: Record<string, unknown>;
  flags: Flags;
  /** The jobs that the user named, if the command has a `job` argument. */
  jobs: readonly string[];
  /** The command's arguments as the user has typed them. */
  given: readonly string[];
}

export interface RpcCommand<M extends MethodName>
  extends FlagOptions,
    Pick<CommandSpec, "summary" | "notes" | "examples" | "aliases" | "usage"> {
  /** The command's name and arguments, in the syntax of `CliCommand.command` in options.proto. */
  command: string;
  /** Flags that are not fields of the request. `prepare` reads them. */
  extraFlags?: readonly FlagSpec[];
  /** Checks or changes the request before it is sent. */
  prepare?(invocation: Invocation): unknown;
  /** Asks the user for confirmation. If it returns false, nothing is sent. */
  confirm?(invocation: Invocation): Promise<boolean> | boolean;
  /** Returns the line that reports a change. */
  success?(response: Responses[M], invocation: Invocation): string;
  /** Returns the exit code of a change that can succeed in part, and is not about single jobs. */
  exitCode?(response: Responses[M], invocation: Invocation): number;
  /** Says what a dry run has found, for a method whose response is not empty then. */
  forecast?(response: Responses[M]): string;
  /** Returns the output of `-o name`. The default is the first argument. */
  name?(response: Responses[M], invocation: Invocation): string;
  /** Prints the response for people. The default is indented JSON. */
  print?(response: Responses[M], session: Session): void;
  /** Describes the table, for a method that returns a list. */
  table?(session: Session): Listing<RowOf<M>> & Pick<PagedListing<unknown>, "onFirstPage">;
  /** Runs after the response has been printed. For a list that comes in pages, `response` is undefined. */
  after?(response: Responses[M], invocation: Invocation): unknown;
}

/** A positional argument. `shown` is its name in the help. */
interface Argument {
  shown: string;
  field: Field;
  isVariadic: boolean;
}

export function rpcCommand<M extends MethodName>(name: M, command: RpcCommand<M>): CommandSpec {
  const method: Method = methods[name];
  const [word, ...syntax] = command.command.split(" ");
  const args = syntax.map((one): Argument => {
    const [, shown, field = shown === "job" ? "job_id" : shown] = /^.([\w-]+)(?:=(\w+))?/.exec(one)!;
    return { shown, field: method.fields.find(({ name }) => name === field)!, isVariadic: one.includes("...") };
  });
  const paging = command.table && method.paging;
  // `seen` comes from standard input, and a person cannot type it.
  const omit = ["seen", ...(command.omit ?? []), ...args.map(({ field }) => field.name)];
  if (paging) omit.push("limit", paging.cursorField);
  const requestFlags = () => new RequestFlags(method.fields, { ...command, omit });
  const hasJob = args[0]?.shown === "job";
  const { summary, notes = [], examples, aliases, usage } = command;
  return {
    ...{ name: word, args: syntax.join(" ").replace(/=\w+/g, "") || undefined, summary, examples, aliases, usage },
    argsMayBeEmpty: args.filter(({ field }) => mayBeEmpty(field)).map(({ shown }) => shown),
    notes: hasJob && args[0].isVariadic ? [...notes, jobsNote] : notes,
    mutates: !method.isRead && method.hasDryRun,
    mutatesWithoutDryRun: !method.isRead && !method.hasDryRun,
    watch: method.isRead,
    list: command.table !== undefined,
    // This is a getter because only the command in use needs its flags.
    get flags() {
      const more = [...(paging ? pageFlags(paging) : []), ...(method.hasRequestId ? [requestIdFlag] : [])];
      return [...requestFlags().specs, ...(command.extraFlags ?? []), ...more];
    },
    async run(session, given, flags) {
      const request = {
        ...(await readArguments(session, args, given)),
        ...(await requestFlags().read(session, flags)),
      };
      request.request_id = flags.requestId;
      const invocation: Invocation = { session, request, flags, jobs: [], given };
      await command.prepare?.(invocation);
      if (isDecision(method) && request.hold_id === undefined && given.some(isJobKey))
        throw usageFailure("a decision by key needs --hold-id, because the key may have passed to another job");
      if (hasJob) invocation.jobs = await readJobs(invocation, given, args[0].isVariadic);
      const queue = method.isRead ? undefined : args.find(({ shown }) => shown === "queue");
      if (queue) {
        const words = examples[0].slice(0, `${examples[0]} `.indexOf(` ${word} `));
        rejectWildcard(String(request[queue.field.name]));
        await guardQueueName(session, String(request[queue.field.name]), [words, word, ...given].join(" "));
      }
      if ((await command.confirm?.(invocation)) === false) return exitCodes.failed;
      if (paging) return await printMethodPages(name, command, invocation);
      // Corvo 0.3 ignores --output-json when a command changes a job or a queue.
      const ignoresOutputJson = hasJob || queue !== undefined;
      const report = (response: ApiResponse<Responses[M]>, subject: string, job?: string) =>
        printResponse(method, command, response, subject, ignoresOutputJson, {
          ...invocation,
          request: { job_id: job, ...request },
        });
      if (!hasJob) {
        const response = await session.client.call<M>(name, request as ApiRequest<M>);
        await report(response, given[0] ?? "");
        return session.dryRun ? exitCodes.ok : command.exitCode?.(response.body, invocation);
      }
      const call = (id: string) => {
        const { seen, ...expected } = expectationsOf(method, request, session.seenJobs.get(id));
        const fields = (seen?: SeenJob): object => ({ job_id: id, ...request, ...expected, seen });
        return withSeen(seen, (seen) => session.client.call(name, fields(seen) as ApiRequest<M>));
      };
      return await eachJob(session, invocation.jobs, call, (id, response) => report(response, id, id));
    },
  };
}

const isDecision = ({ fields }: Method): boolean => fields.some((field) => field.name === "hold_id");

/** Returns the fields with which a method applies only to a job as it was seen, unless the user has set them. */
function expectationsOf({ fields }: Method, request: Record<string, unknown>, seen: SeenJob | undefined) {
  const has = (name: string): boolean => fields.some((field) => field.name === name);
  if (seen === undefined) return {};
  if (has("hold_id")) return { hold_id: request.hold_id ?? seen.hold_id };
  return has("seen") ? { seen } : has("if_state") ? { if_state: request.if_state ?? [seen.state] } : {};
}

async function readArguments(session: Session, args: readonly Argument[], given: readonly string[]) {
  const request: Record<string, unknown> = {};
  for (const [i, { shown, field, isVariadic }] of args.entries()) {
    if (shown === "job") continue;
    const isNumber = field.kind === "integer" || field.kind === "milliseconds";
    const isNone = isNumber && !field.min && (given[i] === "none" || given[i] === "0");
    const value = isVariadic ? given.slice(i) : given[i];
    request[field.name] = isNone ? null : await parseField(session, { ...field, optional: true }, shown, value);
  }
  return request;
}

async function readJobs({ session, request, flags }: Invocation, given: readonly string[], isVariadic: boolean) {
  if (given.includes("-") && Object.values(flags).includes("-"))
    throw usageFailure("the job IDs and a flag cannot both come from standard input", "pass the flag's value as @file");
  const ids = isVariadic ? await jobIds(session, given) : [await singleJobId(session, given[0])];
  onlyOneJob(ids, request.fence, "--fence");
  onlyOneJob(ids, request.hold_id, "--hold-id");
  onlyOneJob(ids, request.request_id, "--request-id");
  return ids;
}

async function printResponse<M extends MethodName>(
  method: Method,
  command: RpcCommand<M>,
  response: ApiResponse<Responses[M]>,
  subject: string,
  ignoresOutputJson: boolean,
  invocation: Invocation,
): Promise<void> {
  const { rowsField, isRead } = method;
  const { session } = invocation;
  if (session.dryRun) return session.printChange(response, subject, "", command.forecast?.(response.body));
  const name = command.name?.(response.body, invocation) ?? subject;
  if (!isRead && name !== subject && name.startsWith("job_")) await rememberJob(session, name);
  const print = () => (command.print ? command.print(response.body, session) : session.indented(response.text));
  if (command.table) printList(session, response, { rowsField, ...command.table(session) });
  else if (command.success === undefined || (session.outputJson && !ignoresOutputJson))
    printOne(session, response, name, print);
  else session.printChange(response, name, command.success(response.body, invocation));
  if (isDecision(method) && valueAt(response.body, "status") === "held")
    session.note(`note: the job is still held for another reason; to see it, run: corvo explain ${subject}`);
  for (const value of isRead ? ["payload", "checkpoint", "result"] : []) {
    const envelope = valueAt(response.body, `encoded_${value}`);
    if (envelope) session.note(`note: the ${value} is ${describeEnvelope(envelope)}`);
  }
  await command.after?.(response.body, invocation);
}

function pageFlags({ cursorField, pageDefault }: NonNullable<Method["paging"]>): FlagSpec[] {
  const description = "continue from the position printed with the previous page";
  return [limitFlag(pageDefault), { flags: `${cursorFlag(cursorField)} <token>`, description }];
}

const cursorFlag = (cursorField: string) => (cursorField === "cursor" ? "--cursor" : "--page");

async function printMethodPages<M extends MethodName>(name: M, command: RpcCommand<M>, invocation: Invocation) {
  const { session, request, flags, jobs } = invocation;
  const { rowsField, paging } = methods[name] as Method as Required<Method>;
  await printPages(session, flags, {
    ...command.table!(session),
    rowsField,
    pageMax: paging.pageMax,
    call: (limit, cursor) =>
      session.client.call(name, { limit, job_id: jobs[0], ...request, [paging.cursorField]: cursor } as ApiRequest<M>),
    next: (response) => stringField(response, paging.nextField),
    fromFlag: cursorFlag(paging.cursorField),
  });
  await command.after?.(undefined as never, invocation);
}

/** A method's `cli` option, as the generated table has it. options.proto describes the fields. */
export interface Declaration {
  method: MethodName;
  command: string;
  summary: string;
  example?: readonly string[];
  note?: readonly string[];
  alias?: readonly string[];
  flags?: string;
  omit?: string;
  confirm?: string;
  success?: readonly string[];
  name?: string;
  columns?: string;
  empty?: string;
  /** The kind of each field of a row, if the method returns a list. */
  rowKinds?: Readonly<Record<string, string>>;
  /** The resource in the method's access rule, which selects the heading in the help. */
  resource: string;
  /** The summary of the command's group, unless commands/index.ts already has that group. */
  groupSummary: string;
}

export interface DeclaredCommand {
  path: readonly string[];
  spec: CommandSpec;
  declaration: Declaration;
}

/** Builds the command that a `cli` option declares. */
export function declareCommand(declaration: Declaration): DeclaredCommand {
  const { method, command, summary, example = [""], confirm, success, name, columns, rowKinds } = declaration;
  const path = command.split(" ").filter((word) => /^\w/.test(word));
  const items = (text: string | undefined) => text?.split(/, */) ?? [];
  const spec = rpcCommand(method, {
    ...{ summary, notes: declaration.note, aliases: declaration.alias, omit: items(declaration.omit) },
    command: command.slice(path.length > 1 ? path[0].length + 1 : 0),
    examples: example.map((rest) => `corvo ${path.join(" ")} ${rest}`.trim()),
    overrides: Object.fromEntries(items(declaration.flags).map((pair) => pair.split("=").reverse())),
    confirm: ({ session, request, jobs }) => !confirm || session.confirm(fill([confirm], { job_id: jobs, ...request })),
    success: success && ((response, { request }) => fill(success, response, request)),
    name: name === undefined ? undefined : (response, { request }) => fill([name], response, request),
    table:
      rowKinds &&
      ((session) => ({
        name: name === undefined ? undefined : (row) => fill([name], row),
        empty: declaration.empty ?? "",
        columns: items(columns).map((column, i, all) => ({
          ...declaredColumn(session, column, rowKinds),
          cut: i === all.length - 1,
        })),
      })),
  });
  return { path, spec, declaration };
}

/** Builds a column from text such as `state`, `JOB=job_id` or `DONE={processed}/{total}`. */
function declaredColumn(session: Session, column: string, kinds: Readonly<Record<string, string>>): Column<unknown> {
  const [title, source = title] = column.split("=");
  const value = (row: unknown): string | number | undefined => {
    if (source.includes("{")) return fill([source], row);
    const found = valueAt(row, source);
    if (kinds[source] === "time") return session.time(found as string | undefined);
    if (kinds[source] === "bool") return found ? "yes" : "no";
    if (kinds[source] === "integer" || kinds[source] === "number")
      return Array.isArray(found) ? String(found) : Number(found ?? 0);
    return found === undefined || found === "" ? undefined : String(found);
  };
  return { title: title.toUpperCase().replaceAll("_", " "), value };
}

/** Fills in the first template whose fields all have a value in one of the sources, or else the last template. */
function fill(templates: readonly string[], ...sources: unknown[]): string {
  const placeholder = /\{([\w.]+)\}/g;
  const lookUp = (path: string) =>
    sources.map((source) => valueAt(source, path) ?? "").find((value) => value !== "" && value !== false);
  const isComplete = (template: string) =>
    [...template.matchAll(placeholder)].every(([, path]) => lookUp(path) !== undefined);
  return (templates.find(isComplete) ?? templates.at(-1)!).replace(placeholder, (_, path) =>
    lookUp(path) === true ? "" : String(lookUp(path) ?? "-"),
  );
}

/** The commands that the protos declare. */
export const declaredCommands: readonly DeclaredCommand[] = declarations.map(declareCommand);

/** Returns a declared command by its words, so that a group can give it a position in the help. */
export function declared(words: string): CommandSpec {
  return declaredCommands.find(({ path }) => path.join(" ") === words)!.spec;
}
