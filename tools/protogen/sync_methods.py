"""Writes the blocking methods of the Python SDK from its coroutines: `python3 sync_methods.py OUTPUT_ROOT`.

Each `async def` gets a twin with the same signature, which runs it to its end. Editors and type checkers read source,
so the twins cannot be made at run time. This tool is written in Python, because only Python's own parser knows all
of its syntax. The twins of the administrative calls come from the protos, in `sdk/`.
"""

import ast
import copy
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

PACKAGE = Path("sdks/python/src/corvo")
ROOT = Path(__file__).parents[2]

type Method = ast.FunctionDef | ast.AsyncFunctionDef


@dataclass(frozen=True)
class Twin:
    """A blocking class.

    Attributes:
        sources: The classes whose methods it gets, each as `module.Class` in the same folder. It wraps the first.
        target: The attribute that holds the wrapped object.
        described_by: If set, each docstring has only its summary and refers to this class, because the rest is about
            tasks and `await`.
    """

    name: str
    base: str
    sources: tuple[str, ...]
    target: str = "_calls"
    described_by: str = ""


CLIENT_SOURCES = (
    "client.Client",
    "enqueue_calls.EnqueueCalls",
    "work_calls.WorkCalls",
    "job_calls.JobCalls",
    "step_calls.StepCalls",
)
FOLDERS = {
    "_client": [
        Twin("SyncSearch", "SyncSearchBase", ("search.Search",)),
        Twin("SyncSchedules", "SyncSchedulesBase", ("schedules.Schedules",)),
        Twin("SyncBatches", "SyncBatchesBase", ("admin_calls.Batches",)),
        Twin("SyncBudgets", "SyncBudgetsBase", ("admin_calls.Budgets",)),
        Twin("SyncAccess", "SyncAccessBase", ("admin_calls.Access",)),
        Twin("SyncClientCalls", "SyncClientBase", CLIENT_SOURCES),
    ],
    "steps": [Twin("SyncStepCalls", "", ("calls.Steps",), target="_steps", described_by="Job")],
}

HAS_TWIN = {"_fetch": True, "_ack_many": True, "beat": False}
"""Public methods get a twin, except for these. Celery's transport calls the first two, and only workers call `beat`."""

SYNC_TYPES = {"AsyncIterator": "Iterator", "Child": "SyncChild"} | {
    twin.sources[0].split(".")[1]: twin.name for twin in FOLDERS["_client"]
}


class WithoutAwait(ast.NodeTransformer):
    """Turns the type annotations of a coroutine into those of its twin."""

    def visit_Subscript(self, node: ast.Subscript) -> ast.AST:
        return self.visit(node.slice) if ast.unparse(node.value) == "Awaitable" else self.generic_visit(node)

    def visit_Name(self, node: ast.Name) -> ast.AST:
        return ast.Name(SYNC_TYPES.get(node.id, node.id))


def text_of(annotation: ast.expr | None) -> str:
    return ast.unparse(annotation) if annotation else ""


def has_decorator(method: Method, name: str) -> bool:
    return any(ast.unparse(decorator) == name for decorator in method.decorator_list)


def signature(method: Method) -> ast.FunctionDef:
    """Returns a twin without a body."""
    twin = ast.FunctionDef(
        name=method.name,
        args=method.args,
        returns=method.returns,
        type_params=method.type_params,
        decorator_list=[ast.Name(name) for name in ("overload", "cached_property") if has_decorator(method, name)],
        body=[ast.Expr(ast.Constant(...))],
        lineno=0,
    )
    twin = copy.deepcopy(twin)
    WithoutAwait().visit(twin)
    return twin


def passed_arguments(parameters: ast.arguments) -> str:
    def value(parameter: ast.arg) -> str:
        annotation = text_of(parameter.annotation)
        if annotation.startswith("Sequence[Child["):
            return f"[one._child for one in {parameter.arg}]"
        # The blocking form of the coroutine does not await the user's functions.
        return f'cast("Any", {parameter.arg})' if "Awaitable[" in annotation else parameter.arg

    arguments = [value(parameter) for parameter in (parameters.posonlyargs + parameters.args)[1:]]
    if parameters.vararg:
        arguments.append(f"*{parameters.vararg.arg}")
    arguments += [f"{parameter.arg}={value(parameter)}" for parameter in parameters.kwonlyargs]
    if parameters.kwarg:
        arguments.append(f"**{parameters.kwarg.arg}")
    return ", ".join(arguments)


