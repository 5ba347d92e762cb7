/** The TypeScript SDK as it was built: `npm run build`. */
export async function prepare(patch) {
  const hook = patch ? ["--import", registration(patch)] : [];
  return {
    command: process.execPath,
    args: ["--import", "tsx", ...hook, "conformance/sdks/drivers/typescript/main.ts"],
  };
}

/** A module that registers `load-patched.mjs`. */
function registration(data) {
  const args = JSON.stringify([new URL("load-patched.mjs", import.meta.url), { data }]);
  return `data:text/javascript,${encodeURIComponent(`import { register } from "node:module"; register(...${args});`)}`;
}
