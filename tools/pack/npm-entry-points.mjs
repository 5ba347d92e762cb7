// Makes a package's entry points work with `import` and `require`, under each of TypeScript's ways to resolve modules.
//
// The declarations are published once, as CommonJS, which both kinds of project can import. An ES module gets a file that
// re-exports them. With two full sets, the compiler would reject a client that passes from one kind of file to the other.
import { readFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { root } from "../lib.mjs";
import { listFiles } from "./stage.mjs";

/** Where a package keeps the declarations of `@corvo/gen`. */
export const generatedFolder = "dist/protos";

/** Copies the declarations in a folder of the checkout, and points their imports of `@corvo/gen` to `generatedFolder`. */
export function copyDeclarations({ write }, from, to) {
  for (const file of listFiles(join(root, from)).filter((name) => name.endsWith(".d.ts"))) {
    const generated = relative(dirname(join(to, file)), generatedFolder);
    write(join(to, file), readFileSync(join(root, from, file), "utf8").replaceAll('"@corvo/gen/', `"./${generated}/`));
  }
}

/** Writes the declarations for ES modules, and returns the fields of package.json that describe the entry points. */
export function entryPointFields({ write }, entryPoints) {
  const exports = {};
  const typesByPath = {};
  for (const [path, { types, node, default: elsewhere }] of Object.entries(entryPoints)) {
    const moduleTypes = types.replace(/\.d\.ts$/, ".d.mts");
    write(moduleTypes, `export * from "./${basename(types, ".d.ts")}.js";\n`);
    // Node, Bun and bundlers can require an ES module, so they load a single copy of the package.
    const esm = node.default === elsewhere ? elsewhere : { node: node.default, default: elsewhere };
    exports[path] = {
      import: { types: moduleTypes, default: esm },
      default: { types, module: esm, "module-sync": esm, bun: esm, default: node.require },
    };
    if (path !== ".") typesByPath[path.slice("./".length)] = [types];
  }
  return {
    type: "commonjs",
    exports: { ...exports, "./package.json": "./package.json" },
    // With `--module commonjs`, TypeScript 5 ignores `exports` and reads these fields.
    main: entryPoints["."].node.require,
    types: entryPoints["."].types,
    typesVersions: { "*": typesByPath },
  };
}
