// Lets the server check the JSON inside a long request in the thread, whatever protocol has brought the request.

import { checkLongRequest, isRefusal, type LongRequestCheck, type LongRequestSettings } from "@corvo/protocol";
import { RpcError } from "../calls/handler.js";
import type { Task } from "./thread.js";

export const checkRequestTask: Task<LongRequestSettings, LongRequestCheck> = {
  name: "check a request",
  run(_method, bytes, settings) {
    const checked = checkLongRequest(bytes, settings);
    if (isRefusal(checked)) throw new RpcError(checked.code, checked.reason, checked.message, { field: checked.field });
    return checked;
  },
};
