import { toast } from "./toast.js";

/** Copies a text, and says so. The clipboard of browsers needs HTTPS; job queues are often reached over HTTP, so there is a second way. */
export async function copyText(text: string, done = "Copied"): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    const field = document.createElement("textarea");
    field.value = text;
    (document.querySelector("dialog[open]") ?? document.body).append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
  }
  toast({ text: done });
}
