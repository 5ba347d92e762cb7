// Stores the values in models' responses and tools' results that JSON would lose. A date, for example, becomes
// `{ "$date": "2027-01-01T00:00:00.000Z" }`. A field of the application that has such a name gets another `$`.

const decoders: Record<string, (text: string) => unknown> = {
  $date: (text) => new Date(text),
  $bytes: (text) => Buffer.from(text, "base64"),
  $url: (text) => new URL(text),
  $bigint: BigInt,
};
const reserved = /^\$+(date|bytes|url|bigint)$/;

/** Leaves cycles and instances of other classes as they are, so that the step rejects those that JSON cannot represent. */
export function encode(value: unknown, parents: unknown[] = []): unknown {
  if (parents.includes(value)) return value;
  if (value instanceof Date) return { $date: value };
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString("base64") };
  if (value instanceof URL) return { $url: value.href };
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (Array.isArray(value)) return value.map((item) => encode(item, [...parents, value]));
  if (!value || ![Object.prototype, null].includes(Object.getPrototypeOf(value))) return value;
  const fields = Object.entries(value);
  return Object.fromEntries(
    fields.map(([name, field]) => [name.replace(reserved, "$$$&"), encode(field, [...parents, value])]),
  );
}

export function decode(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(decode);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value);
  if (fields.length === 1 && Object.hasOwn(decoders, fields[0][0])) return decoders[fields[0][0]](fields[0][1]);
  return Object.fromEntries(fields.map(([name, field]) => [reserved.test(name) ? name.slice(1) : name, decode(field)]));
}
