// A job from its enqueue to its result:  npx tsx first.ts
import { connect, defineJob, Worker } from "@corvo/sdk";

const resize = defineJob<{ image: string; width: number }, string>("resize", { maxAttempts: 5 });
const client = connect(); // CORVO_SERVER, or http://localhost:8080
const worker = new Worker(client);
worker.handle(resize, ({ image, width }) => `${width}-${image}`);
void worker.run();
console.log(await client.call(resize, { image: "cat.png", width: 64 })); // 64-cat.png
worker.stop();
