import { runbookDiagnosis } from "./rows/runbook-diagnosis.js";
import { runbookEmergency } from "./rows/runbook-emergency.js";
import { runbookMetrics } from "./rows/runbook-metrics.js";
import { typeLines } from "./type-lines.js";

typeLines([runbookMetrics, runbookDiagnosis, runbookEmergency].flat());
