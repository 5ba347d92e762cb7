// A buf plugin that turns the options in the protos into TypeScript, so that no list has to be kept by hand. It writes
// the commands, the services, the event types, the limits of fields, and the checks of these limits for hot requests.
import { getOption } from "@bufbuild/protobuf";
import { createEcmaScriptPlugin, runNodeJs } from "@bufbuild/protoplugin";
import { printChecks, printRules } from "./checks.mjs";
import { printCommands, printEventTypes, printServices } from "./lists.mjs";

runNodeJs(createEcmaScriptPlugin({ name: "protoc-gen-corvo-tables", version: "v1", generateTs }));

function generateTs(schema) {
  // buf also runs the plugin for the protos of gRPC's own services.
  const options = schema.files.find((file) => file.name === "corvo/options/v1/options");
  if (options === undefined) return;
  const option = (desc, name) =>
    getOption(
      desc,
      options.extensions.find((extension) => extension.name === name),
    );
  const api = schema.files.filter((file) => file.proto.package === "corvo.v1");
  const findEnum = (typeName) => schema.files.flatMap((file) => file.enums).find((one) => one.typeName === typeName);
  const file = (name) => {
    const f = schema.generateFile(`corvo/${name}.ts`);
    f.print("// @generated from proto/ by protoc-gen-corvo-tables. Do not edit.");
    return f;
  };
  printCommands(file("commands"), api, findEnum("corvo.internal.v1.InternalVerb"), option);
  printServices(file("services"), api);
  printEventTypes(file("event-types"), findEnum("corvo.v1.EventType"));
  printRules(file("field-rules"), api, option);
  printChecks(
    file("field-checks"),
    api.filter(({ name }) => name === "corvo/v1/worker" || name === "corvo/v1/step"),
    option,
  );
}
