/** The common text of some errors. Placeholders like `<email>` look different from words. */
export function CauseText({ words }: { words: string }) {
  return (
    <span>
      {words.split(/(<[a-z]+>)/).map((part, i) =>
        // biome-ignore lint/suspicious/noArrayIndexKey: parts of a fixed text
        i % 2 === 1 ? <var key={i}>{part.slice(1, -1)}</var> : part,
      )}
    </span>
  );
}
