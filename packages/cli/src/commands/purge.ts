// `corvo job purge` deletes old finished jobs without waiting for the server's retention period.

import { durationFlagMs, type Flags } from "../core/command.js";
import { rpcCommand } from "./rpc-command.js";

export const purge = rpcCommand("purgeJobs", {
  command: "purge",
  summary: "delete old finished jobs now, to free disk space",
  examples: ["corvo job purge", "corvo job purge --older-than 24h --yes", "corvo job purge --older-than 0s --yes"],
  notes: [
    "This deletes completed, dead and cancelled jobs in all namespaces. It requires the admin role, and it works even when the disk is full.",
    "The jobs disappear at once, and their disk space is freed in the background. Corvo stores many jobs in each file, and first frees the files that contain only deleted jobs. Freeing the remaining space can take up to an hour, or up to the time that you set with the server's --erase-within flag.",
    "Without --older-than, only jobs whose retention has expired are deleted. With --older-than, jobs that finished longer ago than that are deleted even if their queue's retention is longer. You are then asked to confirm, and scripts must pass --yes.",
  ],
  overrides: { older_than: { kind: "duration" } },
  confirm({ session, flags }) {
    const which = deletesAll(flags) ? "all finished jobs" : `the jobs that finished more than ${flags.olderThan} ago`;
    return flags.olderThan === undefined || session.confirm(`Delete ${which}, including dead ones, in all namespaces?`);
  },
  forecast: ({ completed = 0, dead = 0, cancelled = 0 }) =>
    `would purge ${completed} completed, ${dead} dead and ${cancelled} cancelled jobs`,
  success: ({ completed, dead, cancelled }) =>
    `Finished jobs purged: ${completed + dead + cancelled} (${completed} completed, ${dead} dead, ${cancelled} cancelled)`,
  after({ completed, dead, cancelled }, { session, flags }) {
    if (completed + dead + cancelled === 0 && !deletesAll(flags))
      session.hint(
        "see what uses the disk with corvo status and corvo queue list, and shorten one queue's retention with corvo retention set",
      );
  },
});

const deletesAll = ({ olderThan }: Flags): boolean =>
  typeof olderThan === "string" && durationFlagMs("--older-than", olderThan) === 0;
