// The entry point `@corvo/sdk/testing`.
export * from "./fakes/without-server.js";
