// A README in a package is read on a registry's site, where links to other files of the repository lead nowhere.
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { root } from "../lib.mjs";

/** Returns a README whose relative links point below `repositoryUrl`. Without that URL, only their text remains. */
export function packedReadme(path, repositoryUrl = process.env.CORVO_REPOSITORY_URL) {
  const codeOrLink = /^```.*?^```|`[^`\n]*`|\[([^\]]*)\]\((?!#|\w+:)([^)\s]+)\)/gms;
  return readFileSync(join(root, path), "utf8").replace(codeOrLink, (match, text, target) => {
    if (target === undefined) return match;
    if (!repositoryUrl) return text;
    return `[${text}](${repositoryUrl.replace(/\/$/, "")}/${posix.join(posix.dirname(path), target)})`;
  });
}
