import type { DescMessage, DescMethodUnary, MessageInitShape } from "@bufbuild/protobuf";
import { type SkipToken, useQuery } from "@connectrpc/connect-query";
import { keepPreviousData } from "@tanstack/react-query";

/**
 * The response of a reading method, kept up to date. Old data stay while new ones load, and when a call fails. The next call starts
 * `everyMs` after the last one has ended, and none while the tab is hidden.
 */
export function useLive<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I> | SkipToken,
  { everyMs = 2000 }: { everyMs?: number | false } = {},
) {
  return useQuery(method, input, { refetchInterval: everyMs, placeholderData: keepPreviousData });
}
