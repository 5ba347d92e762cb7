/** The title of an error group, which is the first line of its latest message. */
export function CauseText({ sample }: { sample: string }) {
  return <span>{sample.trim().split(/[\r\n]/, 1)[0] || "(no text)"}</span>;
}
