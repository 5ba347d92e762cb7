import { isRefusal, type Refusal } from "@corvo/protocol";

/** What a command got: the response with the number of jobs that it has leased, or a refusal. */
export type Answer = { bytes: Uint8Array; granted: number } | Refusal;

/** Of each answer: the size of its bytes, then the number of jobs. A refusal, in JSON, has this number instead. */
const headBytes = 8;
const refusedMark = 0xffffffff;

export function writeAnswers(answers: readonly Answer[]): Buffer {
  return Buffer.concat(
    answers.flatMap((answer) => {
      const bytes = isRefusal(answer) ? Buffer.from(JSON.stringify(answer)) : answer.bytes;
      const head = Buffer.alloc(headBytes);
      head.writeUInt32LE(bytes.length, 0);
      head.writeUInt32LE(isRefusal(answer) ? refusedMark : answer.granted, 4);
      return [head, bytes];
    }),
  );
}

/** Undefined: the bytes are not complete. */
export function readAnswers(from: Buffer): Answer[] | undefined {
  const answers: Answer[] = [];
  for (let at = 0; at < from.length; ) {
    if (at + headBytes > from.length) return undefined;
    const end = at + headBytes + from.readUInt32LE(at);
    if (end > from.length) return undefined;
    const granted = from.readUInt32LE(at + 4);
    const bytes = from.subarray(at + headBytes, end);
    answers.push(granted === refusedMark ? (JSON.parse(bytes.toString()) as Refusal) : { bytes, granted });
    at = end;
  }
  return answers;
}
