// The hook with which components poll a method of the API.
import type { DescMessage, DescMethodUnary, MessageInitShape } from "@bufbuild/protobuf";
import { type SkipToken, useQuery } from "@connectrpc/connect-query";
import { keepPreviousData } from "@tanstack/react-query";

/** How long a visible page waits between two polls. */
export const pollMs = 2000;

/**
 * Polls a read-only method `everyMs` after each response, except while the tab is hidden. The previous data stays
 * visible during a refetch and after an error.
 */
export function useLive<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I> | SkipToken,
  { everyMs = pollMs }: { everyMs?: number | false } = {},
) {
  return useQuery(method, input, { refetchInterval: everyMs, placeholderData: keepPreviousData });
}
