// The shape of a file of settings. It follows from the API's requests, and both checks a file and describes it to editors.

import { z } from "zod";
import type { Field } from "../input/request-flags.js";
import { kinds } from "./kinds.js";

export const fileSchema = z
  .strictObject(Object.fromEntries(kinds.map(({ section, fields }) => [section, z.array(objectOf(fields)).optional()])))
  .meta({ title: "Settings of a Corvo namespace" });

export const jsonSchema = (): object => z.toJSONSchema(fileSchema, { target: "draft-7" });

function objectOf(fields: readonly Field[]): z.ZodType {
  const properties = fields.map((field) => {
    const value = field.repeated ? z.array(schemaOf(field)) : schemaOf(field);
    const described = value.describe(field.help.join(" ").replace(/\{(\w+)\}/g, "$1"));
    return [field.name, field.required ? described : described.optional()];
  });
  return z.strictObject(Object.fromEntries(properties));
}

/** Other ranges are left to the server's dry run, and so are the messages whose fields the command line does not know. */
function schemaOf({ kind, words, fields }: Field): z.ZodType {
  switch (kind) {
    case "text":
    case "duration":
    case "time":
      return words ? z.enum(words) : z.string();
    case "bool":
      return z.boolean();
    case "integer":
    case "milliseconds":
    case "seconds":
      return z.int().nonnegative(); // Some calls take a negative number for 0, so the difference would never go away.
    case "number":
      return z.number();
    case "json":
      return z.unknown();
    case "object":
      return fields ? objectOf(fields) : z.looseObject({});
  }
}
