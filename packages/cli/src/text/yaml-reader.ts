// The library is CommonJS, so a bundle that loaded it directly on demand would lack its named exports.
export { parseDocument } from "yaml";
