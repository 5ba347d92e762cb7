import { operatingLines } from "./rows/operating.js";
import { typeLines } from "./type-lines.js";

typeLines(operatingLines);
