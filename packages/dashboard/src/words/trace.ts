// Finds the frames of libraries and runtimes in stack traces of JavaScript, Python and Go.

/** Each pattern matches a whole frame, including the line break at its end. */
const framePatterns = [
  // In Python, the code and its carets are indented below the location. An exception group puts bars before all lines.
  /^([ |]{2,80})File ".*\n(?:\1 .*\n)*/,
  // In Go, the function is on the line before its location.
  /^\S.*\n\t.*\.(?:go|s):\d.*\n/,
  /^[ \t]*at .*\n/,
];
const anyFrame = new RegExp(framePatterns.map(({ source }) => source).join("|"), "gm");

const libraryLocation =
  /node_modules|[( ]node:|\(<anonymous>\)|(site|dist)-packages|\/lib\/python3|"<frozen |\/pkg\/mod\/|\/vendor\//;
const goLibraryFunction = /^(created by )?(panic\(|runtime[./]|corvo\.dev\/corvo(\.|\/(internal|corvootel|worker)\b))/;

function isLibrary(frame: string): boolean {
  const location = /^\t.*/m.exec(frame)?.[0] ?? frame.slice(0, frame.indexOf("\n"));
  return libraryLocation.test(location) || goLibraryFunction.test(frame);
}

/** Removes the frames of libraries and counts them. If no frame of the application would remain, it removes none. */
export function withoutLibraryFrames(trace: string): { text: string; hidden: number } {
  let hidden = 0;
  let kept = 0;
  const text = `${trace}\n`.replace(anyFrame, (frame) => {
    if (isLibrary(frame)) {
      hidden++;
      // Node opens the list of an error's properties at the end of its last frame.
      return /^ +at .* \{\n/.test(frame) ? "{\n" : "";
    }
    kept++;
    return frame;
  });
  return kept === 0 ? { text: trace, hidden: 0 } : { text: text.trimEnd(), hidden };
}
