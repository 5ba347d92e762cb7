import { Ajv2020, type ValidateFunction } from "ajv/dist/2020.js";
import type { Answer } from "../../server/test/rest.js";

type Json = { [name: string]: unknown };
interface Operation {
  parameters?: { name: string; in: string; required?: boolean; schema: Json }[];
  requestBody?: { required?: boolean; content: Record<string, { schema?: Json }> };
  responses: Record<string, Json>;
}
export interface Described {
  method: string;
  template: string;
  pattern: RegExp;
  operation: Operation;
}

/** Checks requests and responses against the OpenAPI document of the server. */
export class OpenApi {
  readonly operations: Described[] = [];
  private readonly checks = new Map<string, ValidateFunction>();
  private readonly ajv: Ajv2020;
  /** `GET /api/v1/queues`: operations that were tested. */
  readonly reached = new Set<string>();
  readonly succeeded = new Set<string>();

  constructor(private readonly document: Json) {
    for (const [template, verbs] of Object.entries(document.paths as Record<string, Record<string, Operation>>)) {
      const pattern = new RegExp(
        `^${template.replaceAll(/[.*+?^$()|[\]\\]/g, "\\$&").replaceAll(/\{[^}]+\}/g, "[^/]+")}$`,
      );
      for (const [verb, operation] of Object.entries(verbs))
        this.operations.push({ method: verb.toUpperCase(), template, pattern, operation });
    }
    // `/ack/batch` before `/ack/{job_id}`.
    this.operations.sort((a, b) => a.template.split("{").length - b.template.split("{").length);
    this.ajv = new Ajv2020({
      strict: false,
      validateFormats: true,
      allErrors: false,
      inlineRefs: false,
      code: { optimize: false },
    });
    this.ajv.addFormat("int32", { type: "number", validate: Number.isInteger });
    this.ajv.addFormat("int64", { type: "number", validate: Number.isInteger });
    for (const name of ["uint32", "uint64"])
      this.ajv.addFormat(name, { type: "number", validate: (value: number) => Number.isInteger(value) && value >= 0 });
    for (const name of ["float", "double"]) this.ajv.addFormat(name, { type: "number", validate: () => true });
    for (const name of ["cron", "timezone"]) this.ajv.addFormat(name, true);
    this.ajv.addFormat("date", /^\d{4}-\d\d-\d\d$/);
    this.ajv.addFormat("byte", /^[A-Za-z0-9+/]*=*$/);
    this.ajv.addFormat(
      "date-time",
      (text: string) =>
        /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(text) && !Number.isNaN(Date.parse(text)),
    );
    this.ajv.addSchema({ $id: "api", components: document.components }, "api");
    this.ajv.addSchema({ $id: "closed", components: closed(document.components as Json) }, "closed");
  }

  /** Operations that no test has called. */
  get unreached(): string[] {
    return this.operations
      .map(({ method, template }) => `${method} ${template}`)
      .filter((name) => !this.reached.has(name));
  }

  /** How a request and its response differ from the document. A rejected request need not be valid. */
  faults(method: string, path: string, body: unknown, answer: Answer): string[] {
    const bare = path.split("?")[0];
    const absent = answer.text.startsWith("404 page not found") || (answer.status === 405 && answer.text === "");
    if (absent || notDescribed.test(bare)) return [];
    // Newer clients send several jobs to this route. The document has only the usual form.
    if (bare === "/api/v1/enqueue" && typeof body === "object" && body !== null && "jobs" in body) return [];
    const found = this.operations.find((each) => each.method === method && each.pattern.test(bare));
    if (!found)
      return answer.status === 404 || answer.status === 405
        ? []
        : [`${method} ${bare} answers ${answer.status} and is not described`];
    const name = `${found.method} ${found.template}`;
    this.reached.add(name);
    if (answer.status < 400) this.succeeded.add(name);
    const faults: string[] = [];
    const asked = found.operation.requestBody?.content["application/json"]?.schema;
    if (asked && answer.status < 400 && typeof body === "object")
      faults.push(...this.differs(`${name} request`, asked, withoutNulls(body), "api"));
    const response = this.resolve<Json | undefined>(
      found.operation.responses[String(answer.status)] ?? found.operation.responses.default,
    );
    if (!response) return [...faults, `${name} answers ${answer.status}, which is not described`];
    const content = response.content as Record<string, { schema?: Json }> | undefined;
    if (!content)
      return answer.text === "" ? faults : [...faults, `${name} ${answer.status} has a body, none is described`];
    const type = String(answer.headers["content-type"]).split(";")[0];
    if (!(type in content))
      return [...faults, `${name} ${answer.status} is ${type}, described is ${Object.keys(content)}`];
    const schema = content[type].schema;
    if (type === "application/json" && schema)
      faults.push(...this.differs(`${name} ${answer.status}`, schema, answer.json, "closed"));
    return faults;
  }

  /** Reports whether a value is valid for a schema of the document. */
  accepts(schema: object, value: unknown): boolean {
    return this.validator(schema as Json, "api")(value);
  }

  /** Returns what a `$ref` refers to. Any other node is returned as it is. */
  resolve<T>(node: T): T {
    const reference = (node as Json | undefined)?.$ref;
    if (typeof reference !== "string") return node;
    const [, ...names] = reference.split("/");
    return names.reduce((at, name) => at[name] as Json, this.document) as T;
  }

  private differs(what: string, schema: Json, value: unknown, root: Root): string[] {
    const check = this.validator(schema, root);
    if (check(value)) return [];
    const { instancePath, message, params } = check.errors?.[0] ?? {};
    return [`${what}: ${instancePath || "body"} ${message} ${JSON.stringify(params)}`];
  }

  private validator(schema: Json, root: Root): ValidateFunction {
    const json = JSON.stringify(root === "closed" ? closed(schema) : schema);
    const text = json.replaceAll('"#/components/', `"${root}#/components/`);
    const check = this.checks.get(text) ?? this.ajv.compile(JSON.parse(text));
    this.checks.set(text, check);
    return check;
  }
}

/** The schemas as the document has them, or with undocumented fields forbidden. */
type Root = "api" | "closed";

/** The document itself and its page have no schema; neither have event streams. */
const notDescribed = /^\/(openapi\.json|docs|ui|debug)|^\/api\/v1\/(events|bulk\/[^/]+\/progress|jobs\/[^/]+\/output)$/;

/** In requests, `null` means absent. */
function withoutNulls(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([, each]) => each !== null));
}

/** Responses must not contain undocumented fields. */
function closed(node: Json): Json {
  const copy = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(copy);
    if (typeof value !== "object" || value === null) return value;
    const made = Object.fromEntries(Object.entries(value).map(([name, each]) => [name, copy(each)]));
    if (made.type === "object" && typeof made.properties === "object" && made.additionalProperties === undefined)
      made.additionalProperties = false;
    return made;
  };
  return copy(node) as Json;
}
