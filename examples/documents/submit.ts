// Enqueues a file, and prints the job's ID: node submit.ts CUSTOMER FILE [DELAY_IN_HOURS]
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { corvo } from "./client.ts";
import { indexDocument } from "./jobs.ts";

const [customer, path, hours = "0"] = process.argv.slice(2);
const document = { name: basename(path), base64: readFileSync(path, "base64") };
const { id } = await corvo.enqueue(indexDocument, document, { tags: { customer }, delayMs: Number(hours) * 3_600_000 });
console.log(id);
corvo.close();
