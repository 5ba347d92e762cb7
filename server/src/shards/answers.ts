import { isRefusal, type Refusal } from "@corvo/protocol";

/**
 * What a command got: the response with the number of jobs that it has leased, or a refusal. `rest`: the body of a
 * command for the items that it has left.
 */
export type Answer = { bytes: Uint8Array; granted: number; rest?: Uint8Array } | Refusal;

/** Of each answer: the size of its bytes, the number of jobs, the size of its rest. A refusal, in JSON, has a mark as its number. */
const headBytes = 12;
const refusedMark = 0xffffffff;
const none = new Uint8Array(0);

export function writeAnswers(answers: readonly Answer[]): Buffer {
  return Buffer.concat(
    answers.flatMap((answer) => {
      const bytes = isRefusal(answer) ? Buffer.from(JSON.stringify(answer)) : answer.bytes;
      const rest = isRefusal(answer) ? none : (answer.rest ?? none);
      const head = Buffer.alloc(headBytes);
      head.writeUInt32LE(bytes.length, 0);
      head.writeUInt32LE(isRefusal(answer) ? refusedMark : answer.granted, 4);
      head.writeUInt32LE(rest.length, 8);
      return [head, bytes, rest];
    }),
  );
}

/** Undefined: the bytes are not complete. */
export function readAnswers(from: Buffer): Answer[] | undefined {
  const answers: Answer[] = [];
  for (let at = 0; at < from.length; ) {
    if (at + headBytes > from.length) return undefined;
    const restStart = at + headBytes + from.readUInt32LE(at);
    const end = restStart + from.readUInt32LE(at + 8);
    if (end > from.length) return undefined;
    const granted = from.readUInt32LE(at + 4);
    const bytes = from.subarray(at + headBytes, restStart);
    const rest = end > restStart ? from.subarray(restStart, end) : undefined;
    answers.push(granted === refusedMark ? (JSON.parse(bytes.toString()) as Refusal) : { bytes, granted, rest });
    at = end;
  }
  return answers;
}