def result(twin: Twin, method: Method) -> str:
    """Returns the expression with which a twin calls its original."""
    original = f"self.{twin.target}.{method.name}"
    call = f"{original}({passed_arguments(method.args)})"
    returned = text_of(method.returns).partition("[")[0]
    if has_decorator(method, "cached_property"):
        return f"{SYNC_TYPES[returned]}({original})"
    if returned == "AsyncIterator":
        return f"iterate({call})"
    if isinstance(method, ast.AsyncFunctionDef):
        return f"SyncChild(run({call}))" if returned == "Child" else f"run({call})"
    return f"type(self)({call})" if returned == "Self" else call


def docstring(twin: Twin, method: Method) -> str:
    text = ast.get_docstring(method) or ""
    if twin.described_by:
        summary = text.partition("\n")[0]
        text = f"{summary}\n\nSee `{twin.described_by}.{method.name}` for the arguments and errors."
    text = text.replace("\\", "\\\\")
    return f'"""{text}\n"""' if "\n" in text else f'"""{text}"""'


def method_source(twin: Twin, definitions: list[Method]) -> str:
    """Returns the twin of a method, whose definitions are its overloads and then its implementation."""
    method = definitions[-1]
    overloads = {ast.unparse(signature(one)): signature(one) for one in definitions[:-1]}
    head = signature(method)
    if len(overloads) == 1:  # They differed only in `Awaitable`, so their types become those of the method.
        _, head = overloads.popitem()
        head.decorator_list = []
        head.args.defaults, head.args.kw_defaults = method.args.defaults, method.args.kw_defaults
    body = f"{docstring(twin, method)}\nreturn {result(twin, method)}"
    return "\n".join([*overloads, ast.unparse(head).removesuffix("\n    ..."), textwrap.indent(body, "    ")])


def methods_of(module: ast.Module, class_name: str) -> Iterator[list[Method]]:
    [found] = [node for node in module.body if isinstance(node, ast.ClassDef) and node.name == class_name]
    by_name: dict[str, list[Method]] = {}
    for node in found.body:
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            by_name.setdefault(node.name, []).append(node)
    return (by_name[name] for name in by_name if HAS_TWIN.get(name, not name.startswith("_")))


def imports_of(module: ast.Module, module_name: str) -> Iterator[tuple[str, str]]:
    """Yields each global name of a module, with the statement that imports it into a module of the same folder."""
    for node in module.body:
        match node:
            case ast.Import():
                yield from ((alias.asname or alias.name, f"import {ast.unparse(alias)}") for alias in node.names)
            case ast.ImportFrom():
                origin = "." * node.level + (node.module or "")
                for alias in node.names:
                    yield alias.asname or alias.name, f"from {origin} import {ast.unparse(alias)}"
            case ast.ClassDef(name=name) | ast.TypeAlias(name=ast.Name(name)) | ast.Assign(targets=[ast.Name(name)]):
                yield name, f"from .{module_name} import {name}"


def module_source(folder: str, twins: list[Twin]) -> str:
    imports = {
        "Iterator": "from collections.abc import Iterator",
        "cast": "from typing import cast",
        "iterate": "from .._core.threads import iterate",
        "run": "from .._core.threads import run",
    }
    lines: list[str] = []
    for twin in twins:
        wrapped = twin.sources[0].split(".")[1]
        imports[twin.base] = f"from .._gen.calls_gen import {twin.base}"
        lines += ["", "", f"class {twin.name}({twin.base}):".replace("()", "")]
        lines += [f'    """The synchronous version of `{wrapped}`."""', ""]
        if twin.base:
            lines.append(f"    {twin.target}: {wrapped}")
        else:
            lines += ["    __slots__ = ()", "", "    @property", f"    def {twin.target}(self) -> {wrapped}:"]
            lines.append("        raise NotImplementedError")
        for source in twin.sources:
            module_name, class_name = source.split(".")
            module = ast.parse((ROOT / PACKAGE / folder / f"{module_name}.py").read_text(encoding="utf-8"))
            imports |= dict(imports_of(module, module_name))
            for definitions in methods_of(module, class_name):
                lines += ["", textwrap.indent(method_source(twin, definitions), "    ")]
    classes = "\n".join(lines)
    nodes = list(ast.walk(ast.parse(classes)))
    parameters = {node.arg for node in nodes if isinstance(node, ast.arg)}
    used = {node.id for node in nodes if isinstance(node, ast.Name)} - parameters
    header = [
        "# Code generated by tools/protogen/sync_methods.py from the coroutines in this folder. DO NOT EDIT.",
        "",
        '"""The methods that block instead of being awaited."""',
        "",
        *sorted(imports[name] for name in used & imports.keys()),
    ]
    return "\n".join([*header, classes, ""])


if __name__ == "__main__":
    for folder, twins in FOLDERS.items():
        path = Path(sys.argv[1]) / PACKAGE / folder / "sync_gen.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(module_source(folder, twins), encoding="utf-8")
