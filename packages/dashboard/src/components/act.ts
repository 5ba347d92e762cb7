// The hook with which components send a change to the server, and report its outcome to the user.
import { callUnaryMethod, useTransport } from "@connectrpc/connect-query";
import { useQueryClient } from "@tanstack/react-query";
import { useCallback } from "react";
import type { Call } from "../api/call.js";
import { describeError } from "../api/errors.js";
import { type ToastOptions, toast } from "./toast.js";

export function showError(cause: unknown): void {
  const { title, next } = describeError(cause);
  toast({ text: `${title} ${next}`.trim(), failed: true });
}

export interface Acted<Response> {
  /** The toast that is shown on success, like `Paused emails.send`. */
  done: string | ((response: Response) => string);
  /** Adds an Undo button to the toast. */
  undo?: () => void;
  /** Reports whether the request has done only a part of its work, which the toast then shows as a failure. */
  isPartial?: (response: Response) => boolean;
  link?: (response: Response) => ToastOptions["link"];
}

/**
 * Returns a function that sends a write request, shows the result in a toast and refetches the visible data. It
 * resolves with false if the request failed.
 */
export function useAct() {
  const transport = useTransport();
  const queries = useQueryClient();
  return useCallback(
    async <Response>({ method, input }: Call<Response>, acted: Acted<Response>): Promise<boolean> => {
      const { done, undo, isPartial, link } = acted;
      try {
        const response = (await callUnaryMethod(transport, method, input)) as Response;
        const text = typeof done === "string" ? done : done(response);
        toast({ text, undo, failed: isPartial?.(response), link: link?.(response) });
        return true;
      } catch (cause) {
        showError(cause);
        return false;
      } finally {
        void queries.invalidateQueries({ predicate: ({ meta }) => meta?.keepsRows !== true });
      }
    },
    [transport, queries],
  );
}
