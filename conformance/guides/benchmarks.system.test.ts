import { usageBench } from "./rows/usage-bench.js";
import { typeLines } from "./type-lines.js";

typeLines(usageBench, { realTime: true });
