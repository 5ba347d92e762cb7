// The types of the model from which the SDKs' job options and fetched job are printed.

import type { DescField, DescMessage } from "@bufbuild/protobuf";
import type { FieldRules, SdkField } from "@corvo/gen/corvo/options/v1/options_pb.js";

/** Lines of code. Nested lists are flattened, and anything but a string is left out. */
export type Code = string | false | undefined | readonly Code[];

/** The files that a printer writes, by their paths. */
export type Files = Record<string, Code>;

export type Language = "ts" | "go" | "py";

/** One language's part of a codec. `../codecs.mjs` explains the expressions. */
export type Conversion = [type: string, decode?: string, encode?: string, inputType?: string];

export interface Codec extends Record<Language, Conversion> {
  typeName?: string;
  isDuration?: boolean;
  isJson?: boolean;
  isObject?: boolean;
  isMessage?: boolean;
  /** Expressions that return an error for an invalid value. The other languages check a value while they encode it. */
  goChecks?: string[];
  /** A sentence for the documentation, about a value that means something special. */
  notes?: Partial<Record<Language, string>>;
}

/** A field as `../model.mjs` describes it. */
export interface Value {
  field: DescField;
  rules: FieldRules;
  sdk: SdkField;
  /** The names of the enum values in `rules.format` and `sdk.conversion`. */
  format: string;
  conversion: string;
  /** The name in snake case. That of a duration ends with its unit. */
  name: string;
  doc: string;
  codec: Codec;
  shape: DescField["fieldKind"];
  /** The values of a string that has a fixed set of them. */
  allowed?: string[];
  mayBeUnset: boolean;
}

/** A job option, or a field of an option that is a message. */
export interface Option extends Value {
  /** What errors put before the name, such as `agent.`. */
  prefix: string;
}

/** A message that is an option, such as the limits of an agent. */
export interface OptionMessage {
  name: string;
  doc: string;
  message: DescMessage;
  options: Option[];
}

/** A type, and the expression that computes the value from the message `job`. */
export type Computed = [type: string, expression: string, timing?: "getter" | "cached"];

/** A member of the fetched job. It converts `value`, except in the languages for which it is computed. */
export interface Member extends Partial<Record<Language, Computed>> {
  name: string;
  doc: string;
  value?: Value;
}

export interface JobModel {
  request: DescMessage;
  fetched: DescMessage;
  options: Option[];
  messages: OptionMessage[];
  members: Member[];
  /** The options that handlers get in the field `options`. */
  handlerOptions: Option[];
  /** The fields of a fetched job that repeat a field of its request. */
  copies: { from: DescField; to: DescField }[];
}
