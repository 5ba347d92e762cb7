// Decides which job options the SDKs offer, and what a fetched job has, independently of any language. Every field of
// `EnqueueRequest` that the SDKs do not skip is an option.

import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { handWrittenCodecs, optionCodec, unitSuffix } from "./codecs.ts";
import { fetchedJobMembers } from "./fetched-job.ts";
import type { JobModel, Option, OptionMessage, Value } from "./types.ts";

/** What `../model.mjs` knows about the protos. */
interface Protos {
  message(name: string): DescMessage;
  comment(message: DescMessage): string;
  visibleFields(message: DescMessage): DescField[];
  value(field: DescField, use: "option" | "output"): Value;
}

/** The calls take these as arguments. */
const argumentFields = ["queue", "payload_json"];

export function buildJobModel(protos: Protos): JobModel {
  const request = protos.message("EnqueueRequest");
  const fetched = protos.message("FetchBatchJob");
  const messages = new Map<DescMessage, OptionMessage>();

  function optionOf(field: DescField, prefix: string): Option {
    const value = protos.value(field, "option");
    const suffix = unitSuffix(value);
    const name = value.name.endsWith(suffix) ? value.name : value.name + suffix;
    const { message } = field;
    if (message && value.codec.isMessage && !(message.name in handWrittenCodecs) && !messages.has(message)) {
      const options = protos.visibleFields(message).map((inner) => optionOf(inner, `${prefix}${name}.`));
      messages.set(message, { name: value.codec.typeName as string, doc: protos.comment(message), message, options });
    }
    return { ...value, name, prefix, codec: optionCodec(value) };
  }

  const options = protos
    .visibleFields(request)
    .filter(({ name }) => !argumentFields.includes(name))
    .map((field) => optionOf(field, ""));

  const copies = request.fields.flatMap((from) => {
    const { rules } = protos.value(from, "option");
    const to = fetched.fields.find(({ name }) => name === (rules.restName || from.name));
    return to && hasSameType(from, to) ? [{ from, to }] : [];
  });
  const isCopied = ({ field }: Option) => copies.some(({ from }) => from === field);

  const members = fetchedJobMembers.map(({ field, ...member }) => {
    const source = fetched.fields.find(({ name }) => name === field);
    if (field && !source) throw new Error(`fetched-job.ts names the field ${field}, which ${fetched.name} lacks.`);
    return { ...member, value: source && protos.value(source, "output") };
  });
  const handlerOptions = options.filter((option) => option.rules.forHandlers && !isCopied(option));
  for (const { name, field } of handlerOptions)
    if (members.some((member) => member.name === name))
      throw new Error(`A fetched job already has ${name}. Give ${field.name} another name with sdk_field.`);

  return { request, fetched, options, messages: [...messages.values()], members, handlerOptions, copies };
}

function hasSameType(one: DescField, other: DescField): boolean {
  return one.scalar === other.scalar && one.message === other.message && one.presence === other.presence;
}

/** Returns the documentation of an option in one language. */
export function docOf(option: Option, language: "ts" | "go" | "py"): Option {
  return { ...option, doc: [option.doc, option.codec.notes?.[language]].filter(Boolean).join(" ") };
}

/** Returns the documentation of an option on a fetched job. `unset` is what it has if the producer set no value. */
export function handlerDocOf(option: Option, unset: string): Option {
  const [summary] = option.doc.split(/(?<=\.)\s/);
  return { ...option, doc: `${summary} It is ${unset} if the job was enqueued without this option.` };
}
