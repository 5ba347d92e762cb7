// The workflow sees plain values. Its children inherit the tag `customer`, and so use the same customer's key.
import { Worker } from "@corvo/sdk";
import { corvo } from "./client.ts";
import { extractText, findKeywords, indexDocument } from "./jobs.ts";

const worker = new Worker(corvo);

worker.handle(indexDocument, async (document, job) => {
  const text = await job.call("extract", extractText, document);
  // The first pages are too small to be offloaded, so the Go worker needs no access to the bucket.
  const keywords = await job.call("keywords", findKeywords, { text: text.slice(0, 10_000) });
  return { characters: text.length, keywords };
});

await worker.run();
