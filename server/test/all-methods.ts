import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { DescMessage, DescService } from "@bufbuild/protobuf";
import { accessOf, namesOf, restExtensions } from "@corvo/transport";

/** Every method of every service in the protos, with who may call it: what is added to the protos is tested by itself. */
const generated = fileURLToPath(new URL("../../gen/ts/src/", import.meta.url));
const files = ["corvo/v1", "codeq/v1"].flatMap((folder) =>
  readdirSync(generated + folder).map((name) => `${folder}/${name}`),
);
const services: DescService[] = [];
for (const file of files.filter((name) => name.endsWith("_pb.ts"))) {
  const module = (await import(`@corvo/gen/${file.replace(".ts", ".js")}`)) as Record<string, { kind?: string }>;
  for (const one of Object.values(module)) if (one?.kind === "service") services.push(one as unknown as DescService);
}
export const accesses = services.flatMap((service) =>
  service.methods.map((method) => accessOf(method, restExtensions)),
);

/** Whether the message, or one inside it, has a field that names such things. */
export function fieldsThatName(message: DescMessage, names: number, seen = new Set<DescMessage>()): boolean {
  if (seen.has(message)) return false;
  seen.add(message);
  return message.fields.some(
    (field) =>
      namesOf(field, restExtensions) === names ||
      (field.message !== undefined && fieldsThatName(field.message, names, seen)),
  );
}
