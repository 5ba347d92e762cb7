import { callUnaryMethod, useTransport } from "@connectrpc/connect-query";
import { useQueryClient } from "@tanstack/react-query";
import { useCallback } from "react";
import { type ToastFacts, toast } from "../components/toast.js";
import type { Call } from "./call.js";
import { refusalOf } from "./errors.js";

export function tellFailure(cause: unknown): void {
  const { title, next } = refusalOf(cause);
  toast({ text: `${title} ${next}`.trim(), failed: true });
}

export interface Acted<Response> {
  /** What the page says afterwards, like `emails.send is paused`. */
  done: string | ((response: Response) => string);
  /** Shown as a button beside it. */
  undo?: () => void;
  link?: (response: Response) => ToastFacts["link"];
}

/**
 * Makes a call that changes something, tells the result and reads again what is on the screen. Resolves with false if the server has
 * refused.
 */
export function useAct() {
  const transport = useTransport();
  const queries = useQueryClient();
  return useCallback(
    async <Response>({ method, input }: Call<Response>, { done, undo, link }: Acted<Response>): Promise<boolean> => {
      try {
        const response = (await callUnaryMethod(transport, method, input)) as Response;
        toast({ text: typeof done === "string" ? done : done(response), undo, link: link?.(response) });
        return true;
      } catch (cause) {
        tellFailure(cause);
        return false;
      } finally {
        void queries.invalidateQueries({ predicate: ({ meta }) => meta?.keepsRows !== true });
      }
    },
    [transport, queries],
  );
}
