// The command palette.

import { type KeyboardEvent, useEffect, useRef, useState } from "react";
import { Icon, type IconName } from "../components/icon.js";
import { usePolled } from "../live/use-polled.js";
import { at, navigate } from "../router/location.js";
import { jobsWhere } from "../words/addresses.js";
import { inQuotes } from "../words/conditions.js";
import { jobIdIn } from "../words/job-ids.js";
import { useDestinations } from "./destinations.js";

interface Entry {
  label: string;
  icon: IconName;
  to: string;
  hint?: string;
}

const entriesShown = 12;

/** Finds pages, queues and jobs by their names. */
export function Palette({ onClose }: { onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [typed, setTyped] = useState("");
  const [chosen, setChosen] = useState(0);
  const pages = useDestinations().flatMap((group) => group.pages);
  const queues = usePolled("queues") ?? [];
  useEffect(() => {
    const before = document.activeElement as HTMLElement | null;
    dialog.current!.showModal();
    return () => before?.focus();
  }, []);
  const word = typed.trim().toLowerCase();
  const jobId = jobIdIn(word);
  const matches = (text: string): boolean => text.toLowerCase().includes(word);
  const entries: Entry[] = [
    ...(jobId ? [{ label: `Job ${jobId}`, icon: "jobs" as const, to: at("jobs", jobId) }] : []),
    ...pages
      .filter(({ label }) => matches(label))
      .map(({ label, icon, to, key }) => ({ label, icon, to, hint: key && `g ${key}` })),
    ...(word === ""
      ? []
      : queues
          .filter(({ name }) => matches(name))
          .map(({ name }) => ({ label: name, icon: "queues" as const, to: at("queues", name) }))),
    ...(word === ""
      ? []
      : [
          {
            label: `Search payloads for “${typed.trim()}”`,
            icon: "search" as const,
            to: jobsWhere(`payload~${inQuotes(typed.trim())}`),
          },
        ]),
  ].slice(0, entriesShown + (word === "" ? pages.length : 0));
  const current = Math.min(chosen, entries.length - 1);
  const open = (entry: Entry | undefined): void => {
    if (entry === undefined) return;
    onClose();
    navigate(entry.to);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === "Enter") {
      event.preventDefault();
      open(entries[current]);
    } else if (step !== undefined) {
      event.preventDefault();
      setChosen((current + step + entries.length) % entries.length);
    }
  };
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: a click beside it closes it, as Escape does
    <dialog
      ref={dialog}
      className="palette"
      aria-label="Search"
      onCancel={(event) => {
        event.preventDefault();
        onClose();
      }}
      onClick={(event) => event.target === event.currentTarget && onClose()}
    >
      <label className="field">
        <Icon name="search" />
        <input
          role="combobox"
          aria-expanded
          aria-controls="found"
          aria-activedescendant={`found-${current}`}
          aria-label="Search for a page, queue or job ID"
          placeholder="Search for a page, queue or job ID"
          value={typed}
          spellCheck={false}
          autoComplete="off"
          onChange={(event) => {
            setTyped(event.target.value);
            setChosen(0);
          }}
          onKeyDown={onKeyDown}
        />
      </label>
      <div id="found" role="listbox" aria-label="Results">
        {entries.map((entry, i) => (
          // biome-ignore lint/a11y/useKeyWithClickEvents: the field has the keys
          <div
            key={entry.to + entry.label}
            id={`found-${i}`}
            role="option"
            aria-selected={i === current}
            onClick={() => open(entry)}
          >
            <Icon name={entry.icon} />
            {entry.label}
            {entry.hint && <kbd>{entry.hint}</kbd>}
          </div>
        ))}
      </div>
    </dialog>
  );
}
