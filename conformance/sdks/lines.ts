/** Calls `receive` for each line of a stream. `node:readline` would also split at U+2028 and U+2029, which JSON strings may contain. */
export function onLines(stream: NodeJS.ReadableStream, receive: (line: string) => void): void {
  let unfinished = "";
  stream.setEncoding("utf8").on("data", (text: string) => {
    const lines = text.split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop()!;
    for (const line of lines) receive(line);
  });
}
