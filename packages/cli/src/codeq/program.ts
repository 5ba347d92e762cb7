import { Command, CommanderError, Option } from "commander";
import { signIn } from "./auth.js";
import { CodeqApi, CodeqError } from "./client.js";
import { type Environment, type GlobalFlags, Profiles, type Settings, settingsOf } from "./profile.js";
import { startWorker, type WorkerFlags } from "./worker.js";

export interface CodeqIo {
  env: Environment;
  /** Writes a line to standard output. */
  say(line: string): void;
  complain(text: string): void;
  /** Ends workers. */
  stop: AbortSignal;
}

interface TaskFlags {
  event: string;
  payload?: string;
  priority?: string;
  webhook?: string;
  maxAttempts?: string;
  idempotencyKey?: string;
  runAt?: string;
  delaySeconds?: string;
}

/** `codeq`: the command line of codeQ, for its users. Returns 0 or 1. */
export async function runCodeq(argv: readonly string[], io: CodeqIo): Promise<number> {
  const program = programOf(io);
  try {
    await program.parseAsync(argv, { from: "user" });
    return 0;
  } catch (cause) {
    if (cause instanceof CommanderError) return cause.exitCode === 0 ? 0 : 1;
    if (!(cause instanceof CodeqError)) throw cause;
    io.complain(`Error: ${cause.message}\n`);
    return 1;
  }
}

function programOf(io: CodeqIo): Command {
  const program = new Command("codeq").description("codeQ's commands, for Corvo").exitOverride();
  program.configureOutput({ writeOut: (text) => io.say(text.replace(/\n$/, "")), writeErr: io.complain });
  program
    .option("--base-url <url>", "server (CODEQ_BASE_URL; http://localhost:8080)")
    .option("--producer-token <token>", "CODEQ_PRODUCER_TOKEN")
    .option("--worker-token <token>", "CODEQ_WORKER_TOKEN")
    .option("--admin", "call as an administrator (CODEQ_ADMIN)")
    .option("--profile <name>", "CODEQ_PROFILE")
    .option("--iam-base-url <url>", "identity service (CODEQ_IAM_BASE_URL)")
    .option("--iam-api-key <key>", "CODEQ_IAM_API_KEY");
  const context = (): { profiles: Profiles; settings: Settings; api: CodeqApi } => {
    const flags = program.opts<GlobalFlags>();
    const profiles = new Profiles(io.env, flags.profile);
    const settings = settingsOf(flags, io.env, profiles.current);
    return { profiles, settings, api: new CodeqApi(settings) };
  };
  program
    .command("init")
    .description("save the given options as a profile")
    .option("--no-prompt", "accepted for compatibility")
    .action(() => {
      const { profiles, settings } = context();
      profiles.save(settings);
      io.say(`[OK] Profile saved: ${profiles.name}`);
    });
  addAuth(program, io, context);
  const task = program.command("task").description("add and read tasks");
  task
    .command("create")
    .requiredOption("--event <command>", "command of the task")
    .option("--payload <json>", "payload", "{}")
    .option("--priority <n>", "0 to 9")
    .option("--webhook <url>", "receives the result")
    .option("--max-attempts <n>")
    .option("--idempotency-key <key>")
    .option("--run-at <time>", "RFC 3339")
    .option("--delay-seconds <n>")
    .action(async (flags: TaskFlags) => {
      const { api, settings } = context();
      const body = await api.call(settings.producerToken, "POST", "tasks", taskBody(flags));
      io.say(`[OK] Task created: ${(JSON.parse(body) as { id: string }).id}`);
    });
  for (const [name, end] of [
    ["get", ""],
    ["result", "/result"],
  ]) {
    task.command(`${name} <id>`).action(async (id: string) => {
      const { api, settings } = context();
      const text = await api.call(settings.producerToken, "GET", `tasks/${encodeURIComponent(id)}${end}`);
      io.say(text.trimEnd());
    });
  }
  program
    .command("worker")
    .description("process tasks")
    .command("start")
    .option("--events <names>", "commands, separated by commas", "")
    .option("--concurrency <n>", "tasks at a time", "1")
    .option("--lease-seconds <n>", "lease", "60")
    .option("--wait-seconds <n>", "how long a claim waits", "10")
    .addOption(
      new Option("--ack <what>", "what happens to each task")
        .choices(["abandon", "complete", "nack", "none"])
        .default("abandon"),
    )
    .option("--nack-delay <seconds>", "delay after a nack", "5")
    .action(async (flags: WorkerFlags) => {
      const { api, settings } = context();
      await startWorker(api, settings.workerToken || settings.producerToken, flags, io.say, io.stop);
    });
  program
    .command("queue")
    .description("look at queues")
    .command("inspect <event>")
    .action(async (event: string) => {
      const { api, settings } = context();
      const text = await api.call(settings.producerToken, "GET", `admin/queues/${encodeURIComponent(event)}`);
      const { ready, delayed, inProgress, dlq } = JSON.parse(text) as Record<string, number>;
      io.say(`${event}: ready=${ready} delayed=${delayed} inProgress=${inProgress} dlq=${dlq}`);
    });
  for (const [name, instead] of [
    ["install", "start `corvo server`, or use the Helm chart in deploy/helm/corvo"],
    ["migrate-shards", "Corvo has no shards to move"],
  ]) {
    program
      .command(name)
      .description(`not needed: ${instead}`)
      .allowUnknownOption()
      .allowExcessArguments()
      .action(() => {
        throw new CodeqError(`${name} is not needed: ${instead}`);
      });
  }
  return program;
}

