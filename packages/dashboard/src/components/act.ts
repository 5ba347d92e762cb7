// The hook with which components send a change to the server, and report its outcome to the user.
import { useQuery, useTransport } from "@connectrpc/connect-query";
import { useQueryClient } from "@tanstack/react-query";
import { useCallback, useRef } from "react";
import type { Call } from "../api/call.js";
import { describeError, isOutcomeUnknown } from "../api/errors.js";
import { isInFlight, isRepeatable, send, type Unanswered } from "../api/send.js";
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
  /** Adds an Undo button if the request has begun a pause. It gets that pause's ID, so that it ends no other pause. */
  undoPause?: (pauseId: string) => void;
  /** Reports whether the request has done only a part of its work, which the toast then shows as a failure. */
  isPartial?: (response: Response) => boolean;
  link?: (response: Response) => ToastOptions["link"];
  /** Gets the error of a failed request. It returns true if it has dealt with the error, which then gets no toast. */
  handles?: (cause: unknown) => boolean;
}

/** Reports a failed change. Without a response, it says whether the user can safely try again. */
export function showFailure(cause: unknown, isSafeToRepeat: boolean): void {
  if (!isOutcomeUnknown(cause)) return showError(cause);
  const next = isSafeToRepeat ? "You can try again: it will not be applied twice." : "Check before you try again.";
  toast({ text: `The server did not respond, so the change may have been applied. ${next}`, failed: true });
}

/** Returns a function that refetches the visible data. */
export function useRefresh(): () => void {
  const queries = useQueryClient();
  return useCallback(
    () => void queries.invalidateQueries({ predicate: ({ meta }) => meta?.keepsRows !== true }),
    [queries],
  );
}

/**
 * Returns a function that sends a write request, shows the result in a toast and refetches the visible data. It
 * resolves with false if the request failed, or if an equal one is still in flight.
 *
 * Each press is a new wish. A queue that the user pauses again must be paused, whatever became of the first request.
 */
export const useAct = () => useSending();

/**
 * Like `useAct`, for a control that adds something or acts on the jobs that it has counted. While it stays on the screen,
 * pressing its button again after a lost response only fetches the outcome of the first press.
 */
export const useActOnce = () => useSending(useRef<Unanswered>(new Map()).current);

function useSending(unanswered?: Unanswered) {
  const transport = useTransport();
  const refresh = useRefresh();
  return useCallback(
    async <Response>(call: Call<Response>, acted: Acted<Response>): Promise<boolean> => {
      const { done, undoPause, isPartial, link } = acted;
      let response: Response;
      try {
        if (isInFlight(call)) return false;
        response = await send(transport, call, unanswered);
      } catch (cause) {
        if (!acted.handles?.(cause)) showFailure(cause, unanswered !== undefined && isRepeatable(call));
        return false;
      } finally {
        refresh();
      }
      const text = typeof done === "string" ? done : done(response);
      const { pauseId } = response as { pauseId?: string };
      const undo = undoPause && pauseId ? () => undoPause(pauseId) : acted.undo;
      toast({ text, undo, failed: isPartial?.(response), link: link?.(response) });
      return true;
    },
    [transport, refresh, unanswered],
  );
}

/** Asks the server what a change would do. The answer stays as it is, because the user decides on what it says. */
export function useDryRun<Response>({ method, input }: Call<Response>) {
  const options = { staleTime: Number.POSITIVE_INFINITY, gcTime: 0, meta: { keepsRows: true } };
  const { data, error } = useQuery(method, { ...input, validateOnly: true }, options);
  return { data: data as Response | undefined, error };
}

/** Keeps asking what a change would do, for a page that offers it. Returns undefined until the server has answered. */
export function usePolledDryRun<Response>({ method, input }: Call<Response>, everyMs: number, enabled: boolean) {
  const { data } = useQuery(method, { ...input, validateOnly: true }, { refetchInterval: everyMs, enabled });
  return data as Response | undefined;
}
