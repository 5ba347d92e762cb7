// Waits for a job, and prints its decrypted result or its error: node result.ts JOB_ID
import { corvo } from "./client.ts";

const job = await corvo.finished(process.argv[2]);
console.log(job.state, JSON.stringify(job.result ?? job.errors.at(-1)?.error));
corvo.close();
