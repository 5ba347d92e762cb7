/**
 * A page of a list ends when the records that it has read, also those that it hides, are this large together. Reading and
 * sending that much must stay well below a second, because it is done in one turn.
 */
export const pageBytesMax = 4 * 1024 * 1024;

/** Reading and sending a step of a chain takes as long as this many bytes of text, however short it is. */
const stepBytes = 200;

/** What a record counts towards `pageBytesMax`. */
export function recordBytes(textBytes: number, chainSteps: number): number {
  return textBytes + chainSteps * stepBytes;
}
