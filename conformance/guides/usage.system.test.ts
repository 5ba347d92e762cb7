import { usageCli } from "./rows/usage-cli.js";
import { usageHttp } from "./rows/usage-http.js";
import { usageJobs } from "./rows/usage-jobs.js";
import { usageServer } from "./rows/usage-server.js";
import { typeLines } from "./type-lines.js";

typeLines([usageServer, usageCli, usageHttp, usageJobs].flat());
