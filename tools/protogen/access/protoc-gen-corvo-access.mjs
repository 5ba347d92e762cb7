// A buf plugin that checks that every method has a valid `access` option. With `opt: table=true`, it also writes the
// table of permissions in gen/access/permissions.md. It reads the options with the server's own TypeScript code, so it
// runs with tsx.

import { createEcmaScriptPlugin, runNodeJs } from "@bufbuild/protoplugin";
import { accessOf, builtInRoles, namesIn, Scope } from "../../../packages/transport/src/descriptors/access.ts";
import { restBindings } from "../../../packages/transport/src/descriptors/rest-rules.ts";

const isOfCodeq = (service) => !service.typeName.startsWith("corvo.");

runNodeJs(
  createEcmaScriptPlugin({
    name: "protoc-gen-corvo-access",
    version: "v1",
    parseOptions: (options) => ({ table: options.some(({ key }) => key === "table") }),
    generateTs(schema) {
      const declared = schema.allFiles.flatMap((file) => file.extensions);
      const extension = (typeName) => {
        const found = declared.find((e) => e.typeName === typeName);
        if (found === undefined) throw new Error(`no file declares ${typeName}`);
        return found;
      };
      const services = schema.files
        .flatMap((file) => file.services)
        .filter((service) => /^(corvo|codeq|producerpb|workerpb)\./.test(service.typeName))
        .sort((a, b) => Number(isOfCodeq(a)) - Number(isOfCodeq(b)));
      if (services.length === 0) return;
      const extensions = {
        http: extension("google.api.http"),
        field: extension("corvo.options.v1.field"),
        method: extension("corvo.options.v1.method"),
        access: extension("corvo.options.v1.access"),
      };
      const rules = [];
      const faults = [];
      for (const method of services.flatMap((service) => service.methods)) {
        try {
          namesIn(method.input, extensions);
          namesIn(method.output, extensions);
          rules.push(accessOf(method, extensions));
        } catch (cause) {
          faults.push(cause.message);
        }
      }
      if (faults.length > 0) throw new Error(`\n${faults.join("\n")}\n`);
      if (schema.options.table) schema.generateFile("permissions.md").print(table(rules, extensions));
    },
  }),
);

const scopes = Object.fromEntries(Object.entries(Scope).map(([name, value]) => [value, name]));

function table(rules, extensions) {
  const rows = rules.map((rule) => {
    const rest = restBindings(rule.method, extensions).map((b) => `\`${b.verb} ${b.template}\``);
    const open = isOfCodeq(rule.method.parent) ? "by Hello" : "no credential";
    const may = builtInRoles.map((role) => (rule.caller === 1 ? open : rule.roles.includes(role) ? "yes" : "–"));
    return [
      `\`${rule.method.parent.name}/${rule.method.name}\``,
      rest.join("<br>") || "–",
      [rule.action, rule.broaderAction ?? []]
        .flat()
        .map((action) => `\`${rule.resource}:${action}\``)
        .join(" or "),
      scopes[rule.scope],
      ...may,
      rule.audited ? "yes" : "–",
    ];
  });
  return [
    "<!-- @generated from the rules in proto/ (corvo.options.v1.access) by `npm run generate`. Do not edit. -->",
    "# Who may call what",
    "",
    "Every method with what it needs. The same rule holds over Connect, gRPC, gRPC-Web and REST. A custom role grants by `resource:action`;",
    "what a method touches (queue, job, namespace, cluster) is checked against the caller's namespace and queue scope.",
    "The methods of codeQ come last. Its streams check the key in their first event, Hello, and each event needs the permission of the same request over REST.",
    "",
    `| method | REST | permission | touches | ${builtInRoles.join(" | ")} | audited |`,
    `|---|---|---|---|${builtInRoles.map(() => "---|").join("")}---|`,
    ...rows.map((row) => `| ${row.join(" | ")} |`),
    "",
  ].join("\n");
}
