import { jsonString, jsonValue } from "@corvo/transport";
import type { resultOf, taskOf } from "./task.js";

/**
 * The REST responses that each task passes, as the transport would make them of their messages.
 * Undefined: the transport has to do it, because it can work in steps and counts the memory.
 */

const shortMax = 8192;

export function taskJson(task: ReturnType<typeof taskOf>): string | undefined {
  if (task.error !== "" || task.payload.length + task.command.length + task.traceState.length > shortMax)
    return undefined;
  let json = `{"id":"${task.id}","command":${jsonString(task.command)},"payload":${jsonString(task.payload)}`;
  if (task.priority !== 0) json += `,"priority":${task.priority}`;
  if (task.webhook !== "") json += `,"webhook":${jsonString(task.webhook)}`;
  if (task.traceParent !== "") json += `,"traceParent":${jsonString(task.traceParent)}`;
  if (task.traceState !== "") json += `,"traceState":${jsonString(task.traceState)}`;
  json += `,"status":"${task.status}","lastKnownLocation":"${task.lastKnownLocation}"`;
  if (task.workerId !== "") json += `,"workerId":${jsonString(task.workerId)}`;
  if (task.leaseUntil !== "") json += `,"leaseUntil":"${task.leaseUntil}"`;
  if (task.attempts !== 0) json += `,"attempts":${task.attempts}`;
  if (task.maxAttempts !== 0) json += `,"maxAttempts":${task.maxAttempts}`;
  if (task.resultKey !== "") json += `,"resultKey":"${task.resultKey}"`;
  if (task.tenantId !== "") json += `,"tenantId":${jsonString(task.tenantId)}`;
  return `${json},"createdAt":"${task.createdAt}","updatedAt":"${task.updatedAt}"}\n`;
}

export function resultJson(result: ReturnType<typeof resultOf>): string | undefined {
  if (result?.status !== "COMPLETED" || result.error !== "" || result.artifacts !== undefined) return undefined;
  const { taskId, resultJson: json, completedAt } = result;
  if (!json || json.length > shortMax) return undefined;
  return `{"taskId":"${taskId}","status":"COMPLETED","result":${jsonValue(json)},"completedAt":"${completedAt}"}\n`;
}
