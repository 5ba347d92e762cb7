export { type Added, recorder, type SentSignal, type Worked, work } from "@corvo/sdk/testing";
export { type AdvanceOptions, startServer, type TestServer, type TestServerOptions } from "./server.js";
