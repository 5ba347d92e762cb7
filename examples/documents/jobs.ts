import { defineJob } from "@corvo/sdk";

export interface Document {
  name: string;
  base64: string;
}

export const indexDocument = defineJob<Document, { characters: number; keywords: string[] }>("documents.index");

/** The Python worker handles this job. */
export const extractText = defineJob<Document, string>("documents.extract");

/** The Go worker handles this job. */
export const findKeywords = defineJob<{ text: string }, string[]>("documents.keywords");
