// Buttons, including those that send an API call and check the user's permission for it.
import type { DescMethod } from "@bufbuild/protobuf";
import type { ButtonHTMLAttributes, ReactNode, Ref } from "react";
import type { Call } from "../api/call.js";
import { useSession } from "../api/session.js";
import { copies } from "./copies.js";
import { Icon, type IconName } from "./icon.js";
import { ignoreHeldEnter, isRepeatedClick } from "./presses.js";

export interface ButtonProps extends Omit<ButtonHTMLAttributes<HTMLButtonElement>, "aria-label" | "disabled"> {
  /** Use `main` at most once per view, and `danger` only in dialogs. */
  kind?: "normal" | "main" | "danger" | "quiet";
  icon?: IconName;
  /** The accessible name. Required for buttons that only have an icon. */
  label?: string;
  /**
   * Disables the button and gives the reason as a tooltip. The button stays focusable, so that the reason can be read.
   */
  blocked?: string;
  /** Shows a spinner while the request is in flight. */
  busy?: boolean;
  /** Accepts every click of a double click, for a button that changes nothing on the server, such as Next page. */
  repeats?: boolean;
  children?: ReactNode;
  ref?: Ref<HTMLButtonElement>;
}

export function Button({
  kind = "normal",
  icon,
  label,
  blocked,
  busy,
  repeats,
  children,
  onClick,
  ...rest
}: ButtonProps) {
  const classes = ["btn", kind === "normal" ? "" : kind, children === undefined ? "icon" : "", rest.className];
  const off = blocked !== undefined || busy === true;
  return (
    <button
      type="button"
      title={blocked ?? (children === undefined ? label : undefined)}
      onKeyDown={repeats ? undefined : ignoreHeldEnter}
      {...rest}
      className={classes.filter(Boolean).join(" ")}
      aria-label={label}
      aria-disabled={off || undefined}
      onClick={(event) => (off || (isRepeatedClick(event) && !repeats) ? event.preventDefault() : onClick?.(event))}
    >
      {busy ? <span className="spin" /> : icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

/** Returns a "permission denied" message if the user may not call the method. */
function useForbidden(method: DescMethod): string | undefined {
  const session = useSession();
  return missingPermission(session.may(method) ? undefined : session.needs(method));
}

/** Formats the tooltip of a button that is disabled for lack of a permission. */
export function missingPermission(needs: string | undefined): string | undefined {
  return needs && `Permission denied: this action requires ${needs}.`;
}

/** The action behind a button: a complete request, or only its method if a dialog asks for the rest. */
export type Does = { call: Call; method?: undefined } | { method: DescMethod; call?: undefined };

/** A button that calls a method. Without the permission it says which one is missing. */
export function ActionButton({ method, call, blocked, ...rest }: ButtonProps & Does) {
  const forbidden = useForbidden(call?.method ?? method!);
  return <Button {...rest} {...copies<HTMLButtonElement>(call)} blocked={forbidden ?? blocked} />;
}
