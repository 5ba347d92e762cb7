/** The TypeScript SDK as it was built: `npm run build`. */
export async function prepare() {
  return { command: process.execPath, args: ["--import", "tsx", "conformance/sdks/drivers/typescript/main.ts"] };
}
