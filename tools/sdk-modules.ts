// The modules that users import from each SDK. The pages in docs/reference/sdk list them with links to their sources,
// and on the documentation site those links lead to the reference that is generated from the docstrings.

const typescript = (name: string, source: string, purpose: string) => {
  return { name, source, purpose, url: `sdk/typescript/modules/${name.replaceAll(/\W/g, "_")}.html` };
};
const python = (name: string, file: string, purpose: string) => {
  const url = `sdk/python/${name.replaceAll(".", "/")}.html`;
  return { name, source: `sdks/python/src/${file}`, purpose, url };
};
const go = (folder: string, purpose: string) => {
  const url = `sdk/go${folder || "/corvo"}.html`;
  return { name: `corvo.dev/corvo${folder}`, source: `sdks/go${folder}`, purpose, url };
};

export const sdkModules = {
  TypeScript: [
    typescript("@corvo/sdk", "sdks/typescript/src/index.ts", "The client, job definitions, workers and steps"),
    typescript("@corvo/sdk/admin", "sdks/typescript/src/admin.ts", "The types of the administrative calls"),
    typescript("@corvo/sdk/web", "sdks/typescript/src/web.ts", "The client for browsers and edge runtimes"),
    typescript("@corvo/sdk/nestjs", "sdks/typescript/src/nestjs.ts", "The module for NestJS"),
    typescript("@corvo/sdk/ai", "sdks/typescript/src/ai.ts", "Durable agents with Vercel's AI SDK"),
    typescript("@corvo/sdk/testing", "sdks/typescript/src/without-server.ts", "Tests without a server"),
    typescript("@corvo/testing", "packages/testing/src/index.ts", "Tests with a real server"),
  ],
  Python: [
    python("corvo", "corvo/__init__.py", "The clients, job definitions, workers and steps"),
    python("corvo.admin", "corvo/admin.py", "The types of the administrative calls"),
    python("corvo.outbox", "corvo/outbox.py", "Enqueueing in a database transaction"),
    python("corvo.django", "corvo/django/__init__.py", "The backend for Django's tasks"),
    python("corvo.celery", "corvo/celery/__init__.py", "Corvo as Celery's broker"),
    python("corvo.pydantic_ai", "corvo/pydantic_ai.py", "Durable agents with Pydantic AI"),
    python("corvo.testing", "corvo/testing.py", "Tests with or without a server"),
  ],
  Go: [
    go("", "The client, workers and steps"),
    go("/admin", "Queues, limits, budgets, access and search"),
    go("/codec", "Encrypting and offloading values"),
    go("/outbox", "Enqueueing in a database transaction"),
    go("/corvootel", "Tracing with OpenTelemetry"),
    go("/corvotest", "Tests with or without a server"),
  ],
};
