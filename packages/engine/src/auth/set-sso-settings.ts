import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { changed } from "./changes.js";
import { Settings, setSetting } from "./settings.js";

/** Stores the settings for single sign-on unchanged. */
export function setSsoSettings(s: State, c: Command): Refusal | undefined {
  setSetting(s, Settings.sso, c.buf, c.start, c.end);
  changed(s, "sso", c.buf, 0, 0);
  if (s.answering) answerStatus(s.out, "ok");
  return undefined;
}
