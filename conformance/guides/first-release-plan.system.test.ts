import { planHttp } from "./rows/plan-http.js";
import { planSearch } from "./rows/plan-search.js";
import { planStore } from "./rows/plan-store.js";
import { typeLines } from "./type-lines.js";

typeLines([planStore, planSearch, planHttp].flat());
