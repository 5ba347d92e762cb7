// `corvo context` lists, saves, selects and removes saved connection settings.

import { responseOf, serverUrl } from "../core/client.js";
import { type CommandGroup, type CommandSpec, type Flags, flagValue } from "../core/command.js";
import {
  type ContextEntry,
  type ContextFile,
  readContextFile,
  unknownContext,
  writeContextFile,
} from "../core/contexts.js";
import { usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { rejectTogether } from "../input/values.js";
import { printList } from "../output/listing.js";

const entryFlags = [
  {
    flags: "--servers <urls>",
    description: "server URL, or several separated by commas to try in order (default: http://localhost:8080)",
  },
  { flags: "--key <key>", description: "API key to save in the config file, which only you can read" },
  {
    flags: "--key-command <line>",
    description: "shell command that prints the API key, so that the key is not saved in the config file",
  },
  {
    flags: "--in-namespace <name>",
    description: "namespace to use in this context (default: the API key's namespace)",
  },
  {
    flags: "--production",
    description:
      "mark as production: confirmation prompts show the context's name, and scripts must pass --yes for destructive commands",
  },
  { flags: "--read-only", description: "block commands that change data while this context is in use" },
];

const listContexts: CommandSpec = {
  name: "list",
  summary: "list saved contexts; * marks the current one",
  offline: true,
  list: true,
  examples: ["corvo context list", "corvo context list -o name"],
  async run(session) {
    const file = await readContextFile(session.io);
    const rows = Object.entries(file.contexts).map(([name, entry]) => ({
      name,
      current: name === file.current,
      server: entry.server ?? "http://localhost:8080",
      namespace: entry.namespace,
      key: entry.api_key_command ? "command" : entry.api_key ? "file" : undefined,
      production: entry.production === true,
      read_only: entry.read_only === true,
    }));
    printList<(typeof rows)[number]>(session, responseOf(JSON.stringify(rows)), {
      name: (row) => row.name,
      empty: "No contexts. Add one: corvo context set prod --servers https://corvo.example.com",
      columns: [
        { title: "CONTEXT", value: (row) => `${row.current ? "* " : "  "}${row.name}` },
        { title: "SERVER", value: (row) => [row.server].flat().join(",") },
        { title: "NAMESPACE", value: (row) => row.namespace },
        { title: "KEY", value: (row) => row.key },
        {
          title: "FLAGS",
          value: (row) =>
            [row.production && "production", row.read_only && "read-only"].filter(Boolean).join(",") || "-",
        },
      ],
    });
  },
};

const useContext: CommandSpec = {
  name: "use",
  args: "<name>",
  summary: "switch to a context, or use - to switch back to the previous one",
  offline: true,
  examples: ["corvo context use prod", "corvo context use -", "corvo context use staging -q"],
  async run(session, [given]) {
    const file = await readContextFile(session.io);
    const name = given === "-" ? file.previous : given;
    if (name === undefined) throw usageFailure("cannot switch back, because you have not used another context before");
    if (!Object.hasOwn(file.contexts, name)) throw unknownContext(name, Object.keys(file.contexts));
    if (name !== file.current)
      await writeContextFile(session.io, { current: name, previous: file.current, contexts: file.contexts });
    print(session, name, `Switched to context ${name}`);
  },
};

const setContext: CommandSpec = {
  name: "set",
  args: "<name>",
  summary: "save a new context, or update an existing one",
  offline: true,
  examples: [
    "corvo context set prod --servers https://corvo.example.com --key-command 'pass corvo' --production",
    "corvo context set local --servers http://localhost:8080",
    "corvo context set audit --servers http://10.0.0.1:8080,http://10.0.0.2:8080 --read-only",
  ],
  flags: entryFlags,
  notes: [
    "When you update a context, options that you omit keep their values. The first context that you add becomes the current context.",
  ],
  async run(session, [name], flags) {
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name))
      throw usageFailure(
        `"${name}" is not a valid name for a context`,
        "use letters, digits, dots, dashes and underscores, and start with a letter or digit",
      );
    const file = await readContextFile(session.io);
    const entry: ContextEntry = { ...file.contexts[name], ...readEntry(flags) };
    await writeContextFile(session.io, {
      current: file.current ?? name,
      previous: file.previous,
      contexts: { ...file.contexts, [name]: entry },
    });
    print(session, name, `Context ${name} saved`);
  },
};

const deleteContext: CommandSpec = {
  name: "delete",
  args: "<name>",
  summary: "delete a context",
  offline: true,
  examples: ["corvo context delete staging", "corvo context delete staging -o name"],
  async run(session, [name]) {
    const file = await readContextFile(session.io);
    if (!Object.hasOwn(file.contexts, name)) throw unknownContext(name, Object.keys(file.contexts));
    const { [name]: _, ...contexts } = file.contexts;
    const kept = (other: string | undefined) => (other === name ? undefined : other);
    const rest: ContextFile = { current: kept(file.current), previous: kept(file.previous), contexts };
    await writeContextFile(session.io, rest);
    print(session, name, `Context ${name} deleted`);
  },
};

export const contextGroup: CommandGroup = {
  name: "context",
  summary: "save and switch between connection settings (server, key, namespace)",
  subcommands: [listContexts, useContext, setContext, deleteContext],
};

function readEntry(flags: Flags): ContextEntry {
  const entry: ContextEntry = {};
  const servers = flagValue(flags, "servers")?.split(",");
  for (const server of servers ?? []) serverUrl(server, "--servers");
  if (servers) entry.server = servers.length === 1 ? servers[0] : servers;
  const key = flagValue(flags, "key");
  const command = flagValue(flags, "keyCommand");
  rejectTogether(flags, "key", "key-command");
  if (key !== undefined) Object.assign(entry, { api_key: key, api_key_command: undefined });
  if (command !== undefined) Object.assign(entry, { api_key: undefined, api_key_command: command });
  const namespace = flagValue(flags, "inNamespace");
  if (namespace !== undefined) entry.namespace = namespace;
  if (flags.production === true) entry.production = true;
  if (flags.readOnly === true) entry.read_only = true;
  return entry;
}

function print(session: Session, name: string, sentence: string): void {
  if (session.output === "name") session.line(name);
  else if (!session.object({ context: name })) session.success(sentence);
}
