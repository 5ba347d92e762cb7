// The lookups in `core/resolve.ts` check the caller's access. This file names the code that goes around them, so that a
// new exception is a decision that a reviewer sees. `server/test/outsiders.system.test.ts` checks the result.

import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Feature } from "../src/core/feature.js";
import { features } from "../src/features/index.js";
import { lifecycle } from "../src/lifecycle/index.js";

test("only these features look up a name without checking access", () => {
  const cwd = `${import.meta.dirname}/../src/features`;
  const unchecked = /Unchecked\(|queues\.(find|byName)\b/;
  const files = globSync("*/*.ts", { cwd }).filter((file) => unchecked.test(readFileSync(`${cwd}/${file}`, "utf8")));
  expect(files.sort()).toEqual([
    "budgets/enforcement.ts", // It finds the queue of a stored budget.
    "chains/admission.ts", // A chain's ID is taken even if the caller cannot see the chain.
    "queue-patterns/selection.ts", // It looks up only the names that its caller's queue set includes.
    "schedules/put.ts", // So is a schedule's name.
    "webhooks/index.ts", // All namespaces share the IDs of webhooks.
  ]);
});

test("only these queries ignore their tenant", () => {
  const allowed = {
    "They take a job or an object that a checked lookup has returned.": `archivedIterations archivedOutput archivedSteps
      bulkBlock firstHold holdsAllow needsForce inheritsCostLimit previewRetry retryDeadlock sequencePosition stillWaits webhookDeliveries webhookDelivery
      webhookFailingSinceMs hasLostKey`,
    "The server needs them for its own work, and shows the result to no tenant.": `allDocuments allFamilies authSecret
      auditedJobNotes quotedJobs awaitsContinuation callsToContinue keptChildren valuesToContinue
      lookupsOfEnqueue lookupsOfUndelete offerAllJobs dependenciesOfRecord schedulesAwaitingSlots serverSettings signOuts takeAuthChanges webhookPending
      isNamespaceStopped`,
    "They read the tables of the whole server, whose services check access.": `apiKey apiKeys auditRecords memberRecords
      namespace namespaces previewPurge role roles rolesOfKey ssoSettings deletedNamespaces`,
    "The server selects the caller's queues or namespace.": `limitMetrics queuesOfIdleWorker postponedJobsFor refusesFetch spentTodayUsd usageSince usageWalk workerOrder
      workerPause`,
  };
  const ignoring = ([lifecycle, ...features] as readonly Feature[])
    .flatMap(({ queries = {} }) => Object.entries(queries))
    .filter(([, query]) => query.length < 2 || /\b_tenant\b/.test(String(query)));
  expect(ignoring.map(([name]) => name).sort()).toEqual(Object.values(allowed).join(" ").split(/\s+/).sort());
});
