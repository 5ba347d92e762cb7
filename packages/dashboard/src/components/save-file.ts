/** Lets the browser save a text, or the parts of a long file. */
export function saveFile(name: string, type: string, content: string | Blob[]): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content].flat(), { type }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
