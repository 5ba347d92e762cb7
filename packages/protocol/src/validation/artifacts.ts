import { type AckBatchItemReader, type AckRequestReader, JobArtifactReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { asciiWord } from "../ascii.js";
import { limits } from "../limits.js";
import { textOf } from "../utf8.js";
import { mustBeUtf8 } from "./fields.js";
import { type Violation, violation } from "./validate-request.js";

const artifact = new JobArtifactReader();

/** Checks an ack that has artifacts. */
export function artifactsViolation(r: AckRequestReader | AckBatchItemReader): Violation | undefined {
  const { buf, artifactsCount } = r;
  if (artifactsCount > limits.artifactsMax)
    return violation("TOO_LARGE", "artifacts", `too many artifacts: ${artifactsCount} (max ${limits.artifactsMax})`);
  let bytes = 0;
  for (let i = 0; i < artifactsCount; i++) {
    const a = artifact.read(buf, r.artifactsStart[i], r.artifactsEnd[i]);
    if (a.hasUnknown) r.hasUnknown = true;
    mustBeUtf8(buf, a.nameStart, a.nameEnd, "name");
    mustBeUtf8(buf, a.urlStart, a.urlEnd, "url");
    if (a.urlEnd === a.urlStart) return violation("REQUIRED", `artifacts[${i}].url`, `artifacts[${i}].url is required`);
    bytes += r.artifactsEnd[i] - r.artifactsStart[i];
  }
  if (bytes > limits.artifactsBytesMax)
    return violation("TOO_LARGE", "artifacts", `artifacts too large: ${bytes} bytes (max ${limits.artifactsBytesMax})`);
  const status = asciiWord(
    textOf(buf, r.agentStatusStart, r.agentStatusEnd) ||
      ("ackStatusStart" in r ? textOf(buf, r.ackStatusStart, r.ackStatusEnd) : ""),
  );
  if (status !== "continue" && status !== "hold") return undefined;
  return violation("INVALID_VALUE", "artifacts", "artifacts are only for an ack that completes the job");
}
