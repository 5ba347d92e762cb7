// The input field for search queries.
import { type KeyboardEvent, useId } from "react";
import { Button } from "./button.js";
import { Icon } from "./icon.js";

export interface FilterChip {
  text: string;
  name: string;
  /** The condition's value, including its operator unless that is `:`. */
  value: string;
}

export interface QueryBoxProps {
  chips: readonly FilterChip[];
  /** The error, if the query cannot be parsed. */
  fault?: { message: string; hint: string };
  placeholder: string;
  /** Complete conditions that continue what the user is typing, each with a short note. */
  suggestions: readonly { text: string; note: string }[];
  typed: string;
  onType(typed: string): void;
  /** Returns false if the text is refused. It then stays in the field, where the user can correct it. */
  onAdd(typed: string): boolean;
  onRemove(index: number): void;
  onClear(): void;
}

/**
 * Shows a query's conditions as chips, with a field for the next one. Backspace at the start of the field edits the
 * last chip.
 */
export function QueryBox(props: QueryBoxProps) {
  const { chips, fault, placeholder, suggestions, typed, onType: setTyped, onAdd, onRemove, onClear } = props;
  const list = useId();
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === "Enter" && typed.trim() !== "") {
      if (onAdd(typed)) setTyped("");
    } else if (event.key === "Backspace" && typed === "" && chips.length > 0) {
      event.preventDefault();
      setTyped(chips.at(-1)!.text);
      onRemove(chips.length - 1);
    }
  };
  const clear = (): void => {
    setTyped("");
    onClear();
  };
  return (
    <>
      <search className="query">
        <Icon name="search" className="muted" />
        {chips.map((chip, i) => (
          <span key={chip.text} className="chip">
            <span className="k">{chip.name}</span>
            <span className="v" title={chip.value}>
              {chip.value}
            </span>
            <button type="button" aria-label={`Remove ${chip.name}`} onClick={() => onRemove(i)}>
              <Icon name="close" small />
            </button>
          </span>
        ))}
        <input
          aria-label="Add a filter"
          data-query
          list={list}
          placeholder={placeholder}
          value={typed}
          spellCheck={false}
          autoComplete="off"
          aria-invalid={fault !== undefined || undefined}
          onChange={(event) => setTyped(event.target.value)}
          onKeyDown={onKeyDown}
        />
        <datalist id={list}>
          {suggestions.map(({ text, note }) => (
            <option key={text} value={text} label={note} />
          ))}
        </datalist>
        {(chips.length > 0 || fault) && (
          <Button kind="quiet" onClick={clear}>
            Clear
          </Button>
        )}
        <kbd aria-hidden>/</kbd>
      </search>
      {fault && (
        <p className="query-fault" role="alert">
          <b className="tone s-dead">Invalid filter: {fault.message}.</b> {fault.hint}
        </p>
      )}
    </>
  );
}
