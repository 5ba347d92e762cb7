// Builds the OpenAPI document: one operation for each REST route, and the error responses that all operations share.
import { requestIdField, restBindings, restFields } from "../../../packages/transport/src/descriptors/rest-rules.ts";
import { examples } from "./examples.mjs";
import { operations } from "./operations.mjs";
import { comment, Schemas } from "./schemas.mjs";

const description = `This is Corvo's REST API. Every operation is also available over Connect, gRPC and gRPC-Web on the same port.

Field names are not case-sensitive, and you can write \`max_retries\` as \`maxRetries\`. Administrative operations reject unknown fields, and other operations ignore them. Sending \`null\` is the same as omitting a field, except for \`payload\` and for restrictions such as a bulk filter's conditions, which must not be empty. Length limits count characters, but names and IDs must also fit into the same number of UTF-8 bytes. You can send 64-bit integers as numbers or as strings of digits. Responses omit empty fields unless they are marked as required. Timestamps use RFC 3339 in UTC.

A request that returns an error has changed nothing. The exceptions are \`OUTCOME_UNKNOWN\` (504), a lost connection and a timeout, after which the request may or may not have been executed. To retry safely, send an \`Idempotency-Key\` header with every write, and reuse the same key when you retry.`;

/** Returns the complete document. The same input always gives the same result. */
export function openApiDocument(services, extensions, version) {
  const schemas = new Schemas(extensions);
  const bindings = services.flatMap((service) => service.methods.flatMap((method) => restBindings(method, extensions)));
  const paths = {};
  for (const binding of bindings) {
    const path = (paths[binding.template] ??= {});
    path[binding.verb.toLowerCase()] = operation(binding, schemas, extensions);
  }
  for (const [path, item] of Object.entries(operations)) paths[path] = item;
  // The HTTP server sends this status before it has looked at the route.
  for (const one of Object.values(paths).flatMap(Object.values)) one.responses[431] = ref("HeadersTooLarge");
  return {
    openapi: "3.1.0",
    info: {
      title: "Corvo",
      version,
      summary: "A durable job queue: an acknowledged job is on disk.",
      description,
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "/", description: "The server that serves this document." }],
    security: [{}, { api_key: [] }, { bearer: [] }],
    tags: [
      ...services
        .filter((s) => bindings.some((b) => b.method.parent === s))
        .map((s) => ({ name: tagOf(s), description: comment(s) })),
      { name: "Operations", description: "Health checks, metrics and backups of the node that you are connected to." },
    ],
    paths: sorted(paths),
    components: {
      schemas: { ...schemas.components(), Error: errorSchema },
      responses,
      parameters: { IdempotencyKey: idempotencyKey },
      headers: responseHeaders,
      securitySchemes: {
        api_key: {
          type: "apiKey",
          in: "header",
          name: "X-API-Key",
          description: "Your API key. It is required once the server has an API key or an admin password.",
        },
        bearer: { type: "http", scheme: "bearer", description: "Your API key, sent as a bearer token." },
      },
    },
  };
}

function operation(binding, schemas, extensions) {
  const { method, verb, template } = binding;
  const word = method.name[0].toLowerCase() + method.name.slice(1);
  // A method with two routes needs two operation IDs, so the second ID gets a suffix.
  const id = [word, `${word}By${verb[0]}${verb.slice(1).toLowerCase()}`, `${word}Whole`].find(
    (one) => !schemas.operations.has(one),
  );
  schemas.operations.add(id);
  const example = examples[method.name] ?? {};
  const held = new Set(binding.segments.filter((s) => typeof s !== "string").map((f) => f.name));
  const named = restFields(method.input, extensions).filter((f) => !held.has(f.desc.name));
  const takesRequestId = named.some((f) => f.desc.name === requestIdField);
  const parameters = binding.segments
    .filter((s) => typeof s !== "string")
    .map((field) => ({
      name: field.name,
      in: "path",
      required: true,
      description: comment(field),
      schema: schemas.parameter(field),
    }));
  if (binding.body !== "json") {
    for (const f of named) {
      if (f.desc === binding.rawBody || f.desc.name === requestIdField) continue;
      parameters.push({
        name: f.name,
        in: "query",
        required: schemas.isRequired(f.desc),
        description: comment(f.desc),
        schema: schemas.parameter(f.desc),
      });
    }
  }
  if (takesRequestId) parameters.push({ $ref: "#/components/parameters/IdempotencyKey" });
  const [summary, ...more] = comment(method).split(/(?<=\.)\s+/);
  return {
    operationId: id,
    tags: [tagOf(method.parent)],
    summary,
    ...(more.length > 0 ? { description: more.join(" ") } : {}),
    ...(parameters.length > 0 ? { parameters } : {}),
    ...(binding.body === "none" ? {} : { requestBody: requestBody(binding, schemas, held, example) }),
    responses: { ...successes(binding, schemas, example), ...failures(binding, takesRequestId, named) },
    "x-rpc": `/${method.parent.typeName}/${method.name}`,
    ...(verb === "GET" ? {} : { "x-curl": curl(verb, template, example) }),
  };
}

