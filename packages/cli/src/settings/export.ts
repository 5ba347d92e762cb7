// The work of `corvo export-config`: it writes a namespace's settings as a file that `corvo apply` accepts.

import { exitCodes, Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { encodeObject, indentJson } from "../text/json.js";
import { yamlOf } from "../text/yaml.js";
import { type Entry, targetOf } from "./kind.js";
import { kinds } from "./kinds.js";
import { storedSettings } from "./plan.js";
import { jsonSchema } from "./schema.js";

export async function exportSettings(session: Session, showsUrls: boolean): Promise<void> {
  const target = await targetOf(session);
  const sections: Record<string, Entry[]> = {};
  for (const kind of kinds) {
    try {
      const own = (await storedSettings(kind, target)).filter(({ foreign }) => foreign === undefined);
      sections[kind.section] = own.map(({ entry }) => ({ ...entry, [kind.operatorsField ?? ""]: undefined }));
    } catch (error) {
      // A file without a section changes nothing of that kind, whereas an empty section would prune all of it.
      if (!(error instanceof Failure) || error.exitCode !== exitCodes.notAllowed) throw error;
      session.note(`warning: the section ${kind.section} is left out: ${error.message}`);
    }
  }
  // Nobody can tell whether a URL contains a credential, and the file is meant for Git.
  sections.webhooks &&= sections.webhooks.map((entry) => ({ ...entry, [showsUrls ? "url_env" : "url"]: undefined }));
  if (!showsUrls && sections.webhooks?.length > 0)
    session.hint(
      "the file names a variable for each webhook's URL: set them, or pass --webhook-urls if no URL is secret",
    );
  const json = encodeObject(sections);
  if (!session.object(json)) session.io.stdout(yamlOf(json));
}

export function printSchema(session: Session): void {
  session.io.stdout(`${indentJson(JSON.stringify(jsonSchema()))}\n`);
}
