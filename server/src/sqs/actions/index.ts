// Lists the actions of the Amazon SQS API.

import type { Action } from "../call.js";

/** The actions by their names, such as `SendMessage`. */
export const actions: Readonly<Record<string, Action>> = {};
