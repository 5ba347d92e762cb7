// A client from a CommonJS file has the type that an ES module expects.
import { Worker } from "@corvo/sdk";
import { sdk } from "./entries.js";

new Worker(sdk.connect());
