// Describes the `options` of a job from their descriptors, so that a new option needs no code in the dashboard.
import { type DescField, isFieldSet, type Message, toJsonString } from "@bufbuild/protobuf";
import { type EnqueueRequest, EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { duration } from "./numbers.js";

export interface JobOption {
  /** The name of its flag in the CLI, unless that has a shorter one. */
  name: string;
  label: string;
  text: string;
  /** The values of its flag, which is repeated for a list. */
  values: (string | true)[];
}

/** Returns the options that are set, apart from those with the given names. */
export function optionsIn(options: EnqueueRequest | undefined, except: readonly string[] = []): JobOption[] {
  if (options === undefined) return [];
  const given = EnqueueRequestSchema.fields.filter((field) => isFieldSet(options, field));
  const described = given.map((field) => describe(field, options[field.localName as keyof EnqueueRequest]));
  // A duration can have two fields. The one in milliseconds comes later, and wins on the server too.
  const byName = new Map(described.map((option) => [option.name, option]));
  return [...byName.values()].filter(({ name }) => !except.includes(name));
}

function describe(field: DescField, value: unknown): JobOption {
  const name = field.name.replace(/_(ms|json)$/, "").replaceAll("_", "-");
  const words = name.replaceAll("-", " ").replace(/\b(id|url|usd)\b/g, (word) => word.toUpperCase());
  const label = words[0].toUpperCase() + words.slice(1);
  if (field.name.endsWith("_ms")) return { name, label, text: duration(Number(value)), values: [`${value}ms`] };
  if (value === true && !field.proto.proto3Optional) return { name, label, text: "yes", values: [true] };
  const values = [value].flat().map((one) => valueText(field, one));
  return { name, label, text: values.join(", "), values };
}

function valueText(field: DescField, value: unknown): string {
  if (field.message) return toJsonString(field.message, value as Message, { useProtoFieldName: true });
  return field.enum?.value[value as number]?.localName.toLowerCase() ?? String(value);
}

/** Formats an option for a sentence or a cell, like `time limit 5m 00s`. */
export const optionText = ({ label, text }: JobOption): string => `${label[0].toLowerCase()}${label.slice(1)} ${text}`;
