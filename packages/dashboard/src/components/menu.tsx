// A drop-down menu.
import type { DescMethod } from "@bufbuild/protobuf";
import { type KeyboardEvent, type ReactNode, useId, useLayoutEffect, useRef, useState } from "react";
import type { Call } from "../api/call.js";
import { useSession } from "../api/session.js";
import { Button, type ButtonProps } from "./button.js";
import { copies } from "./copies.js";
import { Icon, type IconName } from "./icon.js";
import { ignoreHeldEnter, isRepeatedClick } from "./presses.js";

export interface MenuItem {
  label: string;
  /** Without an icon, a check mark appears here if the item is `chosen`. */
  icon?: IconName;
  /** A short description of the item, or its keyboard shortcut. */
  hint?: string;
  /** The method that the user must be allowed to call. */
  method?: DescMethod;
  /** A requirement beyond permissions that the user does not meet. It disables the item. */
  needs?: string;
  /** The item's request, if it is known without asking the user. */
  call?: Call;
  /** Marks the currently selected item. */
  chosen?: boolean;
  act(): void;
}

type Items = readonly (MenuItem | null)[];

/** A drop-down menu. A `null` item draws a separator. */
export function Menu({
  items,
  children,
  ...button
}: { items: Items | (() => Items); children?: ReactNode } & ButtonProps) {
  const id = useId();
  const list = useRef<HTMLDivElement>(null);
  const opener = useRef<HTMLSpanElement>(null);
  const [open, setOpen] = useState(false);
  const session = useSession();

  // After each rendering, because more items may have come.
  useLayoutEffect(() => {
    if (!open) return;
    const { left, right, bottom, top } = opener.current!.firstElementChild!.getBoundingClientRect();
    const { offsetWidth, offsetHeight, style } = list.current!;
    style.left = `${Math.max(8, left + offsetWidth > innerWidth - 8 ? right - offsetWidth : left)}px`;
    style.top = `${bottom + offsetHeight + 8 > innerHeight ? Math.max(8, top - offsetHeight - 4) : bottom + 4}px`;
  });
  useLayoutEffect(() => {
    if (open) list.current!.querySelector<HTMLElement>("[role=menuitem]")?.focus();
  }, [open]);
  const move = (event: KeyboardEvent): void => {
    const all = [...list.current!.querySelectorAll<HTMLElement>("[role=menuitem]")];
    const now = all.indexOf(document.activeElement as HTMLElement);
    const to = { ArrowDown: now + 1, ArrowUp: now - 1, Home: 0, End: -1 }[event.key];
    if (to === undefined) return;
    event.preventDefault();
    all.at(to % all.length)?.focus();
  };
  return (
    <span ref={opener} className="menu-opener">
      <Button {...button} popoverTarget={id} aria-haspopup="menu" aria-expanded={open}>
        {children}
      </Button>
      <div
        ref={list}
        id={id}
        className="menu"
        role="menu"
        tabIndex={-1}
        popover="auto"
        onKeyDown={move}
        onToggle={(event) => setOpen(event.newState === "open")}
      >
        {open &&
          (typeof items === "function" ? items() : items).map((item, i) => {
            // biome-ignore lint/suspicious/noArrayIndexKey: lines have no other name
            if (item === null) return <hr key={i} />;
            const method = item.call?.method ?? item.method;
            const needs = method !== undefined && !session.may(method) ? session.needs(method) : item.needs;
            const forbidden = needs !== undefined;
            return (
              <button
                key={item.label}
                {...copies<HTMLButtonElement>(item.call)}
                type="button"
                role="menuitem"
                tabIndex={-1}
                aria-current={item.chosen || undefined}
                onPointerMove={(event) => event.currentTarget.focus()}
                aria-disabled={forbidden || undefined}
                onKeyDown={ignoreHeldEnter}
                onClick={(event) => {
                  if (forbidden || isRepeatedClick(event)) return;
                  list.current!.hidePopover();
                  item.act();
                }}
              >
                <Icon
                  name={forbidden ? "lock" : (item.icon ?? "completed")}
                  className={item.icon || item.chosen ? "" : "blank"}
                />
                {item.label}
                <span>{forbidden ? `requires ${needs}` : item.hint}</span>
              </button>
            );
          })}
      </div>
    </span>
  );
}
