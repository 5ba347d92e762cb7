// Splits a JSON document into the lines of its tree view.
import { keyText } from "./conditions.js";

/** One line of a JSON document as people read it. Values are parts of the original text, so numbers of any size stay exact. */
export interface JsonLine {
  depth: number;
  /** The key, including its quotes. */
  key?: string;
  value: string;
  comma: boolean;
  /** The path of the value as a search takes it, like `invoice.items[0].id`. */
  path: string;
  /** For a line that opens an object or an array, the line of its closing bracket. */
  end?: number;
  items?: number;
}

const token = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g;

interface Open {
  line: number;
  isList: boolean;
}

/** Splits a valid JSON text into lines. */
export function jsonLines(text: string): JsonLine[] {
  const lines: JsonLine[] = [];
  const open: Open[] = [];
  const parts = text.match(token) ?? [];
  let key: string | undefined;
  const add = (value: string): JsonLine => {
    const parent = open.at(-1);
    let path = parent === undefined ? "" : lines[parent.line].path;
    if (parent !== undefined) {
      const items = (lines[parent.line].items ?? 0) + 1;
      lines[parent.line].items = items;
      path = parent.isList ? `${path}[${items - 1}]` : `${path}${path && "."}${keyText(JSON.parse(key!))}`;
    }
    const line: JsonLine = { depth: open.length, key, value, comma: false, path };
    lines.push(line);
    key = undefined;
    return line;
  };
  for (const [i, part] of parts.entries()) {
    if (part === ":") continue;
    if (part === ",") lines[lines.length - 1].comma = true;
    else if (part === "{" || part === "[") {
      add(part).items = 0;
      open.push({ line: lines.length - 1, isList: part === "[" });
    } else if (part === "}" || part === "]") {
      const { line: begin } = open.pop()!;
      const line = lines[begin];
      if (line.items === 0) line.value += part;
      else {
        lines.push({ depth: open.length, value: part, comma: false, path: line.path });
        line.end = lines.length - 1;
      }
    } else if (parts[i + 1] === ":") key = part;
    else add(part);
  }
  return lines;
}
