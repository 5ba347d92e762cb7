// Recognizes a job in what somebody has typed or pasted.

/** The `MessageId` of an Amazon SQS message, which is all that its application logs. It has the digits of the job's ID. */
const messageId = /^([0-9a-f]{8})-([0-9a-f]{4})-([0-9a-f]{4})-([0-9a-f]{4})-([0-9a-f]{6})000000$/;

/** Returns undefined if the text is neither a job's ID nor that of its message. */
export function jobIdIn(text: string): string | undefined {
  return /^job_\w{20,}$/.exec(text.trim().replace(messageId, "job_$1$2$3$4$5"))?.[0];
}
