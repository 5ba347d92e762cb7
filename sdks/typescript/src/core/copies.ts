// A process can contain several copies of the SDK: one from `import` and one from `require`, or one in each bundle. If a
// worker did not recognize another copy's `outcome.snooze()`, it would store it as a result and complete the job.

/** Makes `instanceof` accept the instances of this class from every copy of the SDK. Subclasses are not affected. */
export function recognizeInAllCopies(target: { prototype: object }, name: string): void {
  const mark = Symbol.for(`corvo.${name}`);
  Object.defineProperty(target.prototype, mark, { value: true });
  Object.defineProperty(target, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== target) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && mark in value;
    },
  });
}