function requestBody(binding, schemas, held, example) {
  if (binding.body === "raw") {
    return {
      description: comment(binding.rawBody),
      required: false,
      content: { "application/json": { schema: {}, ...exampleOf(example.request) }, "*/*": { schema: {} } },
    };
  }
  return {
    required: !binding.bodyOptional,
    content: {
      "application/json": { schema: schemas.body(binding.method, held), ...exampleOf(example.request) },
    },
  };
}

/** Also allows the empty response to a request that sets `validate_only`, which lacks the required fields. */
function orNothing(method, schemas, schema) {
  if (!method.input.fields.some((field) => field.name === "validate_only") || !schemas.hasRequired(schema))
    return schema;
  return {
    anyOf: [
      schema,
      { type: "object", maxProperties: 0, description: "The empty response to a request that sets `validate_only`." },
    ],
  };
}

function successes(binding, schemas, example) {
  const { rules, method, responseBody } = binding;
  const output = comment(method.output);
  const schema =
    rules.statusWord !== ""
      ? { type: "object", properties: { status: { const: rules.statusWord } }, required: ["status"] }
      : responseBody !== undefined
        ? schemas.field(responseBody, true)
        : schemas.message(method.output, true);
  const success = (text, given) => ({
    description: text,
    headers: { "Server-Timing": { $ref: "#/components/headers/ServerTiming" } },
    content: { "application/json": { schema: orNothing(method, schemas, schema), ...exampleOf(given) } },
  });
  const byStatus = { [rules.successStatus || 200]: success(output, example.response) };
  if (rules.flagField !== "")
    byStatus[rules.flaggedStatus] = success(
      `The request succeeded, and \`${rules.flagField.replaceAll(",", "` or `")}\` is true.`,
      example.flagged,
    );
  if (rules.emptyUnless !== "")
    byStatus[204] = { description: "No job became available in time. The response has no body." };
  return byStatus;
}

/** Returns the error responses that an operation can have. */
function failures(binding, takesRequestId, named) {
  const { verb, method, body, rules } = binding;
  const all = {};
  const hasInput = body !== "none" || named.length > 0 || binding.segments.some((s) => typeof s !== "string");
  const own =
    rules.errorCode === "" || rules.errorCode === "VALIDATION_ERROR"
      ? ""
      : ` Other errors have the code \`${rules.errorCode}\`.`;
  if (hasInput)
    all[400] = own === "" ? ref("Invalid") : { ...responses.Invalid, description: responses.Invalid.description + own };
  all[401] = ref("Unauthorized");
  all[403] = ref("Forbidden");
  const namesSomething = binding.segments.some((s) => typeof s !== "string") || named.some((f) => f.name === "name");
  // A new job can name a batch that does not exist.
  const addsJobs = /^Enqueue(Batch)?Request$/.test(method.input.name);
  const findsJob = /^(Find|Change)JobRequest$/.test(method.input.name);
  if ((namesSomething || addsJobs || findsJob) && !rules.refusedWith400) all[404] = ref("NotFound");
  const fenced = method.input.fields.some((f) => f.name === "fence");
  const waits = method.input.fields.some((f) => f.name === "min_index");
  const changes = verb !== "GET" && method.idempotency !== 1;
  if (fenced || takesRequestId || waits || changes) all[409] = ref("Conflict");
  if (body !== "none") all[413] = ref("TooLarge");
  all[429] = ref("Overloaded");
  all[503] = ref("Unavailable");
  if (changes) all[504] = ref("OutcomeUnknown");
  return all;
}