function addAuth(program: Command, io: CodeqIo, context: () => { profiles: Profiles; settings: Settings }): void {
  const auth = program.command("auth").description("tokens of the profile");
  auth
    .command("login")
    .option("--email <email>")
    .option("--password <password>")
    .option("--payload <text>", "body of the login, instead of email and password")
    .option("--payload-file <path>", "the same from a file")
    .option("--login-url <url>")
    .option("--method <method>", "of the login", "POST")
    .option("--content-type <type>", "of the login", "application/json")
    .option("--header <line...>", "of the login, as Name: value")
    .option("--token-path <path>", "of the token in its response, with dots", "idToken")
    .option("--exchange-url <url>")
    .option("--exchange-method <method>", "of the exchange", "POST")
    .option("--exchange-content-type <type>", "of the exchange", "application/json")
    .option("--exchange-header <line...>", "of the exchange")
    .option("--exchange-token-path <path>", "of the token in its response", "accessToken")
    .option("--save [boolean]", "false: print the token instead", "true")
    .option("--audience <name>", "of the access token", "codeq-producer")
    .option("--tenant-id <id>")
    .option("--scope <name...>")
    .option("--no-exchange", "keep the first token")
    .option("--no-prompt", "accepted for compatibility")
    .action(async (flags) => {
      const { profiles, settings } = context();
      const producerToken = await signIn(settings, flags);
      if (flags.save === "false") return io.say(producerToken);
      profiles.save({ producerToken });
      io.say("[OK] Token saved");
    });
  auth.command("set").action(() => {
    const { profiles, settings } = context();
    const { producerToken, workerToken, admin } = settings;
    profiles.save({ producerToken, workerToken: workerToken || undefined, admin });
    io.say(`[OK] Profile saved: ${profiles.name}`);
  });
  auth.command("show").action(() => {
    const { profiles } = context();
    const { producerToken, workerToken, admin = false } = profiles.current;
    const state = (token: string | undefined): string => (token ? "set" : "not set");
    io.say(
      `profile=${profiles.name} producerToken=${state(producerToken)} workerToken=${state(workerToken)} admin=${admin}`,
    );
  });
  auth
    .command("clear")
    .option("--producer")
    .option("--worker")
    .option("--all")
    .action(({ producer, worker, all }: { producer?: boolean; worker?: boolean; all?: boolean }) => {
      const { profiles } = context();
      const both = all || (!producer && !worker);
      profiles.save({
        ...((both || producer) && { producerToken: undefined }),
        ...((both || worker) && { workerToken: undefined }),
      });
      io.say(`[OK] Profile saved: ${profiles.name}`);
    });
}

function taskBody(flags: TaskFlags): Record<string, unknown> {
  const { event: command, payload = "{}", webhook, idempotencyKey, runAt } = flags;
  const number = (text: string | undefined): number | undefined => (text === undefined ? undefined : Number(text));
  let value: unknown;
  try {
    value = JSON.parse(payload);
  } catch {
    throw new CodeqError("invalid payload: not JSON");
  }
  return {
    command,
    payload: value,
    priority: number(flags.priority),
    webhook,
    maxAttempts: number(flags.maxAttempts),
    idempotencyKey,
    runAt,
    delaySeconds: number(flags.delaySeconds),
  };
}
