import { onTestFinished } from "vitest";

// biome-ignore lint/suspicious/noExplicitAny: it stands for any method
type Method = (...args: any[]) => any;

/**
 * Resolves with the result of the next call of a method whose arguments `match`. Tests use it to learn that a request
 * has reached a certain point in the server. The method keeps working, and is restored when the test ends.
 */
export function nextCall<T extends object, Name extends keyof T & string>(
  target: T,
  name: Name,
  match: (...args: Parameters<Extract<T[Name], Method>>) => boolean = () => true,
): Promise<Awaited<ReturnType<Extract<T[Name], Method>>>> {
  const methods = target as Record<string, Method>;
  const original = methods[name];
  onTestFinished(() => {
    methods[name] = original;
  });
  return new Promise((resolve) => {
    methods[name] = function (this: T, ...args) {
      const result = original.apply(this, args);
      if (match(...(args as never))) resolve(result);
      return result;
    };
  });
}
