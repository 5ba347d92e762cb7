import type { GuideSection } from "./row.js";
import { operatingLines } from "./rows/operating.js";
import { planHttp } from "./rows/plan-http.js";
import { planSearch } from "./rows/plan-search.js";
import { planStore } from "./rows/plan-store.js";
import { runbookDiagnosis } from "./rows/runbook-diagnosis.js";
import { runbookEmergency } from "./rows/runbook-emergency.js";
import { runbookMetrics } from "./rows/runbook-metrics.js";
import { usageBench } from "./rows/usage-bench.js";
import { usageCli } from "./rows/usage-cli.js";
import { usageHttp } from "./rows/usage-http.js";
import { usageJobs } from "./rows/usage-jobs.js";
import { usageServer } from "./rows/usage-server.js";

/** Everything that users of Corvo 0.3 rely on, by topic. */
export const sections: readonly GuideSection[] = [
  ...[usageServer, usageCli, usageHttp, usageJobs, usageBench].flat(),
  ...[planStore, planSearch, planHttp].flat(),
  ...[runbookMetrics, runbookDiagnosis, runbookEmergency].flat(),
  ...operatingLines,
];
