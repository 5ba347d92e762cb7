// What `corvo apply` and `corvo export-config` need to know about one kind of setting, such as limits or schedules.

import { methods } from "@corvo/gen/corvo/cli.js";
import type { ApiRequest, Client, MethodName } from "../core/client.js";
import type { Io } from "../core/io.js";
import type { Session } from "../core/session.js";
import type { Field } from "../input/request-flags.js";

/** One item of a section of the file. Its fields have the names that they have in the REST API. */
export type Entry = Readonly<Record<string, unknown>>;

export interface Call {
  method: MethodName;
  request: Entry;
}

export const call = <M extends MethodName>(method: M, request: ApiRequest<M>): Call => ({ method, request });

/** The namespace whose settings are read or changed, and the variables that the file can name. */
export interface Target {
  client: Client;
  namespace: string;
  env: Io["env"];
}

/** A setting that the server has. */
export interface Stored {
  /** The setting as a file would state it. */
  entry: Entry;
  /** The server's ID for the setting, if the entry need not have it. */
  id?: string;
  /** Why a file can neither change nor prune this setting, if it belongs to someone else. */
  foreign?: string;
}

export interface Kind {
  /** The name of the file's section, such as `limits`. */
  section: string;
  /** The words for one setting, such as `limit`. */
  noun: string;
  fields: readonly Field[];
  /** The fields whose lists have no order. */
  sets?: readonly string[];
  /** A field that operators change, such as `paused`. It is not exported, and stays as it is unless the file has it. */
  operatorsField?: string;
  /** The values that the server shows for fields that a request has left out. */
  defaults?(entry: Entry): Entry;
  /** Names the setting for people. Two entries of a file cannot have the same name. */
  nameOf(entry: Entry): string;
  list(target: Target): Promise<Stored[]>;
  /** Finds the setting that an entry of the file describes. By default, that is the one with the same name. */
  find?(wanted: Entry, all: readonly Stored[], target: Target): Stored | undefined;
  /** Restates a stored setting in the terms of `wanted`, if a file has several ways to say the same. */
  restate?(stored: Stored, wanted: Entry, target: Target): Promise<Entry>;
  /** The calls that turn `stored` into `wanted`. Neither has fields with default values. */
  change(wanted: Entry, stored: Stored | undefined, target: Target): Call[];
  removal(stored: Stored): Call[];
}

/** Returns the fields of a method's request that describe a setting. */
export function fieldsOf(method: MethodName, ...omitted: string[]): Field[] {
  const fields: readonly Field[] = methods[method].fields;
  return fields.filter(({ name }) => name !== "expected_version" && !omitted.includes(name));
}

/** The administrator of a whole server also sees the things of other namespaces, with names like `acme::mail`. */
export const isOwnName = (name: string): boolean => !name.includes("::");

export async function targetOf({ client, io }: Session): Promise<Target> {
  const { body } = await client.call("whoAmI");
  return { client, namespace: client.namespace || body.namespace, env: io.env };
}
