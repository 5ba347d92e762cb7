// Describes a hold together with the command that approves it, so that a reviewer who copies the command decides on
// exactly what they have read.

import type { Hold } from "@corvo/gen/corvo/rest-types.js";
import { oneLine } from "./table.js";

export const approveCommand = (jobId: string, holdId: string): string => `corvo approve ${jobId} --hold-id ${holdId}`;

export function describeHold(jobId: string, { id, kind, reason }: Hold): string {
  return `  ${kind}${reason ? `: ${oneLine(reason)}` : ""}\n    ${approveCommand(jobId, id)}`;
}
