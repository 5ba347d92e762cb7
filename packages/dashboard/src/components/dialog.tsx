// Modal dialogs, including the one that confirms a destructive action.
import { type FormEvent, type ReactNode, useEffect, useId, useRef, useState } from "react";
import type { Call } from "../api/call.js";
import { commandOf } from "../api/call.js";
import { useLater } from "../api/server-status.js";
import { useSession } from "../api/session.js";
import { Button } from "./button.js";
import { copies, copyCall } from "./copies.js";
import { ignoreHeldEnter } from "./presses.js";

export interface DialogProps {
  title: string;
  /** The explanation of what will happen, and the dialog's fields. */
  children: ReactNode;
  /** The label of the confirm button. Without it, the dialog only has a Close button. */
  action?: string;
  /** Marks a destructive action. The confirm button is red, and `guarded` is on by default. */
  danger?: boolean;
  /** Guards against accidents: Enter does not confirm, and the button is disabled for the first second. */
  guarded?: boolean;
  /** Disables the confirm button and gives the reason as a tooltip. */
  blocked?: string;
  /** The request that the dialog will send, for the copy buttons. */
  call?: Call;
  /** Closes the dialog unless it resolves with false. */
  onAct?(): Promise<unknown> | unknown;
  onClose(): void;
}

/** A delay that keeps a hasty second press from confirming something that the user has not read. */
const armMs = 1000;

/** Returns why a button is still blocked, during the first second in which the calling component is shown. */
export const useArming = (): string | undefined =>
  useLater(armMs) ? undefined : "Available in a moment, to prevent accidental clicks";

/** A modal dialog. Focus starts on the first field or on Cancel, and is restored when the dialog closes. */
export function Dialog({
  title,
  children,
  action,
  danger,
  guarded = danger,
  blocked: given,
  call,
  onAct,
  onClose,
}: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const id = useId();
  const arming = useArming();
  const blocked = given ?? (guarded ? arming : undefined);
  const [fault, setFault] = useState<string>();
  useEffect(() => {
    const before = document.activeElement as HTMLElement | null;
    const shown = dialog.current!;
    shown.showModal();
    // A checkbox never gets the focus first, because a space in a note would tick it.
    const first = shown.querySelector<HTMLElement>(
      guarded ? "[data-cancel]" : "input:not(.check), select, textarea, [data-cancel]",
    );
    first?.focus();
    return () => {
      shown.close();
      before?.focus();
    };
  }, [guarded]);
  const act = async (): Promise<void> => {
    if (busy || blocked !== undefined) return;
    // A field that is filled in halfway, such as a date without a time, has an empty value, which would mean its default.
    const partial = [...dialog.current!.querySelectorAll("input")].find(({ validity }) => validity.badInput);
    setFault(
      partial && `“${partial.labels?.[0]?.textContent ?? partial.ariaLabel}” is incomplete. Complete or clear it.`,
    );
    if (partial) return partial.focus();
    setBusy(true);
    const done = await onAct?.();
    setBusy(false);
    if (done !== false) onClose();
  };
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    if (!guarded) void act();
  };
  return (
    <dialog
      ref={dialog}
      className="dialog"
      aria-labelledby={id}
      onCancel={(event) => {
        event.preventDefault();
        onClose();
      }}
    >
      <form onSubmit={submit} onKeyDown={ignoreHeldEnter} noValidate>
        <div className="head">
          <h2 id={id}>{title}</h2>
        </div>
        <div className="body">
          {children}
          {fault && (
            <p className="tone s-dead" role="alert">
              {fault}
            </p>
          )}
        </div>
        <div className="foot">
          <span>{call && <CopyButtons call={call} />}</span>
          {action !== undefined && (
            <Button data-cancel onClick={onClose}>
              Cancel
            </Button>
          )}
          <Button
            {...copies<HTMLButtonElement>(call, true)}
            kind={danger ? "danger" : "main"}
            busy={busy}
            blocked={blocked}
            // Browsers send a form with several fields on Enter only if it has such a button.
            type={guarded ? "button" : "submit"}
            onClick={guarded ? () => void act() : undefined}
          >
            {action ?? "Close"}
          </Button>
        </div>
      </form>
    </dialog>
  );
}

/** Confirms an irreversible action by making the user type the object's name. */
export function DestroyDialog({ name, ...rest }: Omit<DialogProps, "danger"> & { name: string }) {
  const [typed, setTyped] = useState("");
  return (
    <Dialog {...rest} danger blocked={typed === name ? rest.blocked : `Type ${name} to confirm`}>
      {rest.children}
      <label className="labelled">
        <span>
          Type <b>{name}</b> to confirm
        </span>
        <span className="field">
          <input
            value={typed}
            onChange={(event) => setTyped(event.target.value)}
            autoComplete="off"
            spellCheck={false}
          />
        </span>
      </label>
    </Dialog>
  );
}

/** Copies a call as a command line or for curl. */
function CopyButtons({ call }: { call: Call }) {
  const { open } = useSession().who;
  return (
    <span className="desk copy-buttons">
      {call.command !== "" && (
        <Button kind="quiet" icon="terminal" title={commandOf(call)} onClick={() => copyCall(call, "command", open)}>
          Copy as CLI command
        </Button>
      )}
      <Button kind="quiet" onClick={() => copyCall(call, "curl", open)}>
        {call.command === "" ? "Copy as curl" : "curl"}
      </Button>
    </span>
  );
}
