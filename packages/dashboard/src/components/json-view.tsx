// Displays a JSON document as a tree or as text, depending on its size.

import { describeEncoded } from "@corvo/protocol/encoded-values";
import { useMemo, useState } from "react";
import { hiddenNote } from "../words/hidden.js";
import { jsonLines } from "../words/json-lines.js";
import { bytes } from "../words/numbers.js";
import { Button } from "./button.js";
import { copyText } from "./copy.js";
import { Icon } from "./icon.js";
import { LongText } from "./long-text.js";
import { saveFile } from "./save-file.js";

/** Longer documents open as text, because a tree of them would take long. */
const treeBytesMax = 256 * 1024;
/** Longer documents can only be downloaded. */
const textBytesMax = 2 * 1024 * 1024;
/** The number of lines that are drawn initially. */
const linesStep = 1000;

export interface JsonViewProps {
  /** The document as the server has sent it. */
  text: string;
  /** The name of the downloaded file, without its extension. */
  name: string;
  /** Whether the server has left the document out, because the user may not see it. */
  isHidden?: boolean;
  /** An action that is offered when the user clicks a value. */
  onValue?: { label: string; act(path: string, value: string): void };
}

/** A JSON document. It is never parsed to numbers, so all digits are shown. */
export function JsonView({ text, name, isHidden, onValue }: JsonViewProps) {
  const [wantsText, setWantsText] = useState(false);
  const isLarge = text.length > treeBytesMax;
  if (isHidden)
    return (
      <p className="panel pad muted">
        <Icon name="lock" /> Hidden. {hiddenNote}
      </p>
    );
  const encoded = describeEncoded(text);
  if (encoded)
    return <p className="panel pad muted">This value is {encoded}. Only a client with its codec can read it.</p>;
  if (text.length > textBytesMax)
    return (
      <div className="panel pad">
        <p>This document is too large to display ({bytes(text.length)}).</p>
        <Download text={text} name={name} />
      </div>
    );
  return (
    <>
      {isLarge && (
        <p className="path">
          {bytes(text.length)}, shown as text <Download text={text} name={name} />
        </p>
      )}
      {!isLarge && (
        <div className="json-form">
          <span className="seg">
            <button type="button" aria-pressed={!wantsText} onClick={() => setWantsText(false)}>
              Tree
            </button>
            <button type="button" aria-pressed={wantsText} onClick={() => setWantsText(true)}>
              Text
            </button>
          </span>
          <Button kind="quiet" icon="copy" label="Copy JSON" onClick={() => copyText(text)} />
        </div>
      )}
      {isLarge || wantsText ? (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls
        <pre className="json raw" tabIndex={0}>
          <LongText text={text} />
        </pre>
      ) : (
        <Tree text={text} onValue={onValue} />
      )}
    </>
  );
}

function Tree({ text, onValue }: Pick<JsonViewProps, "text" | "onValue">) {
  const lines = useMemo(() => jsonLines(text), [text]);
  const [folded, setFolded] = useState<ReadonlySet<number>>(new Set());
  const [chosen, setChosen] = useState<number>();
  const [limit, setLimit] = useState(linesStep);
  const shown: number[] = [];
  for (let i = 0; i < lines.length && shown.length < limit; i++) {
    shown.push(i);
    if (folded.has(i)) i = lines[i].end ?? i;
  }
  const fold = (at: number): void => {
    const next = new Set(folded);
    if (!next.delete(at)) next.add(at);
    setFolded(next);
  };
  const value = chosen === undefined ? undefined : lines[chosen];
  return (
    <>
      {value && value.path !== "" && (
        <p className="path">
          <span className="mono">{value.path}</span>
          {onValue && !/^[{[]/.test(value.value) && (
            <Button kind="quiet" onClick={() => onValue.act(value.path, value.value)}>
              {onValue.label}
            </Button>
          )}
        </p>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls */}
      <pre className="json" tabIndex={0}>
        {shown.map((at) => {
          const { depth, key, value, comma, end, items } = lines[at];
          const isFolded = folded.has(at);
          const after = isFolded ? lines[end!].comma : comma;
          return (
            // biome-ignore lint/a11y/noStaticElementInteractions: a shortcut for the mouse; the search box does the same
            // biome-ignore lint/a11y/useKeyWithClickEvents: as above
            <span key={at} className={at === chosen ? "on" : undefined} onClick={() => setChosen(at)}>
              <i>{at + 1}</i>
              {"  ".repeat(depth)}
              {key && (
                <>
                  <b>{key}</b>:{" "}
                </>
              )}
              {end === undefined ? (
                value
              ) : (
                <button type="button" aria-expanded={!isFolded} onClick={() => fold(at)}>
                  {isFolded
                    ? `${value} ${items} ${items === 1 ? "item" : "items"} ${value === "{" ? "}" : "]"}`
                    : value}
                </button>
              )}
              {after && ","}
            </span>
          );
        })}
      </pre>
      {limit < lines.length && (
        <Button kind="quiet" onClick={() => setLimit(limit + 10 * linesStep)}>
          Show more lines
        </Button>
      )}
    </>
  );
}

function Download({ text, name }: { text: string; name: string }) {
  return (
    <Button icon="download" onClick={() => saveFile(`${name}.json`, "application/json", text)}>
      Download
    </Button>
  );
}
