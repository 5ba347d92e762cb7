import { expect, it } from "vitest";
import { withoutLibraryFrames } from "./trace.js";

/** The lines that start with a minus sign must be hidden. Each trace has two library frames. */
const traces = {
  Python: `Traceback (most recent call last):
-  File "/app/.venv/lib/python3.12/site-packages/corvo/attempt.py", line 120, in call_handler
-    returned = await returned
-               ^^^^^^^^^^^^^^
  File "/app/jobs.py", line 3, in parse
    return json.loads(read("site-packages"))
           ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
-  File "/usr/lib/python3.12/json/__init__.py", line 346, in loads
-    return _default_decoder.decode(s)
ValueError: nothing in site-packages`,
  "a Python exception group": `  + Exception Group Traceback (most recent call last):
-  |   File "<frozen runpy>", line 88, in _run_code
-  |   File "/usr/lib/python3.12/asyncio/taskgroups.py", line 145, in __aexit__
-  |     raise me from None
  | ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)
    |   File "/app/jobs.py", line 3, in parse
    |     raise ValueError`,
  Go: `goroutine 15 [running]:
-panic({0xb484a0?, 0x1a08b7cbe030?})
-\t/usr/local/go/src/runtime/panic.go:860 +0x13a
main.resize(0x1a08b7c9c7a8?)
\t/app/main.go:7 +0xd
-created by golang.org/x/sync/errgroup.(*Group).Go in goroutine 27
-\t/go/pkg/mod/golang.org/x/sync@v0.8.0/errgroup/errgroup.go:75 +0xab`,
  JavaScript: `Error: cannot open node_modules/logo.png
-    at readFileSync (node:fs:491:35)
    at render (file:///app/jobs.mjs:2:77)
-    at attempt (file:///app/node_modules/@corvo/sdk/dist/index.mjs:274:48)`,
};

it.each(Object.entries(traces))("hides whole library frames of %s", (_, marked) => {
  expect(withoutLibraryFrames(marked.replace(/^-/gm, ""))).toEqual({ text: marked.replace(/\n-.*/g, ""), hidden: 2 });
});

it("hides nothing if the application itself is installed as a package", () => {
  const text = traces.Python.replace(/^-/gm, "").replace("/app/jobs.py", "/app/site-packages/jobs.py");
  expect(withoutLibraryFrames(text)).toEqual({ text, hidden: 0 });
});