function curl(verb, template, example) {
  const path = template.replace(
    /\{(\w+)\}/g,
    (_, name) => example.path?.[name] ?? (name === "job_id" ? "job_18a2b3c4d5e6f7080000000001" : "mail"),
  );
  const data = example.request === undefined ? "" : ` -d '${JSON.stringify(example.request)}'`;
  return `curl${verb === "POST" && data !== "" ? "" : ` -X ${verb}`} "$CORVO_URL${path}"${data}`;
}

const tagOf = (service) => service.name.replace(/Service$/, "");
const exampleOf = (value) => (value === undefined ? {} : { example: value });
const ref = (name) => ({ $ref: `#/components/responses/${name}` });
const sorted = (object) => Object.fromEntries(Object.entries(object).sort(([a], [b]) => (a < b ? -1 : 1)));

const errorSchema = {
  type: "object",
  description: "The body of every error response.",
  properties: {
    error: { type: "string", description: "A human-readable description of the error." },
    code: { type: "string", description: "A broad category for the error, such as `VALIDATION_ERROR`." },
    reason: {
      type: "string",
      description: "A stable identifier for the kind of error. It is the same in REST, Connect and gRPC.",
    },
    field: {
      type: "string",
      description: "The path of the field that caused the error, for example `jobs[3].queue`.",
    },
    detail: { type: "string", description: "Further details, such as the position of a JSON syntax error." },
    retry_after_ms: {
      type: "integer",
      minimum: 1,
      description: "How many milliseconds to wait before you retry.",
    },
  },
  required: ["error", "code"],
};

const idempotencyKey = {
  name: "Idempotency-Key",
  in: "header",
  description:
    "A unique ID that makes the request safe to retry, like the `request_id` field. If you resend the request with the same key within an hour, you get the original response. Reusing the key for a different request fails with `REQUEST_ID_REUSED`.",
  schema: { type: "string", maxLength: 128 },
};

const responseHeaders = {
  ServerTiming: {
    description: "How long the server took to process the request, in milliseconds.",
    schema: { type: "string", pattern: "^proc;dur=\\d+\\.\\d{3}$" },
  },
  RetryAfter: {
    description: "How many seconds to wait before you retry. The number can have decimals.",
    schema: { type: "string", pattern: "^\\d+(\\.\\d{3})?$" },
  },
};

const errorResponse = (text, code, more = {}) => ({
  description: text,
  ...more,
  content: {
    "application/json": {
      schema: { $ref: "#/components/schemas/Error" },
      example: { error: text.split(/[.:]/)[0].toLowerCase(), code },
    },
  },
});

const responses = {
  Invalid: errorResponse(
    "The request is invalid. Either its body cannot be parsed (`PARSE_ERROR`), or a field is missing or has an invalid value (`VALIDATION_ERROR`).",
    "VALIDATION_ERROR",
  ),
  Unauthorized: errorResponse("The API key is missing, unknown or expired.", "UNAUTHORIZED"),
  Forbidden: errorResponse("Your API key does not have permission for this request.", "FORBIDDEN"),
  NotFound: errorResponse("No object with this ID or name exists.", "NOT_FOUND"),
  Conflict: errorResponse(
    "The request conflicts with the current state. For example, the job is now leased to another worker (`STALE_FENCE`), the request ID was used for a different request (`REQUEST_ID_REUSED`), or the node has not caught up with `min_index` (`BEHIND`).",
    "STALE_FENCE",
  ),
  TooLarge: errorResponse("The payload or the whole request is too large.", "PAYLOAD_TOO_LARGE"),
  Overloaded: errorResponse("The server is overloaded or you have reached a limit. Retry later.", "OVERLOADED", {
    headers: { "Retry-After": { $ref: "#/components/headers/RetryAfter" } },
  }),
  HeadersTooLarge: { description: "The URL and the headers together exceed 16 KiB. The response has no body." },
  Unavailable: errorResponse(
    "The request was not executed. The cluster has no leader, the disk is full, or the server is shutting down.",
    "LEADER_UNAVAILABLE",
  ),
  OutcomeUnknown: errorResponse(
    "The request may or may not have been executed. Retry it with the same `Idempotency-Key`.",
    "OUTCOME_UNKNOWN",
  ),
};
