// The client encrypts each value with the newest key in keys/CUSTOMER, and then moves large values to S3.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { S3 } from "@aws-sdk/client-s3";
import { connect, encryption, offload } from "@corvo/sdk";

const encrypted = encryption({
  keyId: ({ tags }) => `${tags.customer}/${readdirSync(`keys/${tags.customer}`).sort().at(-1)}`,
  key: (id) => (existsSync(`keys/${id}`) ? Buffer.from(readFileSync(`keys/${id}`, "utf8").trim(), "hex") : undefined),
});

const s3 = new S3({ forcePathStyle: true });
const Bucket = process.env.BUCKET;
const inS3 = offload({
  put: (Key, Body) => s3.putObject({ Bucket, Key, Body }),
  get: async (Key) => (await s3.getObject({ Bucket, Key })).Body!.transformToByteArray(),
});

export const corvo = connect({ codec: [encrypted, inS3] });
