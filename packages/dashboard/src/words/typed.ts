/** A name in a field, without the spaces around it. A name that was `given` to the field may have such spaces, and keeps them. */
export function typedName(text: string, given: string | undefined): string {
  return text === given ? text : text.trim();
}
