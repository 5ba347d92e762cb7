// Prints the limits of fields as constants, and functions that check them on the readers of hot requests. The functions
// only decide which fields need a check. The checks themselves are in packages/protocol/src/validation/fields.ts.
import { ScalarType } from "@bufbuild/protobuf";
import { capital, isOptional } from "../fast/names.mjs";

/** The options that validation uses, with their values for a field that has none. */
const defaults = {
  ...{ required: false, maxLength: 0, maxBytes: 0, truncateBytes: 0, minItems: 0, maxItems: 0, restMaxItems: 0 },
  ...{ payload: false, jsonObject: false, jsonText: false, words: [], ignoreCase: false, pattern: "", refusal: "" },
  ...{ format: 0, names: 0, min: undefined, max: undefined, above: undefined, anyInImport: false },
  resultOrCheckpoint: false,
  expectsObject: false,
};

function literal(rules) {
  const given = Object.keys(defaults)
    .filter((name) => JSON.stringify(rules[name]) !== JSON.stringify(defaults[name]))
    .map((name) => `, ${name}: ${JSON.stringify(rules[name])}`);
  if (rules.items !== undefined) given.push(`, items: ${literal(rules.items)}`);
  return given.length === 0 ? "noRules" : `{ ...noRules${given.join("")} }`;
}

/** Prints a constant such as `EnqueueRequestRules` for each message that is part of a request. */
export function printRules(f, files, option) {
  const types = Object.keys(defaults).map((name) => JSON.stringify(name));
  f.print('import type { FieldRules } from "./options/v1/options_pb.js";\n');
  f.print(`export type Rules = Readonly<Pick<FieldRules, ${types.join(" | ")}> & { items?: Rules }>;\n`);
  const values = Object.entries(defaults).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  f.print(`export const noRules: Rules = { ${values.join(", ")}, items: undefined };`);
  for (const message of requestMessages(files)) {
    const fields = message.fields
      .map((field) => [field.localName, literal(option(field, "field"))])
      .filter(([, rules]) => rules !== "noRules");
    if (fields.length === 0) continue;
    f.print(`\nexport const ${message.name}Rules = /*@__PURE__*/ (() => ({`);
    for (const [name, rules] of fields) f.print(`  ${name}: ${rules},`);
    f.print("}))();");
  }
}

function requestMessages(files) {
  const found = new Set(files.flatMap((file) => file.services.flatMap(({ methods }) => methods.map((m) => m.input))));
  for (const { fields } of found)
    for (const { message } of fields) if (files.includes(message?.file)) found.add(message);
  return [...found];
}

/**
 * Prints a function such as `checkEnqueueRequest` for each request message in `files` that has a reader. It descends
 * into nested messages. For a list or map of messages it checks only the size, and the caller checks the entries.
 */
export function printChecks(f, files, option) {
  const rulesType = f.import("Rules", "./corvo/field-rules.js", true);
  f.print("\n/** The checks of single values. `O` is the options of the validation, and `V` is a violation. */");
  f.print("export interface FieldChecker<O, V> {");
  f.print("  readonly notCanonical: V;");
  f.print("  missing(field: string): V;");
  f.print("  within(path: string, violation: V): V;");
  const range = "buf: Uint8Array, start: number, end: number, field: string";
  f.print(`  text(${range}, rules: `, rulesType, ", options: O): V | undefined;");
  f.print(`  timestamp(${range}): V | undefined;`);
  f.print("  number(value: number, field: string, rules: ", rulesType, "): V | undefined;");
  f.print("  list(count: number, bytes: number, field: string, rules: ", rulesType, "): V | undefined;");
  f.print("}");
  const messages = new Set(requestMessages(files).filter((message) => option(message, "message").fast));
  for (const { fields } of messages)
    for (const { message } of fields) if (message?.file.proto.package === files[0].proto.package) messages.add(message);
  for (const message of messages) {
    const reader = f.import(`${message.name}Reader`, `./${message.file.name}_fast.js`);
    if (
      [...messages].some(({ fields }) => fields.some((one) => one.fieldKind === "message" && one.message === message))
    )
      f.print(`\nconst shared${message.name} = new `, reader, "();");
    f.print(
      `\nexport function check${message.name}<O, V>(r: `,
      reader,
      ", c: FieldChecker<O, V>, o: O): V | undefined {",
    );
    f.print("  if (r.hasUnknown) return c.notCanonical;\n  const { buf } = r;\n  let v: V | undefined;");
    for (const field of message.fields) printField(f, field, option(field, "field"));
    f.print("  return undefined;\n}");
  }
}

function printField(f, field, rules) {
  const from = (name) => f.import(name, "./corvo/field-rules.js");
  const id = field.localName;
  const name = JSON.stringify(field.name);
  const own = literal(rules) === "noRules" ? [from("noRules")] : [from(`${field.parent.name}Rules`), `.${id}`];
  const check = (condition, call, result = "v") =>
    f.print(`  if (${condition && `${condition} && `}(v = `, ...call, `) !== undefined) return ${result};`);
  const range = `buf, r.${id}Start, r.${id}End`;
  if (field.fieldKind === "list" || field.fieldKind === "map") {
    if (rules.required) f.print(`  if (r.${id}Count === 0) return c.missing(${name});`);
    if (rules.maxBytes > 0) {
      f.print(`  let ${id}Bytes = 0;`);
      f.print(`  for (let i = 0; i < r.${id}Count; i++) ${id}Bytes += r.${id}End[i] - r.${id}Start[i];`);
    }
    check(`r.${id}Count > 0`, [
      `c.list(r.${id}Count, ${rules.maxBytes > 0 ? `${id}Bytes` : 0}, ${name}, `,
      ...own,
      ")",
    ]);
    if (field.scalar !== ScalarType.STRING) return;
    const items = rules.items === undefined ? [from("noRules")] : [...own, ".items"];
    f.print(`  for (let i = 0; i < r.${id}Count; i++)`);
    check(
      "",
      [`c.text(buf, r.${id}Start[i], r.${id}End[i], "", `, ...items, ", o)"],
      `c.within(\`${field.name}[\${i}]\`, v)`,
    );
  } else if (field.message?.typeName === "google.protobuf.Timestamp") {
    check(`r.has${capital(id)}`, [`c.timestamp(${range}, ${name})`]);
  } else if (field.message !== undefined) {
    const type = field.message.name;
    check(`r.has${capital(id)}`, [`check${type}(shared${type}.read(${range}), c, o)`], `c.within(${name}, v)`);
  } else if (field.scalar === ScalarType.STRING) {
    check(rules.required ? "" : `r.${id}End > r.${id}Start`, [`c.text(${range}, ${name}, `, ...own, ", o)"]);
  } else if (field.scalar === ScalarType.DOUBLE || (rules.min ?? rules.max ?? rules.above) !== undefined) {
    const zeroIsValid = !(rules.min > 0 || rules.above >= 0 || rules.max < 0);
    const given = isOptional(field) ? `r.has${capital(id)}` : zeroIsValid ? `r.${id} !== 0` : "";
    check(given, [`c.number(r.${id}, ${name}, `, ...own, ")"]);
  }
}
